//! Parses command-line values and formats output. Pure.

use std::fmt::{Display, Write as _};
use std::iter;
use std::str::FromStr;

use anyhow::{Context as _, Result, anyhow, ensure};
use chrono::{DateTime, NaiveDateTime, SecondsFormat};
use config::address::RawAddress;
use config::duration;
use host::escape::{escaped, needs_escape};

/// A table that would be larger than this with every column aligned is aligned up to [`CAPPED_WIDTH`] only.
const ALIGNED_BYTES_MAX: usize = 16 << 20;
const CAPPED_WIDTH: usize = 256;

pub(crate) fn pair(text: &str) -> Result<(String, String)> {
    let (name, value) = text.split_once('=').context("expected name=value")?;
    Ok((name.trim().to_owned(), value.to_owned()))
}

/// Parses a list such as `a=1,b=[2,3]`.
pub(crate) fn pairs(text: &str) -> Result<Vec<(String, String)>> {
    let mut is_within = false;
    let parts = text.split(|character| {
        is_within = character == '[' || (is_within && character != ']');
        character == ',' && !is_within
    });
    let bare = |(name, value): (String, String)| {
        let value = value.trim();
        (
            name,
            value
                .strip_prefix('[')
                .and_then(|inner| inner.strip_suffix(']'))
                .unwrap_or(value)
                .to_owned(),
        )
    };
    parts.map(|part| pair(part).map(bare)).collect()
}

/// Parses `host:port`, optionally prefixed with a listener name.
pub(crate) fn address(text: &str) -> Result<(String, u16)> {
    let bare = text.split_once("://").map_or(text, |(_, rest)| rest).trim();
    let address = RawAddress::split(bare).with_context(|| format!("{text:?} is not host:port"))?;
    let host = if address.host.is_empty() {
        "localhost"
    } else {
        address.lenient_host()
    };
    Ok((host.to_owned(), number(address.port)?))
}

pub(crate) fn number<T: FromStr>(text: &str) -> Result<T> {
    text.trim()
        .parse()
        .map_err(|_| anyhow!("{text:?} is not a number in the valid range"))
}

pub(crate) fn numbers(text: &str, separator: char) -> Result<Vec<i32>> {
    text.split(separator).map(number).collect()
}

/// ISO 8601, in UTC unless it has a zone.
pub(crate) fn time_ms(text: &str) -> Result<i64> {
    let with_zone = DateTime::parse_from_str(text, "%FT%T%.f%#z").map(|parsed| parsed.to_utc());
    let time = with_zone.or_else(|_| text.parse::<NaiveDateTime>().map(|parsed| parsed.and_utc()));
    Ok(time
        .map_err(|_| anyhow!("{text:?} is not a time such as 2026-01-31T12:00:00"))?
        .timestamp_millis())
}

/// Like [`time_ms`], but also takes a date alone, a time without seconds, a space before the time, and an age such as `-1h30m`.
pub(crate) fn point_in_time(text: &str, now_ms: i64) -> Option<i64> {
    if let Some(age) = text.strip_prefix('-') {
        let age = humantime::parse_duration(age).ok()?;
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

/// ISO 8601, with whole numbers only: `P1DT2H30M`.
pub(crate) fn duration_ms(text: &str) -> Result<i64> {
    const EXPECTED: &str = "expected a duration such as P1DT2H30M";
    let text = text.to_ascii_uppercase();
    let amounts = text.split(['P', 'D', 'T', 'H', 'M', 'S']);
    for amount in amounts.filter(|amount| !amount.is_empty()) {
        ensure!(amount.bytes().all(|byte| byte.is_ascii_digit()), EXPECTED);
        number::<u32>(amount)?;
    }
    duration::parse_ms(&text).context(EXPECTED)
}

pub(crate) fn time(ms: i64) -> String {
    DateTime::from_timestamp_millis(ms).map_or_else(
        || ms.to_string(),
        |time| time.to_rfc3339_opts(SecondsFormat::Millis, true),
    )
}

pub(crate) fn join<T: Display>(items: impl IntoIterator<Item = T>, separator: &str) -> String {
    items
        .into_iter()
        .map(|item| item.to_string())
        .collect::<Vec<_>>()
        .join(separator)
}

/// Lists the first few items of what may be a long list.
pub(crate) fn some_of<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    const LISTED_MAX: usize = 5;
    let mut items = items.into_iter();
    let listed = join(items.by_ref().take(LISTED_MAX), ", ");
    match items.count() {
        0 => listed,
        more => format!("{listed} and {more} more"),
    }
}

/// Formats a size in the largest binary unit that it reaches.
pub(crate) fn size(bytes: u64) -> String {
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
pub(crate) fn with_causes(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1) {
        let cause = cause.to_string();
        if !text.ends_with(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

pub(crate) fn or_dash(value: Option<impl Display>) -> String {
    value.map_or_else(|| "-".into(), |value| value.to_string())
}

pub(crate) fn output_line(text: &str) -> String {
    escape_for_terminal(text) + "\n"
}

/// Escapes everything that a terminal would interpret, except line breaks and tabs. It uses JSON's escapes, so JSON
/// output keeps its value.
pub(crate) fn escape_for_terminal(text: &str) -> String {
    let mut line = String::with_capacity(text.len() + 1);
    for character in text.chars() {
        if needs_escape(character) && !matches!(character, '\n' | '\t') {
            let _ = write!(line, "\\u{:04x}", u32::from(character)); // writing to a String cannot fail
        } else {
            line.push(character);
        }
    }
    line
}

/// Formats a table. Each column is as wide as its widest cell, and at least as wide as the minimum in `head`.
pub(crate) fn columns(head: &[(&str, usize)], rows: &[Vec<String>], gap: &str) -> String {
    let names = head.iter().map(|&(name, _)| name.to_owned()).collect();
    let rows = rows
        .iter()
        .map(|row| row.iter().map(|cell| escaped(cell)).collect());
    let lines: Vec<Vec<String>> = iter::once(names).chain(rows).collect();
    let width = |index: usize| {
        lines
            .iter()
            .map(|line| line[index].chars().count())
            .fold(head[index].1, usize::max)
    };
    let mut widths: Vec<_> = (0..head.len()).map(width).collect();
    if widths.iter().sum::<usize>() * lines.len() > ALIGNED_BYTES_MAX {
        for width in &mut widths {
            *width = CAPPED_WIDTH.min(*width);
        }
    }
    let padded = |(cell, width): (&String, &usize)| {
        cell.clone() + &" ".repeat(width.saturating_sub(cell.chars().count()))
    };
    join(
        lines.iter().map(|line| {
            join(line.iter().zip(&widths).map(padded), gap)
                .trim_end_matches(' ')
                .to_owned()
        }),
        "\n",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn brackets_keep_a_list_together() {
        let read = pairs("a=1, b=[x,y=2],c=").unwrap();
        assert_eq!(
            join(
                read.iter().map(|(name, value)| format!("{name}:{value}")),
                " "
            ),
            "a:1 b:x,y=2 c:"
        );
        assert!(pairs("a=1,b").is_err());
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
        assert_eq!(duration_ms("P1DT1M1S").unwrap(), 86_461_000);
        assert_eq!(duration_ms("pt").unwrap(), 0);
        for invalid in ["1h", "PT1.5S", "PT+1S", "PT1S1H", "PTS", "P4294967296D"] {
            assert!(duration_ms(invalid).is_err(), "{invalid}");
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

    #[test]
    fn one_long_cell_does_not_widen_every_row() {
        let mut rows = vec![vec!["a".to_owned(), "b".to_owned()]; 1000];
        rows[0][0] = "a".repeat(32_000);
        assert!(columns(&[("A", 0), ("B", 0)], &rows, " ").len() < 1 << 20);
    }

    #[test]
    fn control_characters_in_a_cell_are_escaped() {
        assert_eq!(
            columns(
                &[("A", 0), ("B", 0)],
                &[vec!["\x1b\n".into(), "b".into()]],
                " "
            ),
            "A        B\n\\u{1b}\\n b"
        );
    }
}
