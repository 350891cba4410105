//! `ssl.principal.mapping.rules`: maps the distinguished name of a certificate to a principal name.
//! Pure.

use regex::Regex;

use crate::java_regex::{self, Case};

/// The rules in their order.
#[derive(Clone, Debug)]
pub(crate) struct PrincipalRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    /// The name as it is.
    Default,
    Replace {
        pattern: Regex,
        replacement: String,
        case: Case,
    },
}

impl PrincipalRules {
    /// Parses a comma-separated list of `DEFAULT` and `RULE:pattern/replacement/`, optionally
    /// followed by `L` or `U`. A slash or backslash in a pattern is escaped with a backslash.
    ///
    /// # Errors
    /// Fails if a rule is malformed.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let (rule, behind) = match rest.strip_prefix("DEFAULT") {
                Some(behind) => (Rule::Default, behind),
                None => parse_rule(rest)?,
            };
            rules.push(rule);
            let behind = behind.trim_start();
            rest = match behind.strip_prefix(',') {
                Some(next) => next.trim_start(),
                None if behind.is_empty() => behind,
                None => return Err(format!("{behind:?} is not a rule")),
            };
        }
        if rules.is_empty() {
            rules.push(Rule::Default);
        }
        Ok(Self(rules))
    }

    /// Applies the first matching rule. Returns `None` if no rule matches.
    pub(crate) fn apply(&self, name: &str) -> Option<String> {
        self.0.iter().find_map(|rule| match rule {
            Rule::Default => Some(name.to_owned()),
            Rule::Replace {
                pattern,
                replacement,
                case,
            } => {
                // as in Kafka, a reference to a group that does not exist stays text
                let expansion = java_regex::expand(replacement, &pattern.captures(name)?);
                Some(case.apply(expansion.text))
            }
        })
    }
}

/// Parses one `RULE:` and returns it with the remaining text.
fn parse_rule(text: &str) -> Result<(Rule, &str), String> {
    let wrong = || format!("{text:?} is neither DEFAULT nor RULE:pattern/replacement/ with L or U");
    let rest = text.strip_prefix("RULE:").ok_or_else(wrong)?;
    let (pattern, rest) = split_at_slash(rest).ok_or_else(wrong)?;
    let (replacement, rest) = split_at_slash(rest).ok_or_else(wrong)?;
    let (case, rest) = Case::parse(rest);
    let pattern = java_regex::matching_whole(pattern)?;
    let rule = Rule::Replace {
        pattern,
        replacement: replacement.to_owned(),
        case,
    };
    Ok((rule, rest))
}

/// Splits the text at the next unescaped slash.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let end = text.bytes().position(|byte| {
        let is_end = byte == b'/' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    })?;
    Some((&text[..end], &text[end + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALICE: &str = "CN=alice,OU=dev,O=Example Ltd,L=Berlin,C=DE";

    fn applied(rules: &str, name: &str) -> Option<String> {
        PrincipalRules::parse(rules).unwrap().apply(name)
    }

    #[test]
    fn names_are_mapped_as_in_kafka() {
        for (rules, result) in [
            (r"RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L", Some("alice@dev")),
            (r"RULE:CN=(\w+).*/$1/U,DEFAULT", Some("ALICE")),
            ("RULE:CN=alice/z/", None),
            (r"RULE:^CN=([^,]*).*$/u-$2/", Some("u-$2")),
            (r"RULE:CN=bob.*/b/ , RULE:.*O=(\w*) .*/$1/", Some("Example")),
            ("DEFAULT", Some(ALICE)),
            ("", Some(ALICE)),
        ] {
            assert_eq!(applied(rules, ALICE).as_deref(), result, "{rules}");
        }
        let host = applied(r"RULE:CN=a\/(.*)/\$1\/$1/", "CN=a/b");
        assert_eq!(host.as_deref(), Some("$1/b"));
        assert_eq!(applied(r"RULE:CN=(\w+)/$1/", "CN=zoë"), None);
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for rules in [
            "RULE:a/b",
            "RULE:a/b/l",
            "default",
            "RULE:(?=a)b/c/",
            "DEFAULT;DEFAULT",
        ] {
            PrincipalRules::parse(rules).unwrap_err();
        }
    }
}
