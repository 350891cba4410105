//! Memory limits for responses and for the rows that are built from them. Pure.

use anyhow::{Result, ensure};
use serde_json::Value;

const MIB: usize = 1 << 20;
/// Text that a row may repeat: a topic, a group, a member and its host, with names of ordinary length.
const ROW_TEXT_BYTES: usize = 1024;
/// Text that all rows together may repeat beyond that.
const EXTRA_TEXT_BYTES: usize = 8 * MIB;
/// What the allocator adds to a string or an array.
const ALLOCATION_BYTES: usize = 16;

/// The most that one step may take: the responses to one round of requests, their decoded form, or one table.
#[derive(Debug, Clone, Copy)]
pub struct MemoryLimit {
    pub bytes: usize,
}

impl MemoryLimit {
    /// For a command, which has a process of its own.
    pub(crate) const COMMAND: Self = Self { bytes: 1024 * MIB };
    /// For the console, whose concurrent calls use the broker's memory.
    pub const CONSOLE: Self = Self { bytes: 32 * MIB };

    /// Fails with an error that names `what` if `bytes` exceeds the limit.
    pub fn check(self, what: &str, bytes: usize) -> Result<()> {
        ensure!(
            bytes <= self.bytes,
            "{what} would take more than {} MiB of memory",
            self.bytes / MIB
        );
        Ok(())
    }
}

/// The approximate memory of a table row.
pub(crate) fn row_bytes(value: &Value) -> usize {
    let own = match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        Value::String(text) => ALLOCATION_BYTES + text.len(),
        Value::Array(values) => ALLOCATION_BYTES + values.iter().map(row_bytes).sum::<usize>(),
        Value::Object(fields) => {
            let fields = fields.iter();
            fields
                .map(|(key, field)| key.len() + row_bytes(field))
                .sum()
        }
    };
    size_of::<Value>() + own
}

/// A response has a name once, where a table has it in every row. Refuses rows that would multiply very long names.
/// Each item is a number of rows, and the length of the text that each of them repeats.
pub fn check_repetition(rows: impl IntoIterator<Item = (usize, usize)>) -> Result<()> {
    let extra = rows
        .into_iter()
        .map(|(count, text)| count.saturating_mul(text.saturating_sub(ROW_TEXT_BYTES)))
        .fold(0, usize::saturating_add);
    ensure!(
        extra <= EXTRA_TEXT_BYTES,
        "the result would repeat names longer than {ROW_TEXT_BYTES} bytes in too many rows"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_names_in_many_rows_are_refused() {
        assert!(check_repetition([(1_000_000, 249), (100, 32_000)]).is_ok());
        assert!(check_repetition([(32_000, 32_000)]).is_err());
        assert!(check_repetition([(1, 32_000); 1000]).is_err());
        assert!(check_repetition([(usize::MAX, usize::MAX); 2]).is_err());
    }
}
