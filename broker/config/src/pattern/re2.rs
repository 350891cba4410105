//! Translates a pattern from RE2 syntax, as Apache Kafka reads it (RE2/J), into that of our engine. Pure.
//!
//! The two syntaxes mostly agree. Constructs that only our engine has are rejected, or become the literals that
//! they are in RE2: class set operations, nested classes, comments, a repetition of a repetition. Constructs that
//! only RE2 has are expanded: `\Q...\E`, octal escapes, a `{` that starts no count. The parser that reads the
//! result checks that groups and operands are complete.

use std::collections::BTreeSet;

/// The largest number in a counted repetition.
const COUNT_MAX: u32 = 1_000;
/// Classes that match only ASCII in RE2.
const PERL_CLASSES: [(&str, &str); 6] = [
    (r"\d", "[0-9]"),
    (r"\D", "[^0-9]"),
    (r"\s", r"[\t\n\f\r ]"),
    (r"\S", r"[^\t\n\f\r ]"),
    (r"\w", "[0-9A-Za-z_]"),
    (r"\W", "[^0-9A-Za-z_]"),
];
const ASSERTIONS: [(&str, &str); 4] = [
    (r"\A", r"\A"),
    (r"\z", r"\z"),
    (r"\b", r"(?-u:\b)"),
    (r"\B", r"(?-u:\B)"),
];

const MISSING_BRACKET: &str = "a class is not closed";
const INVALID_RANGE: &str = "invalid character class range";
const INVALID_ESCAPE: &str = "invalid escape sequence";
const INVALID_NAME: &str = "invalid or repeated name of a group";

/// What is wrong with a pattern.
type SyntaxError = &'static str;

/// # Errors
/// RE2 would reject the pattern.
pub(super) fn rewrite(text: &str) -> Result<String, SyntaxError> {
    let mut rewriter = Rewriter {
        rest: text,
        written: String::with_capacity(text.len()),
        flags: String::new(),
        group_names: BTreeSet::new(),
    };
    let mut after_repetition = false;
    while !rewriter.rest.is_empty() {
        // A `{` that starts no count still counts as a repetition for the next item.
        let is_brace = rewriter.rest.starts_with('{');
        let repeats = rewriter.repetition()?;
        if repeats && after_repetition {
            return Err("a repetition of a repetition");
        }
        if !repeats {
            rewriter.item()?;
        }
        after_repetition = repeats || is_brace;
    }
    Ok(rewriter.written)
}

struct Rewriter<'a> {
    rest: &'a str,
    written: String,
    /// Flags that were just read and are not written yet, because a repetition after them applies to the item
    /// before them.
    flags: String,
    group_names: BTreeSet<&'a str>,
}

impl<'a> Rewriter<'a> {
    fn next(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let next = chars.next();
        self.rest = chars.as_str();
        next
    }

    /// Consumes `prefix` if it comes next.
    fn take(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// If a key of `table` comes next, consumes it and writes its replacement.
    fn replace(&mut self, table: &[(&str, &str)]) -> bool {
        let found = table.iter().find(|(known, _)| self.take(known));
        self.written.extend(found.map(|(_, instead)| *instead));
        found.is_some()
    }

    fn literal(&mut self, literal: char) {
        regex_syntax::escape_into(literal.encode_utf8(&mut [0; 4]), &mut self.written);
    }

    /// Copies a repetition operator if one comes next, and returns whether it did.
    fn repetition(&mut self) -> Result<bool, SyntaxError> {
        let length = match self.rest.chars().next() {
            Some('*' | '+' | '?') => 1,
            Some('{') => match count_length(self.rest)? {
                Some(length) => length,
                None => return Ok(false),
            },
            _ => return Ok(false),
        };
        let (repetition, rest) = self.rest.split_at(length);
        self.rest = rest;
        self.written.push_str(repetition);
        if self.take("?") {
            self.written.push('?');
        }
        Ok(true)
    }

    fn item(&mut self) -> Result<(), SyntaxError> {
        self.written.push_str(&std::mem::take(&mut self.flags));
        if self.rest.starts_with('\\') {
            return self.escape();
        }
        match self.next() {
            Some('(') => self.group()?,
            Some('[') => self.class()?,
            Some(same @ (')' | '|' | '^' | '$' | '.')) => self.written.push(same),
            Some(literal) => self.literal(literal),
            None => {}
        }
        Ok(())
    }

    /// Rewrites a group, after its `(`. Captures are never used, so it becomes non-capturing.
    fn group(&mut self) -> Result<(), SyntaxError> {
        if !self.take("?") {
            self.written.push_str("(?:");
            return Ok(());
        }
        if !self.take("P<") && !self.take("<") {
            return self.flags();
        }
        let (name, rest) = self.rest.split_once('>').ok_or(INVALID_NAME)?;
        let of_name = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        if name.is_empty() || !name.bytes().all(of_name) || !self.group_names.insert(name) {
            return Err(INVALID_NAME);
        }
        self.rest = rest;
        self.written.push_str("(?:");
        Ok(())
    }

    /// Rewrites `i-s)` or `i-s:` after a `(?`. If a flag occurs twice, the last occurrence applies.
    fn flags(&mut self) -> Result<(), SyntaxError> {
        let mut set = BTreeSet::new();
        let mut cleared = BTreeSet::new();
        let mut clears = false;
        let end = loop {
            match self.next() {
                Some(flag @ ('i' | 'm' | 's' | 'U')) if clears => {
                    set.remove(&flag);
                    cleared.insert(flag);
                }
                Some(flag @ ('i' | 'm' | 's' | 'U')) => {
                    set.insert(flag);
                }
                Some('-') if !clears => clears = true,
                Some(end @ (')' | ':')) if !clears || !cleared.is_empty() => break end,
                _ => return Err("invalid or unsupported flags of a group"),
            }
        };
        if end == ')' && set.is_empty() && cleared.is_empty() {
            return Ok(());
        }
        let written = if end == ')' {
            &mut self.flags
        } else {
            &mut self.written
        };
        written.push_str("(?");
        written.extend(set);
        written.extend(clears.then_some('-'));
        written.extend(cleared);
        written.push(end);
        Ok(())
    }

    /// Rewrites an escape sequence outside a class.
    fn escape(&mut self) -> Result<(), SyntaxError> {
        if self.replace(&ASSERTIONS) || self.replace(&PERL_CLASSES) || self.unicode_class()? {
            return Ok(());
        }
        if self.take(r"\Q") {
            let (quoted, rest) = self.rest.split_once(r"\E").unwrap_or((self.rest, ""));
            self.rest = rest;
            regex_syntax::escape_into(quoted, &mut self.written);
            return Ok(());
        }
        let escaped = self.escaped()?;
        self.literal(escaped);
        Ok(())
    }

    /// Rewrites a class, after its `[`.
    fn class(&mut self) -> Result<(), SyntaxError> {
        self.written.push('[');
        if self.take("^") {
            self.written.push('^');
        }
        // The first item may be a literal `]`.
        self.class_item()?;
        while !self.take("]") {
            self.class_item()?;
        }
        self.written.push(']');
        Ok(())
    }

    fn class_item(&mut self) -> Result<(), SyntaxError> {
        if self.posix_class()? || self.unicode_class()? || self.replace(&PERL_CLASSES) {
            return Ok(());
        }
        let low = self.class_char()?;
        self.literal(low);
        if !self.rest.starts_with("-]") && self.take("-") {
            let high = self.class_char()?;
            if high < low {
                return Err(INVALID_RANGE);
            }
            self.written.push('-');
            self.literal(high);
        }
        Ok(())
    }

    fn class_char(&mut self) -> Result<char, SyntaxError> {
        if self.rest.starts_with('\\') {
            return self.escaped();
        }
        self.next().ok_or(MISSING_BRACKET)
    }

    /// `[:alpha:]`, if it comes next.
    fn posix_class(&mut self) -> Result<bool, SyntaxError> {
        let end = self.rest.find(":]").map(|end| end + 2);
        let Some(end) = end.filter(|_| self.rest.starts_with("[:")) else {
            return Ok(false);
        };
        let (class, rest) = self.rest.split_at(end);
        let name = class.get(2..end - 2).ok_or(INVALID_RANGE)?;
        let name = name.strip_prefix('^').unwrap_or(name);
        if regex_syntax::ast::ClassAsciiKind::from_name(name).is_none() {
            return Err(INVALID_RANGE);
        }
        self.rest = rest;
        self.written.push_str(class);
        Ok(true)
    }

    /// `\pL`, `\p{Greek}` or `\p{^Greek}`, if one comes next: a category or a script.
    fn unicode_class(&mut self) -> Result<bool, SyntaxError> {
        let negates = self.rest.starts_with(r"\P");
        if !self.take(r"\p") && !self.take(r"\P") {
            return Ok(false);
        }
        let (name, rest) = if self.take("{") {
            self.rest.split_once('}').ok_or(INVALID_RANGE)?
        } else {
            let length = self.rest.chars().next().map_or(0, char::len_utf8);
            self.rest.split_at(length)
        };
        self.rest = rest;
        let positive = name.strip_prefix('^');
        let name = positive.unwrap_or(name);
        let starts_large = name.starts_with(|first: char| first.is_ascii_uppercase());
        let of_name = |byte: u8| byte.is_ascii_lowercase() || byte == b'_';
        if !starts_large || !name.bytes().all(|b| of_name(b) || b.is_ascii_uppercase()) {
            return Err(INVALID_RANGE);
        }
        let class = match name {
            "Any" => "Any".to_owned(),
            // Two capitals denote a group of categories, which RE2 does not support.
            _ if name.len() <= 2 && name.bytes().skip(1).all(of_name) => format!("gc={name}"),
            _ => format!("sc={name}"),
        };
        let sign = if negates != positive.is_some() {
            'P'
        } else {
            'p'
        };
        self.written.extend(['\\', sign, '{']);
        self.written.push_str(&class);
        self.written.push('}');
        Ok(true)
    }

    /// Reads an escaped character, including its backslash.
    fn escaped(&mut self) -> Result<char, SyntaxError> {
        self.take("\\");
        let is_octal = |digit: char| digit.is_digit(8);
        match self.next().ok_or("trailing backslash")? {
            '1'..='7' if !self.rest.starts_with(is_octal) => Err("a reference to a group"),
            first @ '0'..='7' => {
                let mut value = first.to_digit(8).unwrap_or(0);
                for _ in 0..2 {
                    if let Some(digit) = self.rest.chars().next().and_then(|c| c.to_digit(8)) {
                        value = value * 8 + digit;
                        self.next();
                    }
                }
                char::from_u32(value).ok_or(INVALID_ESCAPE)
            }
            'x' => self.hexadecimal(),
            'a' => Ok('\x07'),
            'f' => Ok('\x0c'),
            'n' => Ok('\n'),
            'r' => Ok('\r'),
            't' => Ok('\t'),
            'v' => Ok('\x0b'),
            word if word.is_ascii_alphanumeric() => Err(INVALID_ESCAPE),
            literal => Ok(literal),
        }
    }

    /// Reads two hexadecimal digits, or any number of them in braces.
    fn hexadecimal(&mut self) -> Result<char, SyntaxError> {
        let (digits, rest) = if self.take("{") {
            self.rest.split_once('}').ok_or(INVALID_ESCAPE)?
        } else {
            self.rest.split_at_checked(2).ok_or(INVALID_ESCAPE)?
        };
        self.rest = rest;
        let are_digits = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        u32::from_str_radix(digits, 16)
            .ok()
            .filter(|_| are_digits)
            .and_then(char::from_u32)
            .ok_or(INVALID_ESCAPE)
    }
}

/// The length of the count at the start of `text`: `{2}`, `{2,}` or `{2,3}`. Any other `{` is a literal.
fn count_length(text: &str) -> Result<Option<usize>, SyntaxError> {
    let is_of_count = |byte: &u8| byte.is_ascii_digit() || *byte == b',';
    let inside = text.bytes().skip(1).take_while(is_of_count).count();
    let Some((inside, rest)) = text.get(1..).and_then(|text| text.split_at_checked(inside)) else {
        return Ok(None);
    };
    let (min, max) = inside.split_once(',').unwrap_or((inside, inside));
    let (Some(min), Some(max)) = (
        number(min),
        number(max).or_else(|| max.is_empty().then_some(COUNT_MAX)),
    ) else {
        return Ok(None);
    };
    if !rest.starts_with('}') {
        return Ok(None);
    }
    if min > COUNT_MAX || max > COUNT_MAX || min > max {
        return Err("invalid repeat count");
    }
    Ok(Some(inside.len() + 2))
}

/// Parses a number without leading zeros.
fn number(digits: &str) -> Option<u32> {
    let is_number = !digits.is_empty()
        && digits.bytes().all(|byte| byte.is_ascii_digit())
        && (digits == "0" || !digits.starts_with('0'));
    is_number.then(|| digits.parse().unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::super::Pattern;

    /// What Apache Kafka's engine was seen to refuse.
    #[test]
    fn patterns_that_re2_rejects_are_rejected() {
        for text in [
            "a**",
            "a*+",
            "a{2}{3}",
            "{*",
            "a{1001}",
            "a{3,2}",
            "a{99999999999}",
            "(?x)a",
            "(?u)a",
            "(?-)a",
            "(?=a)",
            "(?!a)",
            "(?<=a)",
            "(?>a)",
            "(?P=n)",
            "(?<>a)",
            "(?<a-b>a)",
            "(?<n>a)(?P<n>b)",
            r"(a)\1",
            r"\8",
            r"\Z",
            r"\C",
            r"\q",
            r"\E",
            r"\u0061",
            r"\x6",
            r"\x{}",
            r"\x{110000}",
            r"\p",
            r"\p{",
            r"\p{lu}",
            r"\p{LC}",
            r"\p{greek}",
            r"\p{Letter}",
            "[a",
            "[z-a]",
            r"[a-\d]",
            "[[:foo:]]",
            "a|*",
            "(",
            "a)|(b",
            "\\",
        ] {
            assert!(Pattern::compile(text).is_err(), "{text}");
        }
    }

    /// What it was seen to match, and not to.
    #[test]
    fn matching_agrees_with_re2() {
        for (text, name, other) in [
            ("(?<n>a)(?P<m>b)", "ab", "a"),
            (r"\pN+", "12", "a"),
            (r"\p{^Greek}", "a", ""),
            (r"\PL", "1", "a"),
            ("a{1000}", &"a".repeat(1000), "a"),
            ("a{,3}", "a{,3}", "aa"),
            ("a{02}", "a{02}", "aa"),
            ("{2", "{2", "2"),
            ("(?ii)a", "A", "b"),
            ("(?i-i)a", "a", "A"),
            ("a(?i)*", "aa", "A"),
            ("(?)a", "a", "b"),
            ("[a&&b]", "&", "c"),
            ("[+--]", ",", "a"),
            ("[[a]", "[", "]"),
            ("[[a]]", "a]", "a"),
            ("[]a]", "]", "b"),
            (r"[\d-z]", "-", "y"),
            ("[[:alpha:]]", "k", "1"),
            (r"\Qa.b\E", "a.b", "axb"),
            (r"\141\x62\x{63}", "abc", "ab"),
            (r"\<\_\-", "<_-", "a_-"),
            (r"a\b.*", "a-b", "ab"),
            (r"\w\W", "aé", "ab"),
        ] {
            let pattern = Pattern::compile(text).unwrap();
            assert!(pattern.matches(name), "{text}");
            assert!(!pattern.matches(other), "{text}");
        }
    }
}
