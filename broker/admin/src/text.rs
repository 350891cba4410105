//! Addresses, numbers, times, lists and errors as text. Pure.

use std::fmt::Display;
use std::str::FromStr;

use anyhow::{Context as _, Result, anyhow};
use chrono::{DateTime, NaiveDateTime, SecondsFormat};
use config::address::RawAddress;
use config::units::parse_duration;

/// Parses `host:port`, optionally prefixed with a listener name.
pub fn address(text: &str) -> Result<(String, u16)> {
    let bare = text.split_once("://").map_or(text, |(_, rest)| rest).trim();
    let address = RawAddress::split(bare).with_context(|| format!("{text:?} is not host:port"))?;
    let host = if address.host.is_empty() {
        "localhost"
    } else {
        address.lenient_host()
    };
    Ok((host.to_owned(), number(address.port)?))
}

pub fn number<T: FromStr>(text: &str) -> Result<T> {
    text.trim()
        .parse()
        .map_err(|_| anyhow!("{text:?} is not a number in the valid range"))
}

pub fn numbers(text: &str, separator: char) -> Result<Vec<i32>> {
    text.split(separator).map(number).collect()
}

/// ISO 8601, in UTC unless it has a zone.
pub fn time_ms(text: &str) -> Result<i64> {
    let with_zone = DateTime::parse_from_str(text, "%FT%T%.f%#z").map(|parsed| parsed.to_utc());
    let time = with_zone.or_else(|_| text.parse::<NaiveDateTime>().map(|parsed| parsed.and_utc()));
    Ok(time
        .map_err(|_| anyhow!("{text:?} is not a time such as 2026-01-31T12:00:00"))?
        .timestamp_millis())
}

/// Like [`time_ms`], but also takes a date alone, a time without seconds, a space before the time, and an age such as `-1h30m`.
pub(crate) fn point_in_time(text: &str, now_ms: i64) -> Option<i64> {
    if let Some(age) = text.strip_prefix('-') {
        let age = parse_duration(age)?;
        return now_ms.checked_sub(age.as_millis().try_into().ok()?);
    }
    let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, "00:00"));
    let (time, zone) = time.split_at(time.find(['Z', '+', '-']).unwrap_or(time.len()));
    let seconds = if time.matches(':').count() == 1 {
        ":00"
    } else {
        ""
    };
    // With a two-digit year, the order of the fields would be a guess.
    let has_full_year = date.find('-') == Some("YYYY".len());
    time_ms(&format!("{date}T{time}{seconds}{zone}"))
        .ok()
        .filter(|_| has_full_year)
}

pub fn time(ms: i64) -> String {
    DateTime::from_timestamp_millis(ms).map_or_else(
        || ms.to_string(),
        |time| time.to_rfc3339_opts(SecondsFormat::Millis, true),
    )
}

pub fn join<T: Display>(items: impl IntoIterator<Item = T>, separator: &str) -> String {
    items
        .into_iter()
        .map(|item| item.to_string())
        .collect::<Vec<_>>()
        .join(separator)
}

/// Lists the first few items of what may be a long list.
pub fn some_of<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    const LISTED_MAX: usize = 5;
    let mut items = items.into_iter();
    let listed = join(items.by_ref().take(LISTED_MAX), ", ");
    match items.count() {
        0 => listed,
        more => format!("{listed} and {more} more"),
    }
}

/// Formats a size in the largest binary unit that it reaches.
pub fn size(bytes: u64) -> String {
    let units = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];
    match units.into_iter().find(|(_, shift)| bytes >> shift > 0) {
        Some((unit, shift)) => {
            let tenths = (u128::from(bytes) * 10) >> shift;
            format!("{}.{} {unit}", tenths / 10, tenths % 10)
        }
        None => format!("{bytes} B"),
    }
}

/// Formats an error with its causes. A cause that the message before it already quotes is left out.
pub fn with_causes(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1) {
        let cause = cause.to_string();
        if !text.ends_with(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Truncates an error message for a report of bounded size.
pub fn truncated_error(message: &str) -> String {
    const BYTES_MAX: usize = 800;
    if message.len() <= BYTES_MAX {
        return message.to_owned();
    }
    format!("{}...", &message[..message.floor_char_boundary(BYTES_MAX)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_error_is_truncated_between_characters() {
        assert_eq!(truncated_error("refused"), "refused");
        assert_eq!(truncated_error(&"€".repeat(900)), "€".repeat(266) + "...");
    }

    #[test]
    fn sizes_and_long_lists_are_short() {
        assert_eq!(
            [0, 1023, 1536, 5 << 30].map(size),
            ["0 B", "1023 B", "1.5 KiB", "5.0 GiB"]
        );
        assert_eq!(some_of(1..=2), "1, 2");
        assert_eq!(some_of(1..=7), "1, 2, 3, 4, 5 and 2 more");
    }

    #[test]
    fn a_cause_is_printed_once() {
        let error = anyhow!("refused").context("cannot connect: refused");
        assert_eq!(
            with_causes(&error.context("broker 1")),
            "broker 1: cannot connect: refused"
        );
    }

    #[test]
    fn times_are_utc_unless_they_say_otherwise() {
        for text in [
            "1970-01-01T00:00:01",
            "1970-01-01T00:00:01.000Z",
            "1970-01-01T02:00:01+02:00",
        ] {
            assert_eq!(time_ms(text).unwrap(), 1000, "{text}");
        }
    }

    #[test]
    fn a_point_in_time_may_be_a_date_or_an_age() {
        for (text, expected) in [
            ("1970-01-02", 86_400_000),
            ("1970-01-01 00:01", 60_000),
            ("1970-01-01T02:01+02:00", 60_000),
            ("1970-01-01T00:00:01.5Z", 1500),
            ("-15m", 9_100_000),
            ("-1h30m", 4_600_000),
        ] {
            assert_eq!(point_in_time(text, 10_000_000), Some(expected), "{text}");
        }
        for invalid in [
            "",
            "15m",
            "-15x",
            "01-02-26",
            "1970-13-01",
            "1970-01-01T25:00",
        ] {
            assert_eq!(point_in_time(invalid, 0), None, "{invalid}");
        }
    }

    #[test]
    fn addresses_are_read_as_java_reads_them() {
        assert_eq!(address("PLAINTEXT://[::1]:9").unwrap(), ("::1".into(), 9));
        assert_eq!(address(":9").unwrap(), ("localhost".into(), 9));
    }
}
