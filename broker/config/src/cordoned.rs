//! The entries of `cordoned.log.dirs`: the log directories that get no new partitions. Pure.

use std::path::Path;

use crate::setting::list_elements;

pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";
const ALL: &str = "*";

/// Whether the list names the directory with this absolute path.
pub(crate) fn contains(list: &str, directory: &Path) -> bool {
    list_elements(list).any(|entry| {
        entry == ALL || std::path::absolute(entry).is_ok_and(|absolute| absolute == directory)
    })
}

/// The first entry that names none of these directories.
pub fn unknown_entry<'a>(list: &'a str, directories: &[&Path]) -> Option<&'a str> {
    list_elements(list).find(|entry| !directories.iter().any(|path| contains(entry, path)))
}

/// Whether `list` has only entries of `current`.
pub fn is_subset(list: &str, current: &str) -> bool {
    list_elements(list).all(|entry| list_elements(current).any(|known| known == entry))
}
