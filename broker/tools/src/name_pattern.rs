//! Regular expressions for the names of topics and groups, with Java's look-around and back references. Shell.

use anyhow::{Context as _, Result};
use fancy_regex::Regex;
use host::escape::escaped;

/// The alternatives are compiled separately, because joining them would renumber their back references.
#[derive(Debug)]
pub(crate) struct NamePattern(Vec<Regex>);

impl NamePattern {
    /// Compiles a pattern that matches the whole names that any of the texts matches.
    pub(crate) fn any_of(texts: &[impl AsRef<str>]) -> Result<Self> {
        let mut alternatives = Vec::new();
        for text in texts.iter().map(AsRef::as_ref) {
            // `a)|(b` would be valid once it is enclosed
            Regex::new(text).with_context(|| format!("{text:?} is not a regular expression"))?;
            alternatives.push(Regex::new(&format!("^(?s:{text})$"))?);
        }
        Ok(Self(alternatives))
    }

    /// As in Kafka's scripts, a comma means "or", and spaces and enclosing quotes are ignored.
    pub(crate) fn of_script(text: &str) -> Result<Self> {
        let alternatives = text.replace(',', "|").replace(' ', "");
        Self::any_of(&[alternatives.trim_matches(['"', '\''])])
    }

    /// A name for which matching exceeds the limit on backtracking is reported, and does not match.
    pub(crate) fn is_match(&self, name: &str) -> bool {
        self.0.iter().any(|alternative| {
            alternative.is_match(name).unwrap_or_else(|error| {
                errln!("Skipping {}: {error}", escaped(name));
                false
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_alternative_has_its_own_back_references() {
        let pattern = NamePattern::any_of(&[r"(a)\1", r"(b)(?!\1).*"]).unwrap();
        assert_eq!(
            ["aa", "b\n", "bb"].map(|name| pattern.is_match(name)),
            [true, true, false]
        );
    }

    #[test]
    fn a_pattern_matches_whole_names() {
        let matching = |text| {
            let pattern = NamePattern::of_script(text).unwrap();
            let names = ["a", "ab", "b", "__a"].into_iter();
            Vec::from_iter(names.filter(|name| pattern.is_match(name)))
        };
        assert_eq!(matching("'a, b'"), ["a", "b"]);
        assert_eq!(matching("^(?!__).*"), ["a", "ab", "b"]);
        assert!(NamePattern::of_script("a)|(b").is_err());
    }
}
