//! Java's regular expressions and replacement strings, for the rules that map certificates and Kerberos principals to users.
//! Pure.

use regex::{Captures, Regex, RegexBuilder};

/// The `L` or `U` at the end of a rule.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Case {
    Unchanged,
    Lower,
    Upper,
}

impl Case {
    /// The case that `text` begins with, and the rest.
    pub(crate) fn parse(text: &str) -> (Self, &str) {
        match text.as_bytes().first() {
            Some(b'L') => (Self::Lower, &text[1..]),
            Some(b'U') => (Self::Upper, &text[1..]),
            Some(_) | None => (Self::Unchanged, text),
        }
    }

    pub(crate) fn apply(self, name: String) -> String {
        match self {
            Self::Unchanged => name,
            Self::Lower => name.to_lowercase(),
            Self::Upper => name.to_uppercase(),
        }
    }
}

/// A pattern that must match the whole text, as in `Matcher.matches`.
pub(crate) fn matching_whole(pattern: &str) -> Result<Regex, String> {
    compile(pattern, &format!(r"\A(?:{})\z", in_ascii(pattern)))
}

/// A pattern that may match anywhere, as in `Matcher.find`.
pub(crate) fn matching_anywhere(pattern: &str) -> Result<Regex, String> {
    compile(pattern, &in_ascii(pattern))
}

fn compile(written: &str, translated: &str) -> Result<Regex, String> {
    let compiled = RegexBuilder::new(translated).crlf(true).build();
    compiled.map_err(|_| {
        format!(
            "{written:?} is not a supported pattern; look-around and back references are not supported"
        )
    })
}

/// `\w`, `\p{Lower}` and the like mean ASCII in Java.
fn in_ascii(pattern: &str) -> String {
    let mut translated = String::new();
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            translated.push(character);
            continue;
        }
        match characters.next() {
            Some('w') => translated.push_str("[0-9A-Za-z_]"),
            Some('W') => translated.push_str("[^0-9A-Za-z_]"),
            Some('d') => translated.push_str("[0-9]"),
            Some('D') => translated.push_str("[^0-9]"),
            Some('s') => translated.push_str(r"[ \t\n\x0B\f\r]"),
            Some('S') => translated.push_str(r"[^ \t\n\x0B\f\r]"),
            Some(letter @ ('p' | 'P'))
                if let Some((class, rest)) = posix_class(characters.as_str()) =>
            {
                let negation = if letter == 'P' { "^" } else { "" };
                translated.push_str(&format!("[[:{negation}{}:]]", class.to_ascii_lowercase()));
                characters = rest.chars();
            }
            other => {
                translated.push('\\');
                translated.extend(other);
            }
        }
    }
    translated
}

/// The name in `{Lower}`, and the rest.
fn posix_class(text: &str) -> Option<(&str, &str)> {
    const CLASSES: [&str; 13] = [
        "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank",
        "Cntrl", "XDigit", "Space",
    ];
    let (class, rest) = text.strip_prefix('{')?.split_once('}')?;
    CLASSES.contains(&class).then_some((class, rest))
}

/// A replacement string with its references filled in.
pub(crate) struct Expansion {
    /// An invalid reference stays in it as text.
    pub(crate) text: String,
    /// Java throws an exception when it is not.
    pub(crate) is_valid: bool,
}

/// `$1` and `${name}` are what these groups have matched; a backslash quotes the next character.
pub(crate) fn expand(replacement: &str, captures: &Captures<'_>) -> Expansion {
    let (mut text, mut is_valid) = (String::new(), true);
    let mut characters = replacement.chars();
    while let Some(character) = characters.next() {
        if character == '\\' {
            let quoted = characters.next();
            is_valid &= quoted.is_some();
            text.extend(quoted);
        } else if character != '$' {
            text.push(character);
        } else if let Some((matched, rest)) = reference(characters.as_str(), captures) {
            text.push_str(matched);
            characters = rest.chars();
        } else {
            is_valid = false;
            text.push(character);
        }
    }
    Expansion { text, is_valid }
}

/// The value of the reference behind a `$`, and the rest. A number takes as many digits as still name a group.
fn reference<'t, 'h>(text: &'t str, captures: &Captures<'h>) -> Option<(&'h str, &'t str)> {
    if let Some(named) = text.strip_prefix('{') {
        let (name, rest) = named.split_once('}')?;
        return Some((captures.name(name)?.as_str(), rest));
    }
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    (1..=digits).rev().find_map(|length| {
        let (number, rest) = text.split_at(length);
        let group = number
            .parse()
            .ok()
            .filter(|group| *group < captures.len())?;
        Some((captures.get(group).map_or("", |group| group.as_str()), rest))
    })
}

/// Java's `replaceFirst` or `replaceAll`; `None` where it would throw. Unlike `Regex::replace_all`, Java also replaces an
/// empty match that directly follows another match.
pub(crate) fn replace(text: &str, pattern: &Regex, replacement: &str, all: bool) -> Option<String> {
    let (mut replaced, mut copied, mut search_from) = (String::new(), 0, 0);
    while let Some(captures) = pattern.captures_at(text, search_from) {
        let matched = captures.get_match();
        let expansion = expand(replacement, &captures);
        if !expansion.is_valid {
            return None;
        }
        replaced.push_str(&text[copied..matched.start()]);
        replaced.push_str(&expansion.text);
        (copied, search_from) = (matched.end(), matched.end());
        if matched.is_empty() {
            let Some(skipped) = text[copied..].chars().next() else {
                break;
            };
            search_from += skipped.len_utf8();
        }
        if !all {
            break;
        }
    }
    Some(replaced + &text[copied..])
}
