//! JAAS configurations: `module flag key="value" ...;` in a setting, and sections of those in a file. Pure.
//!
//! An error never quotes the text: behind a forgotten quote any word may be a password.

use std::collections::BTreeMap;

use crate::Secret;

const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];

/// A login module with its options.
#[derive(Clone, Debug)]
pub struct Module {
    pub class: String,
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

    /// The options whose names begin so, without that beginning.
    pub fn options_after<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let options = self.options.iter();
        options.filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.expose())))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("at character {at}: expected {expected}")]
pub struct JaasError {
    at: usize,
    expected: &'static str,
}

/// The one module of a setting.
///
/// # Errors
/// Where the text goes wrong.
pub fn setting(text: &str) -> Result<Module, JaasError> {
    let mut reader = Reader { text, rest: text };
    let module = reader.module()?;
    match reader.is_at_end() {
        true => Ok(module),
        false => Err(reader.expected("the end: a setting has one module")),
    }
}

/// The modules of each section of a file.
///
/// # Errors
/// Where the text goes wrong.
pub fn file(text: &str) -> Result<BTreeMap<String, Vec<Module>>, JaasError> {
    let mut reader = Reader { text, rest: text };
    let mut sections = BTreeMap::new();
    while !reader.is_at_end() {
        let name = reader.word("the name of a section")?;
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
        reader.take(';');
        sections.insert(name, modules);
    }
    Ok(sections)
}

struct Reader<'a> {
    text: &'a str,
    rest: &'a str,
}

impl Reader<'_> {
    fn module(&mut self) -> Result<Module, JaasError> {
        const FLAG: &str = "required, requisite, sufficient or optional";
        let class = self.word("the class of a login module")?;
        if !FLAGS.contains(&self.word(FLAG)?.to_ascii_lowercase().as_str()) {
            return Err(self.expected(FLAG));
        }
        let mut options = BTreeMap::new();
        while !self.take(';') {
            let name = self.word("an option, or the semi-colon that ends the module")?;
            if !self.take('=') {
                return Err(self.expected("= and a value"));
            }
            options.insert(name, Secret::new(self.word("a value in quotes")?));
        }
        Ok(Module { class, options })
    }

    fn expected(&self, expected: &'static str) -> JaasError {
        let at = self.text.chars().count() - self.rest.chars().count() + 1;
        JaasError { at, expected }
    }

    /// Passes over white space and comments.
    fn skip(&mut self) {
        loop {
            self.rest = self
                .rest
                .trim_start_matches(|c| c <= ' ' || c == '\u{feff}');
            let end = match self.rest.get(..2) {
                Some("/*") => self.rest[2..].split_once("*/"),
                Some("//") => self.rest.split_once(['\n', '\r']),
                _ => return,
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
        for quote in ['"', '\''] {
            if self.take(quote) {
                return self
                    .quoted(quote)
                    .ok_or_else(|| self.expected("a closing quote"));
            }
        }
        let is_part = |c: char| c.is_ascii_alphanumeric() || ".-_$".contains(c) || c >= '\u{a0}';
        let end = self.rest.find(|c| !is_part(c)).unwrap_or(self.rest.len());
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        match word {
            "" => Err(self.expected(expected)),
            word => Ok(word.to_owned()),
        }
    }

    fn quoted(&mut self, quote: char) -> Option<String> {
        let mut text = String::new();
        loop {
            match self.next()? {
                '\n' | '\r' => return None,
                '\\' => text.push(self.escaped()?),
                c if c == quote => return Some(text),
                c => text.push(c),
            }
        }
    }

    /// What stands behind a backslash, as Java's `StreamTokenizer` reads it.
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
                    if self.rest.starts_with(|c: char| c.is_digit(8)) {
                        code = code * 8 + self.next()?.to_digit(8)?;
                    }
                }
                char::from_u32(code)?
            }
            other => other,
        })
    }
}
