//! Parses the seeds of a run, from the command line or an environment variable.

use std::ops::Range;

/// `FIRST..END`, or one seed.
///
/// # Panics
/// The text is something else.
pub(crate) fn range_of(text: &str) -> Range<u64> {
    let parse = |seed: &str| {
        seed.parse()
            .unwrap_or_else(|_| panic!("FIRST..END: {text}"))
    };
    match text.split_once("..") {
        Some((first, end)) => parse(first)..parse(end),
        None => parse(text)..parse(text) + 1,
    }
}
