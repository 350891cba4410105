//! Regular expressions for topic names, with Java's look-around and back references. Shell.

use anyhow::Result;
use fancy_regex::Regex;

#[derive(Debug)]
pub(crate) struct TopicPattern(Regex);

impl TopicPattern {
    /// Compiles a pattern that matches whole names. As in Kafka's scripts, a comma means "or", and spaces and
    /// enclosing quotes are ignored.
    pub(crate) fn new(text: &str) -> Result<Self> {
        let alternatives = text.replace(',', "|").replace(' ', "");
        let bare = alternatives.trim_matches(['"', '\'']);
        Regex::new(bare)?; // `a)|(b` would be valid once it is enclosed
        Ok(Self(Regex::new(&format!("^(?:{bare})$"))?))
    }

    /// A name for which matching exceeds the limit on backtracking is reported, and does not match.
    pub(crate) fn is_match(&self, name: &str) -> bool {
        self.0.is_match(name).unwrap_or_else(|error| {
            errln!("Skipping topic {name}: {error}");
            false
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names() {
        let matching = |text| {
            let pattern = TopicPattern::new(text).unwrap();
            let names = ["a", "ab", "b", "__a"].into_iter();
            Vec::from_iter(names.filter(|name| pattern.is_match(name)))
        };
        assert_eq!(matching("'a, b'"), ["a", "b"]);
        assert_eq!(matching("^(?!__).*"), ["a", "ab", "b"]);
        assert!(TopicPattern::new("a)|(b").is_err());
    }
}
