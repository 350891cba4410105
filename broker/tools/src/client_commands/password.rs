//! Reads a password without showing it on the screen or in the list of processes. Shell.

use std::fs::File;
use std::io::{self, IsTerminal as _, Read};
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use config::properties::decode;
use host::escape::escaped;

use crate::output::warn;
use crate::password_text;

const INPUT_BYTES_MAX: usize = 8192;

#[derive(Args, Debug)]
pub(crate) struct PasswordSource {
    /// Read the password from this file [default: ask on a terminal, otherwise read standard input]
    #[arg(long, value_name = "FILE")]
    pub(super) password_file: Option<PathBuf>,
}

impl PasswordSource {
    /// On a terminal it asks twice, because a typing error would not be noticed.
    pub(super) fn read(&self, user: &str) -> Result<String> {
        let password = if let Some(path) = &self.password_file {
            let read = || only_line(File::open(path)?);
            read().with_context(|| path.display().to_string())?
        } else if io::stdin().is_terminal() {
            let password = rpassword::prompt_password(format!("Password of {}: ", escaped(user)))?;
            ensure!(
                rpassword::prompt_password("Repeat it: ")? == password,
                "the passwords differ"
            );
            password
        } else {
            only_line(io::stdin())?
        };
        ensure!(
            !password.is_empty(),
            "the password is empty; give it on standard input or with --password-file"
        );
        if password.trim() != password {
            warn("the password begins or ends with a space, which is part of it");
        }
        Ok(password)
    }
}

fn only_line(input: impl Read) -> Result<String> {
    let mut bytes = Vec::new();
    input
        .take(INPUT_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)?;
    ensure!(
        bytes.len() <= INPUT_BYTES_MAX,
        "the password is longer than {INPUT_BYTES_MAX} bytes"
    );
    let text = decode(&bytes);
    let password = password_text::only_line(&text).filter(|line| !line.contains('\0'));
    let password = password.context("the password must be one line of text")?;
    Ok(password.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_one_line_however_it_was_saved() {
        let saved: [&[u8]; 4] = [
            b"a b ",
            b"a b \r\n \r\n",
            b"\xEF\xBB\xBFa b \n",
            b"\xFF\xFEa\0 \0b\0 \0\n\0",
        ];
        for bytes in saved {
            assert_eq!(only_line(bytes).unwrap(), "a b ");
        }
        assert!(only_line(&b"a\nb"[..]).is_err());
        assert!(only_line(io::repeat(b'a')).is_err());
    }
}
