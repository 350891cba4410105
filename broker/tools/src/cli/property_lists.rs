//! `--command-property a=b c=d`. The parser can give an option either one value or all that follow, and the second would
//! swallow the topic in `--command-property a=b orders`. Pure.

use std::ffi::OsString;

const OPTION: &str = "--command-property";

/// Repeats the option before each further client property that follows its value.
pub(super) fn expand(line: Vec<OsString>) -> Vec<OsString> {
    let mut words = line.into_iter().peekable();
    let mut expanded = Vec::new();
    while let Some(word) = words.next() {
        expanded.push(word.clone());
        if word == "--" {
            expanded.extend(words.by_ref());
        } else if word == OPTION {
            expanded.extend(words.next());
            while let Some(property) = words.next_if(|next| next.to_str().is_some_and(is_property))
            {
                expanded.extend([word.clone(), property]);
            }
        }
    }
    expanded
}

/// A warning if `config set` takes a word as a client property that may have been meant as a config.
pub(super) fn ambiguity(line: &[OsString]) -> Option<String> {
    let is_config_set = line.windows(2).any(|words| words == ["config", "set"]);
    let list = line
        .windows(3)
        .find(|words| words[0] == OPTION && words[2].to_str().is_some_and(is_property));
    let (name, _) = list.filter(|_| is_config_set)?[2]
        .to_str()?
        .split_once('=')?;
    Some(format!(
        "{name:?} follows --command-property, so it is a client property: put the configs to set before that option"
    ))
}

/// A client property has a name such as `acks` or `ssl.protocol`, unlike a quota or the principal `User:CN=alice`.
fn is_property(word: &str) -> bool {
    let Some((name, _)) = word.split_once('=') else {
        return false;
    };
    let is_dotted = name.contains('.') && !name.starts_with('-');
    is_dotted || name.bytes().all(|byte| byte.is_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn the_option_takes_the_properties_that_follow_it() {
        assert_eq!(
            expand(words("--command-property a=b acks=1 c.d=e=f orders g=h")),
            words(
                "--command-property a=b --command-property acks=1 --command-property c.d=e=f orders g=h"
            )
        );
    }

    #[test]
    fn a_config_after_the_option_is_named() {
        let warning = ambiguity(&words(
            "config set topic t --command-property a=b retention.ms=1",
        ));
        assert!(warning.unwrap().starts_with("\"retention.ms\" follows"));
        assert_eq!(
            ambiguity(&words(
                "config set topic t retention.ms=1 --command-property a=b"
            )),
            None
        );
        assert_eq!(
            ambiguity(&words("produce t --command-property a=b acks=1")),
            None
        );
    }

    #[test]
    fn other_words_stay_arguments() {
        for line in [
            "--command-property a=b User:CN=alice",
            "--command-property a=b producer_byte_rate=1",
            "--command-property a=b --command-config=a.file",
            "--command-property=a=b retention.ms=1",
            "-- --command-property a=b c=d",
            "--command-property",
        ] {
            assert_eq!(expand(words(line)), words(line));
        }
    }
}
