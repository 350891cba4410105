//! "Did you mean ...?" for a mistyped command. `millrace` and `millrace config` take either a command or a configuration
//! file, so the parser would take any unknown word for a file. Pure.

use std::ffi::OsString;

use admin::text::join;
use clap::Command;

/// The Jaro similarity above which a word counts as a misspelling of a command.
const SIMILARITY_MIN: f64 = 0.8;

/// The error message if the command line starts with a word that is neither a command nor a file.
pub(super) fn unknown_command(
    grammar: &Command,
    line: &[OsString],
    is_file: impl Fn(&str) -> bool,
) -> Option<String> {
    let words: Vec<&str> = line
        .iter()
        .skip(1)
        .map_while(|word| word.to_str())
        .collect();
    let (parent, prefix, words) = match words.split_first()? {
        (&"config", rest) => (grammar.find_subcommand("config")?, "millrace config", rest),
        _ => (grammar, "millrace", words.as_slice()),
    };
    let word = *words.first()?;
    let looks_like_command =
        word.starts_with(|first: char| first.is_ascii_alphabetic()) && !word.contains(['.', '/']);
    if !looks_like_command
        || word == "help"
        || parent.find_subcommand(word).is_some()
        || is_file(word)
    {
        return None;
    }
    let candidates = candidates(parent, word, words.get(1).copied());
    let advice = if candidates.is_empty() {
        format!("`{prefix} --help` lists the commands.")
    } else {
        let lines = candidates
            .iter()
            .map(|command| format!("`{prefix} {command}`"));
        format!("Did you mean {}?", join(lines, " or "))
    };
    Some(format!(
        "{word:?} is neither a command nor a configuration file. {advice}"
    ))
}

/// The commands and subcommands whose names are closest to `word`. `next` is the word after it.
fn candidates(parent: &Command, word: &str, next: Option<&str>) -> Vec<String> {
    let word = word.to_ascii_lowercase();
    let similarity = |command: &Command| strsim::jaro(command.get_name(), &word);
    let mut scored = Vec::new();
    for command in parent.get_subcommands() {
        let name = command.get_name();
        let line = match next.and_then(|next| command.find_subcommand(next)) {
            Some(action) => format!("{name} {}", action.get_name()),
            None => name.to_owned(),
        };
        scored.push((similarity(command), line));
        // `millrace list topics` names the command after its action.
        let is_named_next = next.is_some_and(|next| strsim::jaro(name, next) > SIMILARITY_MIN);
        for action in command.get_subcommands() {
            let line = format!("{name} {}", action.get_name());
            if is_named_next && action.get_name() == word {
                return vec![line];
            }
            scored.push((similarity(action), line));
        }
    }
    let best = scored
        .iter()
        .map(|(score, _)| *score)
        .fold(SIMILARITY_MIN, f64::max);
    let closest = scored.into_iter().filter(|(score, _)| *score >= best);
    closest.map(|(_, line)| line).collect()
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::arguments::CommandLine;

    fn message(line: &str) -> Option<String> {
        let line: Vec<_> = line.split(' ').map(OsString::from).collect();
        unknown_command(&CommandLine::command(), &line, |word| word == "existing")
    }

    #[test]
    fn the_closest_command_is_suggested() {
        for (line, advice) in [
            (
                "millrace topics list",
                "Did you mean `millrace topic list`?",
            ),
            (
                "millrace list topics",
                "Did you mean `millrace topic list`?",
            ),
            ("millrace status", "Did you mean `millrace cluster status`?"),
            (
                "millrace config sett",
                "Did you mean `millrace config set`?",
            ),
            ("millrace xyzzy", "`millrace --help` lists the commands."),
        ] {
            let message = message(line).unwrap();
            assert!(message.ends_with(advice), "{message}");
        }
    }

    #[test]
    fn commands_files_and_options_are_left_to_the_parser() {
        for rest in [
            "topic lst",
            "help",
            "existing",
            "a.properties",
            "--shards 2",
            "config",
            "config get",
        ] {
            assert_eq!(message(&format!("millrace {rest}")), None, "{rest}");
        }
    }
}
