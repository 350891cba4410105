//! Long options with one dash, such as `-list`, which Kafka's option parser accepts. Pure.

use std::ffi::OsString;

use clap::Command;

struct LongOption {
    name: String,
    requires_value: bool,
}

/// Adds the second dash. The value of an option stays as it is.
pub(super) fn with_two_dashes(mut grammar: Command, line: &[OsString]) -> Vec<OsString> {
    grammar.build();
    let options = long_options(&grammar);
    let mut is_value = false;
    let mut rewritten = Vec::new();
    for argument in line {
        let text = argument.to_str().unwrap_or_default();
        let bare = text.trim_start_matches('-');
        let name = bare.split_once('=').map_or(bare, |(name, _)| name);
        let exact = options.iter().find(|option| option.name == name);
        let option = exact
            .or_else(|| options.iter().find(|option| option.name.starts_with(name)))
            .filter(|_| !is_value && text.starts_with('-') && name.len() > 1);
        is_value = option.is_some_and(|option| option.requires_value && name == bare);
        rewritten.push(match option {
            Some(_) => format!("--{bare}").into(),
            None => argument.clone(),
        });
    }
    rewritten
}

fn long_options(grammar: &Command) -> Vec<LongOption> {
    let mut options = Vec::from_iter(grammar.get_subcommands().flat_map(long_options));
    for argument in grammar.get_arguments() {
        let values = argument.get_num_args();
        let requires_value = values.is_some_and(|range| range.min_values() > 0);
        let aliases = argument.get_all_aliases().unwrap_or_default();
        let names = argument.get_long().into_iter().chain(aliases);
        options.extend(names.map(|name| LongOption {
            name: name.to_owned(),
            requires_value,
        }));
    }
    options
}

#[cfg(test)]
mod tests {
    use clap::{Arg, ArgAction};

    use super::*;

    #[test]
    fn only_the_names_of_options_get_a_dash() {
        let grammar = Command::new("script")
            .arg(Arg::new("list").long("list").action(ArgAction::SetTrue))
            .arg(Arg::new("topic").short('t').long("topic"));
        let rewritten = |line: &str| {
            let line: Vec<_> = line.split(' ').map(OsString::from).collect();
            let arguments = with_two_dashes(grammar.clone(), &line);
            arguments.join(" ".as_ref())
        };
        assert_eq!(rewritten("-list -top=a -help"), "--list --top=a --help");
        assert_eq!(
            rewritten("-topic -list -t list -1"),
            "--topic -list -t list -1"
        );
    }
}
