//! `millrace generate`: writes the files that a package ships with the binary. Shell.

use std::fs;
use std::io;
use std::path::PathBuf;

use crate::kafka_scripts::SCRIPTS;
use anyhow::Context as _;
use clap::{CommandFactory as _, Subcommand};
use clap_complete::Shell;

use crate::cli::arguments::CommandLine;

/// Kafka scripts that map to a `millrace` subcommand.
pub(super) const OWN_SCRIPTS: [(&str, &str); 2] = [
    ("kafka-server-start", "start"),
    ("kafka-storage", "storage"),
];

#[derive(Debug, Subcommand)]
pub(crate) enum GenerateCommand {
    /// Print the completions for a shell
    Completions { shell: Shell },
    /// Write the manual pages into a directory
    Man { directory: PathBuf },
    /// Create kafka-topics.sh and the other Kafka scripts in a directory, as symbolic links
    Scripts {
        directory: PathBuf,
        /// Target of the links [default: this binary]
        #[arg(long, value_name = "PATH")]
        binary: Option<PathBuf>,
    },
}

pub(super) fn run(command: GenerateCommand) -> anyhow::Result<u8> {
    let mut grammar = CommandLine::command();
    match command {
        GenerateCommand::Completions { shell } => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut grammar, "millrace", &mut text);
            io::Write::write_all(&mut io::stdout(), &text)?;
        }
        GenerateCommand::Man { directory } => {
            fs::create_dir_all(&directory)?;
            clap_mangen::generate_to(grammar, directory)?;
        }
        GenerateCommand::Scripts { directory, binary } => {
            fs::create_dir_all(&directory)?;
            let binary = binary.map_or_else(std::env::current_exe, Ok)?;
            for name in SCRIPTS
                .iter()
                .map(|script| script.0)
                .chain(OWN_SCRIPTS.map(|script| script.0))
            {
                let link = directory.join(format!("{name}.sh"));
                if !fs::read_link(&link).is_ok_and(|target| target == binary) {
                    std::os::unix::fs::symlink(&binary, &link)
                        .with_context(|| link.display().to_string())?;
                }
            }
        }
    }
    Ok(0)
}
