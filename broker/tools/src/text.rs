//! Parses command-line values and formats output for a terminal. Pure.

use std::fmt::{Display, Write as _};
use std::iter;
use std::time::Duration;

use admin::text::{join, number};
use anyhow::{Context as _, Result, ensure};
use config::units::{parse_duration, parse_seconds, plain_value};
use host::escape::{escaped, needs_escape};

/// A table that would be larger than this with every column aligned is aligned up to [`CAPPED_WIDTH`] only.
const ALIGNED_BYTES_MAX: usize = 16 << 20;
const CAPPED_WIDTH: usize = 256;

pub(crate) fn pair(text: &str) -> Result<(String, String)> {
    let (name, value) = text.split_once('=').context("expected name=value")?;
    Ok((name.trim().to_owned(), value.to_owned()))
}

/// Like [`pair`], but converts a size or a time with a unit to the number that brokers expect.
pub(crate) fn config_pair(text: &str) -> Result<(String, String)> {
    let (name, value) = pair(text)?;
    let value = plain_value(&name, &value);
    Ok((name, value))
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

pub(crate) fn duration(text: &str) -> Result<Duration> {
    parse_duration(text).context("expected a duration such as 90s or 15m")
}

/// Parses a whole number of seconds, which may be written with a unit.
pub(crate) fn seconds<T: TryFrom<u64>>(text: &str) -> Result<T> {
    let time = parse_seconds(text).filter(|time| time.subsec_nanos() == 0);
    time.and_then(|time| time.as_secs().try_into().ok())
        .context("expected whole seconds, such as 90 or 2m")
}

pub(crate) fn positive_seconds<T: TryFrom<u64>>(text: &str) -> Result<T> {
    ensure!(seconds::<u64>(text)? > 0, "expected at least one second");
    seconds(text)
}

pub(crate) fn seconds_up_to_an_hour<T: TryFrom<u64>>(text: &str) -> Result<T> {
    ensure!(
        positive_seconds::<u64>(text)? <= 3600,
        "expected at most an hour"
    );
    seconds(text)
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
    config::duration::parse_ms(&text).context(EXPECTED)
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
    fn a_duration_has_whole_numbers() {
        assert_eq!(duration_ms("P1DT1M1S").unwrap(), 86_461_000);
        assert_eq!(duration_ms("pt").unwrap(), 0);
        for invalid in ["1h", "PT1.5S", "PT+1S", "PT1S1H", "PTS", "P4294967296D"] {
            assert!(duration_ms(invalid).is_err(), "{invalid}");
        }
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
