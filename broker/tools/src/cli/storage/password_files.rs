//! Reads a directory with one file for each user, such as a mounted Kubernetes Secret. Shell.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, ensure};

/// Returns the passwords by user name. A file's name is the user's, and its text, without trailing line feeds, is the
/// password. Hidden entries are skipped: Kubernetes keeps the versions of a Secret in them.
pub(super) fn read(directory: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    let name = directory.display();
    let mut passwords = BTreeMap::new();
    for entry in fs::read_dir(directory).with_context(|| name.to_string())? {
        let entry = entry.with_context(|| name.to_string())?;
        let user = entry.file_name().to_string_lossy().into_owned();
        if user.starts_with('.') {
            continue;
        }
        let text = fs::read_to_string(entry.path()).with_context(|| format!("{name}/{user}"))?;
        let password = text.trim_end_matches('\n');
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
}
