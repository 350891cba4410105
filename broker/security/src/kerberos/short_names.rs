//! `sasl.kerberos.principal.to.local.rules`: how a Kerberos principal becomes a user's name. Pure.

use regex::Regex;

use crate::java_regex::{self, Case};

/// `name[/host]@REALM`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct KerberosName<'a> {
    name: &'a str,
    host: Option<&'a str>,
    realm: &'a str,
}

impl<'a> KerberosName<'a> {
    /// `None` for more than two components, and for quoted characters: `a\/b` must not pass for a name and a host.
    fn parse(principal: &'a str) -> Option<Self> {
        let (components, realm) = principal.split_once('@')?;
        let (name, host) = match components.split_once('/') {
            Some((name, host)) => (name, Some(host)),
            None => (components, None),
        };
        let parts = [name, host.unwrap_or_default(), realm];
        let is_plain = parts.iter().all(|part| !part.contains(['/', '@', '\\']));
        is_plain.then_some(Self { name, host, realm })
    }

    /// `$0`, `$1` and `$2` of a format.
    fn parameters(self) -> Vec<&'a str> {
        [self.realm, self.name]
            .into_iter()
            .chain(self.host)
            .collect()
    }
}

/// The rules in their order.
#[derive(Debug)]
pub(super) struct ShortNames {
    rules: Vec<Rule>,
    pub(super) default_realm: Option<String>,
}

#[derive(Debug)]
enum Rule {
    /// The first component of a principal of the default realm.
    Default,
    Mapping(Mapping),
}

/// `RULE:[components:format](filter)s/pattern/replacement/g/L`; everything behind the bracket is optional.
#[derive(Debug)]
struct Mapping {
    components: usize,
    format: String,
    filter: Option<Regex>,
    substitution: Option<Substitution>,
    case: Case,
}

#[derive(Debug)]
struct Substitution {
    pattern: Regex,
    replacement: String,
    is_global: bool,
}

impl ShortNames {
    /// # Errors
    /// Names the invalid rule.
    pub(super) fn parse<'a>(
        rules: impl Iterator<Item = &'a str>,
        default_realm: Option<String>,
    ) -> Result<Self, String> {
        let parse = |rule| match rule {
            "DEFAULT" => Ok(Rule::Default),
            _ => Mapping::parse(rule).map(Rule::Mapping),
        };
        Ok(Self {
            rules: rules.map(parse).collect::<Result<_, _>>()?,
            default_realm,
        })
    }

    /// The result of the first rule that applies.
    ///
    /// # Errors
    /// No rule applies, or the first that does gives no simple name; later rules are not tried then.
    pub(super) fn apply(&self, principal: &str) -> Result<String, &'static str> {
        let principal = KerberosName::parse(principal).ok_or("it is not name[/host]@REALM")?;
        for rule in &self.rules {
            let short_name = match rule {
                Rule::Default => {
                    let is_local = self.default_realm.as_deref() == Some(principal.realm);
                    is_local.then(|| principal.name.to_owned())
                }
                Rule::Mapping(mapping) => mapping.apply(&principal.parameters())?,
            };
            if let Some(short_name) = short_name {
                return Ok(short_name);
            }
        }
        Err("no rule applies")
    }
}

impl Mapping {
    fn parse(rule: &str) -> Result<Self, String> {
        let invalid =
            || format!("{rule:?} is neither DEFAULT nor RULE:[n:format](match)s/from/to/g/L");
        let rest = rule.strip_prefix("RULE:[").ok_or_else(invalid)?;
        let (components, rest) = rest.split_once(':').ok_or_else(invalid)?;
        let (format, mut rest) = rest.split_once(']').ok_or_else(invalid)?;
        let (mut filter, mut substitution) = (None, None);
        if let Some(opened) = rest.strip_prefix('(') {
            let (pattern, behind) = opened.split_once(')').ok_or_else(invalid)?;
            filter = Some(java_regex::matching_whole(pattern)?);
            rest = behind;
        }
        if let Some(opened) = rest.strip_prefix("s/") {
            let (pattern, behind) = opened.split_once('/').ok_or_else(invalid)?;
            let (replacement, behind) = behind.split_once('/').ok_or_else(invalid)?;
            substitution = Some(Substitution {
                pattern: java_regex::matching_anywhere(pattern)?,
                replacement: replacement.to_owned(),
                is_global: behind.starts_with('g'),
            });
            rest = behind.strip_prefix('g').unwrap_or(behind);
        }
        let (case, rest) = Case::parse(rest.strip_prefix('/').unwrap_or(rest));
        if !rest.is_empty() || components.starts_with('+') {
            return Err(invalid());
        }
        Ok(Self {
            components: components.parse().map_err(|_| invalid())?,
            format: format.to_owned(),
            filter,
            substitution,
            case,
        })
    }

    /// `None` when the rule does not apply.
    fn apply(&self, parameters: &[&str]) -> Result<Option<String>, &'static str> {
        if parameters.len() - 1 != self.components {
            return Ok(None);
        }
        let mut name = formatted(&self.format, parameters)
            .ok_or("a rule's format refers to a component that does not exist")?;
        if self
            .filter
            .as_ref()
            .is_some_and(|filter| !filter.is_match(&name))
        {
            return Ok(None);
        }
        if let Some(substitution) = &self.substitution {
            let Substitution {
                pattern,
                replacement,
                is_global,
            } = substitution;
            name = java_regex::replace(&name, pattern, replacement, *is_global)
                .ok_or("a rule's replacement refers to a group that does not exist")?;
        }
        if name.contains(['/', '@']) {
            return Err("the result of the first rule that applies contains / or @");
        }
        Ok(Some(self.case.apply(name)))
    }
}

fn formatted(format: &str, parameters: &[&str]) -> Option<String> {
    let mut pieces = format.split('$');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let digits = piece.bytes().take_while(u8::is_ascii_digit).count();
        let (number, literal) = piece.split_at(digits);
        text.push_str(parameters.get(number.parse::<usize>().ok()?)?);
        text.push_str(literal);
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(rules: &str) -> Result<ShortNames, String> {
        ShortNames::parse(rules.split(','), Some("CORP".to_owned()))
    }

    #[test]
    fn principals_get_the_short_names_that_kafka_gives_them() {
        for (rules, principal, short_name) in [
            ("DEFAULT", "alice@CORP", Some("alice")),
            ("DEFAULT", "kafka/host.corp@CORP", Some("kafka")),
            ("DEFAULT", "alice@OTHER", None),
            ("DEFAULT", "alice@corp", None),
            ("DEFAULT", "a/b/c@CORP", None),
            ("DEFAULT", r"alice\@other@CORP", None),
            ("RULE:[1:$1@$0](.*@AD)s/@.*///L", "Alice@AD", Some("alice")),
            ("RULE:[1:$1@$0](.*@AD)s/@.*//U", "Alice@AD", Some("ALICE")),
            ("RULE:[1:$1@$0](.*@AD)s/@.*//", "alice@AD.EVIL", None),
            ("RULE:[1:$1](a|b)", "ab@AD", None),
            (
                "RULE:[2:$1-$2]/L,RULE:[1:$1]U",
                "App/Host@AD",
                Some("app-host"),
            ),
            ("RULE:[2:$1-$2]/L,RULE:[1:$1]U", "App@AD", Some("APP")),
            ("RULE:[1:$1](bob),DEFAULT", "alice@CORP", Some("alice")),
            ("RULE:[1:$1]s/a/x/", "banana@AD", Some("bxnana")),
            ("RULE:[1:$1]s/a/x/g", "banana@AD", Some("bxnxnx")),
            ("RULE:[1:$1]s/a/x/gU", "banana@AD", Some("BXNXNX")),
            ("RULE:[1:$1]s/.*/x/g", "bob@AD", Some("xx")),
            ("RULE:[1:$1]s//-/g", "zoë@AD", Some("-z-o-ë-")),
            (
                r"RULE:[1:$1]s/(\w+)\.(\w+)/$2\$$10/",
                "a.b@AD",
                Some("b$a0"),
            ),
            ("RULE:[1:$1]s/(?<first>.).*/${first}/", "bob@AD", Some("b")),
            (r"RULE:[1:$1](\p{Alnum}+)", "zoe7@AD", Some("zoe7")),
            (r"RULE:[1:$1](\p{Lower}+)", "zoë@AD", None),
            // an error in a rule that applies is final
            ("RULE:[1:$1@$0],DEFAULT", "alice@CORP", None),
            ("RULE:[1:$2],DEFAULT", "alice@CORP", None),
            ("RULE:[1:$],DEFAULT", "alice@CORP", None),
            ("RULE:[1:$1]s/a/$1/,DEFAULT", "alice@CORP", None),
            ("RULE:[1:$1]s/a/$1/,DEFAULT", "bob@CORP", Some("bob")),
        ] {
            let applied = parse(rules).unwrap().apply(principal).ok();
            assert_eq!(applied.as_deref(), short_name, "{rules} on {principal}");
        }
    }

    #[test]
    fn a_quoted_slash_does_not_make_a_host() {
        parse("RULE:[2:$2]")
            .unwrap()
            .apply(r"a\/kafka@CORP")
            .unwrap_err();
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for rule in [
            "default",
            "DEFAULT/L",
            "RULE:[:$1]",
            "RULE:[+1:$1]",
            "RULE:[1:$1",
            "RULE:[1:$1]((a))",
            "RULE:[1:$1](*)",
            "RULE:[1:$1]s/a/b",
            "RULE:[1:$1]s/a/b/l",
            "RULE:[1:$1]/LU",
            "RULE:[1:$1]g",
        ] {
            parse(rule).unwrap_err();
        }
    }
}
