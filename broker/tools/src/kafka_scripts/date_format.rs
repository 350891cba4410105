//! The numeric fields of Java's `SimpleDateFormat`. Pure.

use std::str::FromStr;

use anyhow::{Result, bail};
use chrono::DateTime;

/// A format in chrono's syntax.
#[derive(Debug, Clone)]
pub(super) struct DateFormat(String);

impl FromStr for DateFormat {
    type Err = anyhow::Error;

    fn from_str(pattern: &str) -> Result<Self> {
        let mut format = String::new();
        let mut is_quoted = false;
        let characters = Vec::from_iter(pattern.chars());
        for run in characters.chunk_by(|one, next| one == next) {
            let text = String::from_iter(run);
            if run[0] == '\'' {
                format.push_str(&"'".repeat(run.len() / 2));
                is_quoted ^= run.len() % 2 == 1;
            } else if is_quoted || !run[0].is_ascii_alphabetic() {
                format.push_str(&text.replace('%', "%%"));
            } else {
                format.push_str(field(&text)?);
            }
        }
        Ok(Self(format))
    }
}

fn field(letters: &str) -> Result<&'static str> {
    Ok(match letters {
        "yyyy" | "y" => "%Y",
        "yy" => "%y",
        "MM" => "%m",
        "M" => "%-m",
        "dd" => "%d",
        "d" => "%-d",
        "HH" => "%H",
        "H" => "%-H",
        "mm" => "%M",
        "m" => "%-M",
        "ss" => "%S",
        "s" => "%-S",
        "SSS" => "%3f",
        "Z" => "%z",
        "X" | "XX" | "XXX" => "Z",
        _ => bail!(
            "the field {letters} needs a JVM class; y, M, d, H, m, s, SSS, Z and X are built in"
        ),
    })
}

impl DateFormat {
    /// In UTC.
    pub(super) fn format(&self, ms: i64) -> String {
        let time = DateTime::from_timestamp_millis(ms).unwrap_or_default();
        time.format(&self.0).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_letters_are_text() {
        let format: DateFormat = "yyyy-MM-dd'T'H:mm:ss.SSS '%s'".parse().unwrap();
        assert_eq!(format.format(61_007), "1970-01-01T0:01:01.007 %s");
        assert!("EEE".parse::<DateFormat>().is_err());
    }
}
