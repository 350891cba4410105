//! The `--format` of `consume`, with kcat's letters. Pure.

use std::str::FromStr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Character(char),
    Topic,
    Partition,
    Offset,
    Time,
    Timestamp,
    Key,
    Value,
    KeySize,
    ValueSize,
    Headers,
    Transaction,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Template(pub(super) Vec<Part>);

impl Default for Template {
    fn default() -> Self {
        Self(vec![Part::Value, Part::Character('\n')])
    }
}

impl FromStr for Template {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut characters = text.chars();
        while let Some(character) = characters.next() {
            parts.push(match character {
                '%' => placeholder(characters.next())
                    .ok_or("expected one of t, p, o, d, T, k, v, s, K, S, h, x and % after %")?,
                '\\' => Part::Character(
                    escape(characters.next()).ok_or(r"expected one of n, r, t, 0 and \ after \")?,
                ),
                other => Part::Character(other),
            });
        }
        // Such as `--format json`, which would print that word for each record.
        if parts.iter().all(|part| matches!(part, Part::Character(_))) {
            return Err(r"expected placeholders, as in '%k %v\n'; for JSON, use --json".to_owned());
        }
        Ok(Self(parts))
    }
}

fn placeholder(letter: Option<char>) -> Option<Part> {
    Some(match letter? {
        't' => Part::Topic,
        'p' => Part::Partition,
        'o' => Part::Offset,
        'd' => Part::Time,
        'T' => Part::Timestamp,
        'k' => Part::Key,
        'v' | 's' => Part::Value,
        'K' => Part::KeySize,
        'S' => Part::ValueSize,
        'h' => Part::Headers,
        'x' => Part::Transaction,
        '%' => Part::Character('%'),
        _ => return None,
    })
}

fn escape(letter: Option<char>) -> Option<char> {
    Some(match letter? {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        '0' => '\0',
        '\\' => '\\',
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_and_escapes_are_parsed() {
        let expected = [
            Part::Key,
            Part::Character('%'),
            Part::Value,
            Part::Character('\n'),
        ];
        assert_eq!(r"%k%%%s\n".parse(), Ok(Template(expected.to_vec())));
        for wrong in ["", "json", "%v%", "%y", r"%v\q"] {
            assert!(wrong.parse::<Template>().is_err(), "{wrong}");
        }
    }
}
