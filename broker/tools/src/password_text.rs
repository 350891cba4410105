//! Finds the password in the text of a file, for every command that reads one. The chart's `configure.sh` has the same rule.
//! Pure.

/// Spaces belong to the password; line ends and blank lines do not. `None` if the text has several lines.
pub(crate) fn only_line(text: &str) -> Option<&str> {
    let mut lines = text
        .split(['\r', '\n'])
        .filter(|line| !line.trim().is_empty());
    let password = lines.next().unwrap_or_default();
    lines.next().is_none().then_some(password)
}
