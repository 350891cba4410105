//! Client-supplied regular expressions, in RE2 syntax as in Kafka: validation and matching of names.
//!
//! Pure. Matching takes time linear in the names, whatever the pattern; its size when compiled is
//! bounded. A name matches when the pattern matches all of it, as in Kafka.

mod re2;

use regex_automata::meta;
use regex_automata::util::syntax;
use regex_syntax::hir::{Hir, Look};

/// Largest compiled pattern. A list of several hundred topic names fits, `(a{1000}){1000}` does not.
const COMPILED_BYTES_MAX: usize = 4 << 20;
/// The cache memory for matching. With less, matching is slower but still correct.
const CACHE_BYTES_MAX: usize = 1 << 20;
/// The maximum nesting depth of groups, because the parser is recursive.
const NESTING_MAX: u32 = 100;

/// The pattern is invalid or too large.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("`{text}` is not a valid regular expression: {cause}.")]
pub struct InvalidPattern {
    text: String,
    cause: String,
}

/// A valid pattern.
#[derive(Clone, Debug)]
pub struct Pattern {
    compiled: meta::Regex,
}

impl Pattern {
    /// # Errors
    /// The text is not a valid pattern, or is too large when compiled.
    pub fn compile(text: &str) -> Result<Self, InvalidPattern> {
        compile(text).map_err(|cause| InvalidPattern {
            text: text.to_owned(),
            cause,
        })
    }

    pub fn matches(&self, name: &str) -> bool {
        self.compiled.is_match(name)
    }
}

fn compile(text: &str) -> Result<Pattern, String> {
    let rewritten = re2::rewrite(text)?;
    let syntax = syntax::Config::new().nest_limit(NESTING_MAX);
    let hir = syntax::parse_with(&rewritten, &syntax).map_err(|error| one_line(&error))?;
    // Anchor the parsed pattern, not the text, so that `a)|(b` stays invalid.
    let whole = Hir::concat(vec![Hir::look(Look::Start), hir, Hir::look(Look::End)]);
    let config = meta::Config::new()
        .nfa_size_limit(Some(COMPILED_BYTES_MAX))
        .onepass_size_limit(Some(CACHE_BYTES_MAX))
        .dfa_size_limit(Some(CACHE_BYTES_MAX))
        .hybrid_cache_capacity(CACHE_BYTES_MAX);
    let compiled = meta::Regex::builder()
        .configure(config)
        .build_from_hir(&whole)
        .map_err(|_| "it is too large when compiled")?;
    Ok(Pattern { compiled })
}

/// The last line of the parser's error has the cause; the earlier ones show the pattern.
fn one_line(error: &regex_syntax::Error) -> String {
    let text = error.to_string();
    let line = text.lines().next_back().unwrap_or_default();
    line.trim_start_matches("error: ").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(pattern: &str, topic: &str) -> bool {
        Pattern::compile(pattern).unwrap().matches(topic)
    }

    #[test]
    fn a_pattern_must_match_the_whole_name() {
        assert!(matches("foo.*", "foobar"));
        assert!(!matches("foo", "foobar"));
        assert!(!matches("bar", "foobar"));
        assert!(matches("a|ab", "ab"), "the longer alternative counts");
        assert!(matches("", ""));
    }

    #[test]
    fn an_invalid_pattern_reports_the_cause() {
        for text in ["[", "a)|(b", "*", "(", r"\1", "(?=a)", "a{2,1}"] {
            let error = Pattern::compile(text).unwrap_err().to_string();
            let start = format!("`{text}` is not a valid regular expression: ");
            assert!(error.starts_with(&start), "{error}");
            assert!(!error.contains('\n'), "{error}");
        }
    }

    #[test]
    fn a_pattern_that_explodes_is_refused_or_harmless() {
        for text in [
            "((a{1000}){1000}){1000}",
            "(((((a*)*)*)*)*){999}{999}",
            &"(".repeat(20_000),
        ] {
            assert!(Pattern::compile(text).is_err());
        }
        let nested = Pattern::compile("(a+)+b").unwrap();
        assert!(!nested.matches(&"a".repeat(249)));
    }
}
