//! Formats an output row as text or as a JSON object, and rows of one kind as a table. Pure.

use std::fmt::{self, Write as _};
use std::iter;

use serde::Serialize;

use super::json;
use crate::text::columns;

/// A row with a kind and named fields. A deeper row belongs to the preceding shallower row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Row {
    kind: &'static str,
    depth: usize,
    cells: Vec<(&'static str, Cell)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(super) enum Cell {
    Number(i128),
    Text(String),
    Bool(bool),
    Null,
}

impl fmt::Display for Cell {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(formatter),
            Self::Text(text) => host::escape::escaped(text).fmt(formatter),
            Self::Bool(flag) => flag.fmt(formatter),
            Self::Null => "-".fmt(formatter),
        }
    }
}

impl Row {
    pub(super) fn new(kind: &'static str) -> Self {
        Self {
            kind,
            depth: 0,
            cells: Vec::new(),
        }
    }

    pub(super) fn at_depth(mut self, depth: usize) -> Self {
        self.depth = depth;
        self
    }

    pub(super) fn with(mut self, name: &'static str, cell: impl Into<Cell>) -> Self {
        self.cells.push((name, cell.into()));
        self
    }

    pub(super) fn render(&self, json: bool) -> String {
        if json { self.json() } else { self.text() }
    }

    /// Formats the row like `kafka-dump-log`: `name: value name: value`.
    fn text(&self) -> String {
        let mut line = format!("{}{}", "  ".repeat(self.depth), self.kind);
        for (name, cell) in &self.cells {
            // writing to a String cannot fail
            let _ = write!(line, " {name}: {cell}");
        }
        line.push('\n');
        line
    }

    fn json(&self) -> String {
        let kind = Cell::from(self.kind);
        let cells = self.cells.iter().map(|(name, cell)| (*name, cell));
        json::object(iter::once(("kind", &kind)).chain(cells)) + "\n"
    }
}

/// Formats rows of one kind as a table. The headings are the cell names, except that the first is
/// the kind of the rows.
pub(super) fn table(rows: &[Row]) -> String {
    let Some(first) = rows.first() else {
        return String::new();
    };
    let names = first.cells.iter().skip(1).map(|(name, _)| *name);
    let names: Vec<_> = iter::once(first.kind)
        .chain(names)
        .map(str::to_uppercase)
        .collect();
    let head: Vec<_> = names.iter().map(|name| (name.as_str(), 0)).collect();
    let texts = |row: &Row| row.cells.iter().map(|(_, cell)| cell.to_string()).collect();
    let rows: Vec<Vec<String>> = rows.iter().map(texts).collect();
    columns(&head, &rows, "  ") + "\n"
}

macro_rules! numbers {
    ($($number:ty),*) => {
        $(impl From<$number> for Cell {
            fn from(number: $number) -> Self {
                Self::Number(i128::from(number))
            }
        })*
    };
}

numbers!(i16, i32, i64, u32, u64);

impl From<usize> for Cell {
    fn from(number: usize) -> Self {
        Self::from(number as u64)
    }
}

impl From<bool> for Cell {
    fn from(flag: bool) -> Self {
        Self::Bool(flag)
    }
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl<T: Into<Self>> From<Option<T>> for Cell {
    fn from(cell: Option<T>) -> Self {
        cell.map_or(Self::Null, Into::into)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_text_or_json() {
        let row = Row::new("batch").at_depth(1).with("size", 7_u64);
        let row = row.with("codec", "zstd \"x\"").with("key", None::<String>);
        assert_eq!(
            row.render(false),
            "  batch size: 7 codec: zstd \"x\" key: -\n"
        );
        let json = r#"{"kind":"batch","size":7,"codec":"zstd \"x\"","key":null}"#;
        assert_eq!(row.render(true), format!("{json}\n"));
    }

    #[test]
    fn rows_of_one_kind_are_a_table() {
        let row =
            |id: i32, rack: Option<&str>| Row::new("broker").with("id", id).with("rack", rack);
        let text = table(&[row(1, Some("north")), row(20, None)]);
        assert_eq!(text, "BROKER  RACK\n1       north\n20      -\n");
        assert_eq!(table(&[]), "");
    }
}
