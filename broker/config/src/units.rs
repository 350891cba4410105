//! Sizes and durations with units, as settings, commands and the load generator read them. Pure.

use std::time::Duration;

const PREFIXES: [&str; 4] = ["k", "m", "g", "t"];
const BINARY_UNITS: [(&str, i64); 4] = [
    ("TiB", 1 << 40),
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
];
const TIME_UNITS: [(&str, i64); 4] = [
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("m", 60_000),
    ("s", 1000),
];

/// What a prefix without `i` means, as in `100MB` or `100M`. `100MiB` is always binary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prefixes {
    /// In settings, quotas and throttles.
    Binary,
    /// In the load generator, whose counts of records have the same prefixes.
    Decimal,
}

/// Splits a text into its number, which is not negative, and the letters at its end.
fn number_and_unit(text: &str) -> Option<(f64, &str)> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.trim_end_matches(char::is_alphabetic).len());
    let number: f64 = number.trim_end().replace('_', "").parse().ok()?;
    (number.is_finite() && number >= 0.0).then_some((number, unit))
}

/// Parses `1000`, `64MiB`, `1.5G` or `100 MB`. The case of the unit does not matter.
pub fn parse_size(text: &str, prefixes: Prefixes) -> Option<f64> {
    let (number, unit) = number_and_unit(text)?;
    let unit = unit.to_ascii_lowercase();
    if unit.is_empty() || unit == "b" {
        return Some(number);
    }
    let (power, rest) = (1..)
        .zip(PREFIXES)
        .find_map(|(power, prefix)| Some((power, unit.strip_prefix(prefix)?)))?;
    let base: f64 = match (rest, prefixes) {
        ("ib", _) | ("" | "b", Prefixes::Binary) => 1024.0,
        ("" | "b", Prefixes::Decimal) => 1000.0,
        _ => return None,
    };
    Some(number * base.powi(power)).filter(|size| size.is_finite())
}

/// Like [`parse_size`] with binary prefixes, but rounded to whole bytes.
#[expect(clippy::cast_possible_truncation, reason = "the range is checked")]
pub fn parse_bytes(text: &str) -> Option<i64> {
    if let Ok(exact @ 0..) = text.trim().parse() {
        return Some(exact);
    }
    let bytes = parse_size(text, Prefixes::Binary)?.round();
    (bytes < i64::MAX as f64).then_some(bytes as i64)
}

/// Parses `500ms`, `1.5s`, `7d` or `1h 30m`. A number without a unit is not a duration.
pub fn parse_duration(text: &str) -> Option<Duration> {
    // The library would read `1 2d` as 12 days.
    let mut words = text.split_whitespace().zip(text.split_whitespace().skip(1));
    let is_digit = |character: char| character.is_ascii_digit();
    if words.any(|(word, next)| word.ends_with(is_digit) && next.starts_with(is_digit)) {
        return None;
    }
    humantime::parse_duration(text.trim()).ok().or_else(|| {
        // The library refuses numbers such as `.5`.
        let (number, unit) = number_and_unit(text)?;
        let unit = humantime::parse_duration(&format!("1{unit}")).ok()?;
        Duration::try_from_secs_f64(number * unit.as_secs_f64()).ok()
    })
}

/// Like [`parse_duration`], but a number without a unit is in seconds.
pub fn parse_seconds(text: &str) -> Option<Duration> {
    parse_duration(text).or_else(|| parse_duration(&format!("{}s", text.trim())))
}

/// The unit of a setting's number, which its name implies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unit {
    Bytes,
    Milliseconds(i64),
}

fn unit_of(setting: &str) -> Option<Unit> {
    let is_size = ["bytes", "buffer", "throttled.rate"]
        .iter()
        .any(|word| setting.contains(word));
    match setting.rsplit('.').next()? {
        "ms" => Some(Unit::Milliseconds(1)),
        "seconds" => Some(Unit::Milliseconds(1000)),
        "minutes" => Some(Unit::Milliseconds(60_000)),
        "hours" => Some(Unit::Milliseconds(3_600_000)),
        _ => is_size.then_some(Unit::Bytes),
    }
}

/// Converts a value such as `64MiB` or `7d` to the setting's unit. Returns `None` for a value without a unit.
pub fn setting_number(setting: &str, text: &str) -> Option<i64> {
    if !text.trim_end().ends_with(char::is_alphabetic) {
        return None;
    }
    match unit_of(setting)? {
        Unit::Bytes => parse_bytes(text),
        Unit::Milliseconds(unit_ms) => {
            let nanos = parse_duration(text)?.as_nanos();
            let unit_nanos = u128::from(unit_ms.unsigned_abs()) * 1_000_000;
            let is_whole = nanos.is_multiple_of(unit_nanos);
            i64::try_from(nanos / unit_nanos).ok().filter(|_| is_whole)
        }
    }
}

/// The value that a client sends for a setting. Brokers take units only in Millrace's own settings, and not in all releases.
pub fn plain_value(setting: &str, text: &str) -> String {
    setting_number(setting, text).map_or_else(|| text.to_owned(), |number| number.to_string())
}

/// Writes a setting's number exactly, in the largest unit that divides it. Returns `None` if no unit applies.
pub fn value_with_unit(setting: &str, text: &str) -> Option<String> {
    let number: i64 = text.trim().parse().ok().filter(|number| *number > 0)?;
    let (number, units) = match unit_of(setting)? {
        Unit::Bytes => (number, &BINARY_UNITS[..]),
        Unit::Milliseconds(unit_ms) => (number.checked_mul(unit_ms)?, &TIME_UNITS[..]),
    };
    let (unit, factor) = units.iter().find(|(_, factor)| number % factor == 0)?;
    Some(format!("{}{unit}", number / factor))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_may_have_a_fraction_a_space_and_any_case() {
        for (text, bytes) in [
            ("1000", 1000),
            ("9223372036854775807", i64::MAX),
            ("7b", 7),
            ("100MB", 100 << 20),
            ("100 MiB", 100 << 20),
            ("1.5GiB", 3 << 29),
            (" 2t ", 2 << 40),
            ("1_000k", 1000 << 10),
        ] {
            assert_eq!(parse_bytes(text), Some(bytes), "{text}");
        }
        for wrong in ["", "-1", "MiB", "1,5G", "1Mi", "nan", "9999999999TiB"] {
            assert_eq!(parse_bytes(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn only_a_prefix_without_i_can_be_decimal() {
        let decimal = |text| parse_size(text, Prefixes::Decimal);
        assert_eq!(decimal("100MB"), Some(1e8));
        assert_eq!(decimal("1.5k"), Some(1500.0));
        assert_eq!(decimal("1KiB"), Some(1024.0));
    }

    #[test]
    fn a_duration_needs_a_unit_unless_it_is_in_seconds() {
        for (text, millis) in [
            ("500ms", 500),
            ("1.5s", 1500),
            (".5s", 500),
            ("2 min", 120_000),
            ("1h30m", 5_400_000),
            ("7d", 604_800_000),
        ] {
            let expected = Some(Duration::from_millis(millis));
            assert_eq!(parse_duration(text), expected, "{text}");
            assert_eq!(parse_seconds(text), expected, "{text}");
        }
        assert_eq!(parse_duration("3"), None);
        assert_eq!(parse_seconds("0.25"), Some(Duration::from_millis(250)));
        for wrong in ["", "-1s", "s", "1x", "1e99d", "1 2d"] {
            assert_eq!(parse_seconds(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn a_setting_is_converted_to_the_unit_of_its_name_and_back() {
        for (setting, text, plain) in [
            ("retention.ms", "7d", "604800000"),
            ("segment.ms", "90m", "5400000"),
            ("log.retention.hours", "2d", "48"),
            ("retention.bytes", "10GiB", "10737418240"),
            ("leader.replication.throttled.rate", "50MiB", "52428800"),
        ] {
            assert_eq!(plain_value(setting, text), plain);
            assert_eq!(value_with_unit(setting, plain).unwrap(), text);
        }
    }

    #[test]
    fn any_other_value_is_left_for_the_broker_to_validate() {
        for (setting, text) in [
            ("retention.ms", "-1"),
            ("retention.ms", "10GiB"),
            ("retention.bytes", "1.5"),
            ("retention.bytes", "7d"),
            ("log.retention.hours", "90m"),
            ("cleanup.policy", "1d"),
        ] {
            assert_eq!(plain_value(setting, text), text);
            assert_eq!(value_with_unit(setting, text), None);
        }
    }
}
