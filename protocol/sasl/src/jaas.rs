//! JAAS configurations: `module flag key="value" ...;` in a setting, and sections of those in a
//! file. Pure.
//!
//! Kafka parses settings and Java parses files. They use the same tokenizer, but a file has no
//! single quotes, and `*` is a letter in it.
//!
//! An error never quotes the text: after a missing quote, any word may be a password.

use std::collections::BTreeMap;

use crate::Secret;

const MANDATORY_FLAGS: [&str; 2] = ["required", "requisite"];
const OTHER_FLAGS: [&str; 2] = ["sufficient", "optional"];
const LINE_ENDS: [char; 2] = ['\n', '\r'];

/// A login module with its options.
#[derive(Clone, Debug)]
pub struct Module {
    pub class: String,
    /// Whether its flag is `required` or `requisite`.
    pub is_mandatory: bool,
    options: BTreeMap<String, Secret>,
}

impl Module {
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(Secret::expose)
    }

    /// For replacing references in the values.
    pub fn options_mut(&mut self) -> impl Iterator<Item = (&String, &mut Secret)> {
        self.options.iter_mut()
    }

    /// The options whose names start with `prefix`, with the prefix removed.
    pub fn options_after<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let options = self.options.iter();
        options.filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.expose())))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("at line {line}, character {column}: expected {expected}")]
pub struct JaasError {
    line: usize,
    column: usize,
    expected: &'static str,
}

/// Parses a `sasl.jaas.config` value, which has exactly one login module.
///
/// # Errors
/// A syntax error, with its position.
pub fn setting(text: &str) -> Result<Module, JaasError> {
    let mut reader = Reader {
        text,
        rest: text,
        is_file: false,
    };
    let module = reader.module()?;
    if !reader.is_at_end() {
        return Err(reader.expected("the end: a setting has one module"));
    }
    Ok(module)
}

/// Parses a JAAS file into the login modules of each section.
///
/// # Errors
/// A syntax error, with its position.
pub fn file(text: &str) -> Result<BTreeMap<String, Vec<Module>>, JaasError> {
    let rest = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut reader = Reader {
        text,
        rest,
        is_file: true,
    };
    let mut sections = BTreeMap::new();
    while !reader.is_at_end() {
        let name = reader.token().into_text();
        if sections.contains_key(&name) {
            return Err(reader.expected("a section name that is not used twice"));
        }
        if !reader.take('{') {
            return Err(reader.expected("{"));
        }
        let mut modules = Vec::new();
        while !reader.take('}') {
            modules.push(reader.module()?);
        }
        if !reader.take(';') {
            return Err(reader.expected("the semi-colon that ends the section"));
        }
        sections.insert(name, modules);
    }
    Ok(sections)
}

struct Reader<'a> {
    text: &'a str,
    rest: &'a str,
    is_file: bool,
}

enum Token {
    /// A word or a double-quoted string.
    Text(String),
    SingleQuoted(String),
    /// A number, a punctuation character or the end of the input.
    Other,
}

impl Token {
    /// For the places where Java accepts any token.
    fn into_text(self) -> String {
        match self {
            Self::Text(text) | Self::SingleQuoted(text) => text,
            Self::Other => String::new(),
        }
    }
}

impl Reader<'_> {
    fn module(&mut self) -> Result<Module, JaasError> {
        const FLAG: &str = "required, requisite, sufficient or optional";
        let class = self.word("the class of a login module")?;
        let flag = self.word(FLAG)?.to_ascii_lowercase();
        let is_mandatory = MANDATORY_FLAGS.contains(&flag.as_str());
        if !is_mandatory && !OTHER_FLAGS.contains(&flag.as_str()) {
            return Err(self.expected(FLAG));
        }
        let mut options = BTreeMap::new();
        while !self.take(';') {
            let name = if self.is_file || self.is_at_end() {
                self.word("an option, or the semi-colon that ends the module")?
            } else {
                self.token().into_text()
            };
            if !self.take('=') {
                return Err(self.expected("= and a value"));
            }
            options.insert(name, Secret::new(self.word("a value in double quotes")?));
        }
        Ok(Module {
            class,
            is_mandatory,
            options,
        })
    }

    fn expected(&self, expected: &'static str) -> JaasError {
        let read = &self.text[..self.text.len() - self.rest.len()];
        let line_start = read.rfind('\n').map_or(0, |end| end + 1);
        let is_hash_comment = self.text[line_start..].trim_start().starts_with('#');
        JaasError {
            line: read.matches('\n').count() + 1,
            column: read[line_start..].chars().count() + 1,
            expected: if is_hash_comment {
                "// before a comment, not #"
            } else {
                expected
            },
        }
    }

    /// Skips white space and comments. A single slash starts a comment too.
    fn skip(&mut self) {
        loop {
            self.rest = self.rest.trim_start_matches(|character| character <= ' ');
            let end = match self.rest.strip_prefix("/*") {
                Some(comment) => comment.split_once("*/"),
                None if self.rest.starts_with('/') => self.rest.split_once(LINE_ENDS),
                None => return,
            };
            self.rest = end.map_or("", |(_, behind)| behind);
        }
    }

    fn is_at_end(&mut self) -> bool {
        self.skip();
        self.rest.is_empty()
    }

    fn take(&mut self, sign: char) -> bool {
        self.skip();
        self.rest.starts_with(sign) && self.next().is_some()
    }

    fn next(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    fn word(&mut self, expected: &'static str) -> Result<String, JaasError> {
        self.skip();
        let start = self.rest;
        match self.token() {
            Token::Text(text) => Ok(text),
            Token::SingleQuoted(text) if !self.is_file => Ok(text),
            Token::SingleQuoted(_) | Token::Other => {
                self.rest = start;
                Err(self.expected(expected))
            }
        }
    }

    fn token(&mut self) -> Token {
        self.skip();
        let start = self.rest;
        let is_file = self.is_file;
        let is_letter = |character: char| {
            character.is_ascii_alphabetic()
                || "_$".contains(character)
                || character >= '\u{a0}'
                || (is_file && character == '*')
        };
        let is_digit = |character: char| character.is_ascii_digit() || character == '.';
        match self.next() {
            Some('"') => Token::Text(self.quoted('"')),
            Some('\'') => Token::SingleQuoted(self.quoted('\'')),
            Some(first) if is_letter(first) => {
                self.rest = start.trim_start_matches(|character| {
                    is_letter(character) || is_digit(character) || character == '-'
                });
                Token::Text(start[..start.len() - self.rest.len()].to_owned())
            }
            Some(first) if is_digit(first) || first == '-' => {
                self.rest = self.rest.trim_start_matches(is_digit);
                Token::Other
            }
            Some(_) | None => Token::Other,
        }
    }

    /// The end of the line closes a quote too.
    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        loop {
            match self.next() {
                Some('\\') => text.extend(self.escaped()),
                Some(character) if character != quote && !LINE_ENDS.contains(&character) => {
                    text.push(character)
                }
                Some(_) | None => return text,
            }
        }
    }

    /// Reads the escape sequence after a backslash, as Java's `StreamTokenizer` does.
    fn escaped(&mut self) -> Option<char> {
        Some(match self.next()? {
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            first @ '0'..='7' => {
                let mut code = first.to_digit(8)?;
                for _ in 0..if first <= '3' { 2 } else { 1 } {
                    if self
                        .rest
                        .starts_with(|character: char| character.is_digit(8))
                    {
                        code = code * 8 + self.next()?.to_digit(8)?;
                    }
                }
                char::from_u32(code)?
            }
            other => other,
        })
    }
}
