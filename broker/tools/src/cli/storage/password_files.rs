//! Reads a directory with one file for each user, such as a mounted Kubernetes Secret. Shell.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, ensure};
use config::properties::decode;

use crate::password_text::only_line;

/// Returns the passwords by user name. A file's name is the user's, and its only line is the password. Of several lines,
/// only the trailing line feeds are dropped. Hidden entries are skipped: Kubernetes keeps the versions of a Secret in them.
pub(super) fn read(directory: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    let name = directory.display();
    let mut passwords = BTreeMap::new();
    for entry in fs::read_dir(directory).with_context(|| name.to_string())? {
        let entry = entry.with_context(|| name.to_string())?;
        let user = entry.file_name().to_string_lossy().into_owned();
        if user.starts_with('.') {
            continue;
        }
        let text = decode(&fs::read(entry.path()).with_context(|| format!("{name}/{user}"))?);
        let password = only_line(&text).unwrap_or_else(|| text.trim_end_matches('\n'));
        ensure!(!password.contains('\0'), "{name}/{user} is not text");
        ensure!(!password.is_empty(), "{name}/{user} has no password");
        passwords.insert(user, password.to_owned());
    }
    ensure!(!passwords.is_empty(), "{name} has no password files");
    Ok(passwords)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_taken_as_it_is_and_must_not_be_empty() {
        let folder = tempfile::tempdir().unwrap();
        let error = || read(folder.path()).unwrap_err().to_string();
        fs::create_dir(folder.path().join("..data")).unwrap();
        assert!(error().ends_with("has no password files"));
        fs::write(folder.path().join("alice"), " a,b=\"c\"]\\\n").unwrap();
        let expected = [("alice".to_owned(), " a,b=\"c\"]\\".to_owned())];
        assert_eq!(read(folder.path()).unwrap(), expected.into());
        fs::write(folder.path().join("bob"), "\n").unwrap();
        assert!(error().ends_with("bob has no password"));
    }

    #[test]
    fn the_way_of_saving_a_line_does_not_change_the_password() {
        let folder = tempfile::tempdir().unwrap();
        let saved: [(&[u8], &str); 4] = [
            (b"a b \r\n\r\n", "a b "),
            (b"\xEF\xBB\xBFa b \r", "a b "),
            (b"\xFF\xFEa\0 \0b\0 \0\r\0\n\0", "a b "),
            (b"two\nlines\n", "two\nlines"),
        ];
        for (bytes, password) in saved {
            fs::write(folder.path().join("alice"), bytes).unwrap();
            assert_eq!(read(folder.path()).unwrap()["alice"], password);
        }
    }
}
