//! Parses Java's properties format: comments, line continuations, three kinds of separator, and
//! escapes. It accepts the encodings, line endings and whitespace that editors produce. Pure,
//! total: any bytes parse. As in Java, the last value of a repeated name wins.

/// One `name = value`, with the line number of its name (from 1).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    pub name: String,
    pub value: String,
    pub line: u32,
}

/// Decodes a file as UTF-16 if it has that byte-order mark. Otherwise each line is decoded as UTF-8
/// if it is valid, and else as Latin-1, which Java uses.
pub fn decode(bytes: &[u8]) -> String {
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let (units, _) = bytes[2..].as_chunks::<2>();
        let units: Vec<u16> = units.iter().copied().map(unit).collect();
        String::from_utf16_lossy(&units)
    };
    match bytes {
        [0xFF, 0xFE, ..] => utf16(u16::from_le_bytes),
        [0xFE, 0xFF, ..] => utf16(u16::from_be_bytes),
        _ => {
            let bytes = bytes.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(bytes);
            let lines = bytes.split_inclusive(|byte| matches!(byte, b'\n' | b'\r'));
            let decoded = lines.map(|line| match str::from_utf8(line) {
                Ok(text) => text.to_owned(),
                Err(_) => line.iter().copied().map(char::from).collect(),
            });
            decoded.collect()
        }
    }
}

/// All properties of a text, in order.
pub fn parse(text: &str) -> Vec<Property> {
    let mut properties = Vec::new();
    let mut lines = lines(text).zip(1_u32..);
    while let Some((first, line)) = lines.next() {
        let first = first.trim_start_matches(is_blank);
        if first.is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        let mut logical = first.to_owned();
        while ends_in_continuation(&logical) {
            logical.pop();
            let Some((next, _)) = lines.next() else { break };
            logical.push_str(next.trim_start_matches(is_blank));
        }
        let (name, value) = split(&logical);
        properties.push(Property {
            name: unescape(name),
            value: unescape(value),
            line,
        });
    }
    properties
}

/// Lines end with `\n`, `\r` or both.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = Some(text).filter(|text| !text.is_empty());
    std::iter::from_fn(move || {
        let text = rest?;
        let Some(end) = text.find(['\n', '\r']) else {
            rest = None;
            return Some(text);
        };
        let after = &text[end..];
        let after = after.strip_prefix("\r\n").unwrap_or_else(|| &after[1..]);
        rest = Some(after).filter(|after| !after.is_empty());
        Some(&text[..end])
    })
}

/// Whitespace around names and before values: Java's three characters, pasted no-break and wide
/// spaces, and byte-order marks from concatenated files.
fn is_blank(c: char) -> bool {
    c.is_whitespace() || c == '\u{feff}'
}

/// An odd number of backslashes at the end: the last one is not itself escaped.
fn ends_in_continuation(line: &str) -> bool {
    line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

/// The name ends at the first separator that is not escaped; blanks around `=` or `:` belong to it.
fn split(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line
        .char_indices()
        .find(|(_, c)| {
            let separates = !escaped && (matches!(c, '=' | ':') || is_blank(*c));
            escaped = !escaped && *c == '\\';
            separates
        })
        .map_or(line.len(), |(index, _)| index);
    let (name, rest) = line.split_at(end);
    let rest = rest.trim_start_matches(is_blank);
    let rest = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (name, rest.trim_start_matches(is_blank))
}

fn unescape(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, escaped)) = rest.split_once('\\') {
        plain.push_str(before);
        let mut chars = escaped.chars();
        match chars.next() {
            Some('t') => plain.push('\t'),
            Some('n') => plain.push('\n'),
            Some('r') => plain.push('\r'),
            Some('f') => plain.push('\u{c}'),
            Some('u') => {
                let (units, after) = utf16_escapes(escaped);
                plain.push_str(&String::from_utf16_lossy(&units));
                rest = after;
                continue;
            }
            Some(other) => plain.push(other),
            None => {}
        }
        rest = chars.as_str();
    }
    plain.push_str(rest);
    plain
}

/// Returns the code units of consecutive escapes such as `uD83D\uDE00`, and the remaining text. A
/// character outside the Basic Multilingual Plane takes two. An invalid escape becomes the
/// replacement character.
fn utf16_escapes(text: &str) -> (Vec<u16>, &str) {
    const REPLACEMENT: u16 = 0xFFFD;
    let mut units = Vec::new();
    let mut rest = text;
    while let Some(digits) = rest.strip_prefix('u') {
        let end = digits
            .char_indices()
            .nth(4)
            .map_or(digits.len(), |(at, _)| at);
        let (digits, after) = digits.split_at(end);
        units.push(u16::from_str_radix(digits, 16).unwrap_or(REPLACEMENT));
        rest = after;
        match rest.strip_prefix('\\') {
            Some(next) if next.starts_with('u') => rest = next,
            _ => break,
        }
    }
    (units, rest)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pairs(text: &str) -> Vec<(String, String, u32)> {
        parse(text)
            .into_iter()
            .map(|p| (p.name, p.value, p.line))
            .collect()
    }

    fn pair(name: &str, value: &str, line: u32) -> (String, String, u32) {
        (name.to_owned(), value.to_owned(), line)
    }

    #[test]
    fn separators_comments_and_blank_lines() {
        let text = "# a comment\n! another\n\na=1\n b : 2\nc 3\nd\n\te\t=\tf g \n";
        let expected = [
            pair("a", "1", 4),
            pair("b", "2", 5),
            pair("c", "3", 6),
            pair("d", "", 7),
            pair("e", "f g ", 8),
        ];
        assert_eq!(pairs(text), expected);
    }

    #[test]
    fn a_backslash_continues_the_line_and_the_name_keeps_its_line() {
        let text = "list=a,\\\n    b,\\\n    c\nnext=1\nend=x\\";
        assert_eq!(
            pairs(text),
            [
                pair("list", "a,b,c", 1),
                pair("next", "1", 4),
                pair("end", "x", 5)
            ]
        );
        assert_eq!(
            pairs("a=b\\\\\nc=d"),
            [pair("a", "b\\", 1), pair("c", "d", 2)]
        );
    }

    #[test]
    fn escapes_are_taken_off() {
        assert_eq!(pairs("a\\=b\\ c=\\u0041\\t\\q"), [pair("a=b c", "A\tq", 1)]);
        assert_eq!(pairs("a=\\uZZ"), [pair("a", "\u{fffd}", 1)]);
        assert_eq!(pairs("a=b=c:d"), [pair("a", "b=c:d", 1)]);
    }

    #[test]
    fn windows_line_ends_are_no_part_of_a_value() {
        assert_eq!(
            pairs("a=1\r\nb=2\r\n"),
            [pair("a", "1", 1), pair("b", "2", 2)]
        );
    }

    #[test]
    fn every_line_end_counts_and_the_last_may_be_missing() {
        for end in ["\n", "\r", "\r\n"] {
            let text = ["# c", "a=1,\\", "  2", "", "b=3"].join(end);
            assert_eq!(
                pairs(&text),
                [pair("a", "1,2", 2), pair("b", "3", 5)],
                "{end:?}"
            );
        }
    }

    #[test]
    fn blanks_that_were_pasted_are_blanks() {
        let text = "\u{feff}\u{a0}a\u{a0}=\u{a0}1\n\u{feff}# joined\nb\u{2007}2\u{3000}3\n";
        assert_eq!(pairs(text), [pair("a", "1", 1), pair("b", "2\u{3000}3", 3)]);
    }

    #[test]
    fn two_escapes_make_a_character_beyond_the_first_65536() {
        assert_eq!(pairs("a=x\\ud83d\\ude00y"), [pair("a", "x\u{1f600}y", 1)]);
        assert_eq!(
            pairs("a=\\ud83dy\\u00e9"),
            [pair("a", "\u{fffd}y\u{e9}", 1)]
        );
    }

    #[test]
    fn a_file_is_read_in_the_encoding_that_it_was_saved_in() {
        let text = "# Gr\u{fc}\u{df}e\nlog.dirs=/srv/gr\u{fc}\u{df}e\n";
        let latin1: Vec<u8> = text.chars().map(|c| u8::try_from(c).unwrap()).collect();
        let utf16 = |mark: [u8; 2], bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            mark.into_iter()
                .chain(text.encode_utf16().flat_map(bytes))
                .collect()
        };
        let files = [
            text.as_bytes().to_vec(),
            [b"\xEF\xBB\xBF", text.as_bytes()].concat(),
            latin1.clone(),
            [b"\xEF\xBB\xBF".as_slice(), &latin1].concat(),
            utf16([0xFF, 0xFE], u16::to_le_bytes),
            utf16([0xFE, 0xFF], u16::to_be_bytes),
        ];
        for file in files {
            assert_eq!(decode(&file), text, "{file:?}");
        }
        let joined = [text.as_bytes(), &latin1].concat();
        assert_eq!(decode(&joined), text.repeat(2));
        assert_eq!(decode(&[]), "");
    }

    proptest! {
        #[test]
        fn any_bytes_parse(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let text = decode(&bytes);
            prop_assert!(parse(&text).len() <= lines(&text).count());
        }

        #[test]
        fn any_text_parses(text in ".{0,200}") {
            prop_assert!(parse(&text).len() <= lines(&text).count());
        }

        #[test]
        fn a_plain_pair_comes_back(name in "[a-z.]{1,20}", value in "[a-zA-Z0-9:/,=]{0,30}") {
            let parsed = parse(&format!("{name}={value}\n"));
            prop_assert_eq!(parsed, [Property { name, value, line: 1 }]);
        }
    }
}
