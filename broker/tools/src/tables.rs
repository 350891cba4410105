//! Prints the tables of `admin::views`. Shell.

use admin::text::join;
use admin::views::Table;
use anyhow::Result;
use serde_json::Value;

use crate::text::columns;

/// Prints the table in columns, or as one JSON object per line.
pub(crate) fn print_table(table: &Table, as_json: bool) -> Result<()> {
    if as_json {
        for row in table.rows.iter().filter_map(Value::as_array) {
            let fields = table.columns.iter().copied().zip(row.iter().cloned());
            outln!("{}", fields.collect::<Value>());
        }
        return Ok(());
    }
    let headings = headings(table);
    let head: Vec<_> = headings.iter().map(|name| (name.as_str(), 0)).collect();
    let rows: Vec<_> = cells(table).collect();
    outln!("{}", columns(&head, &rows, "  "));
    Ok(())
}

pub(crate) fn headings(table: &Table) -> Vec<String> {
    let names = table.columns.iter();
    names
        .map(|name| name.to_uppercase().replace('_', "-"))
        .collect()
}

pub(crate) fn cells(table: &Table) -> impl Iterator<Item = Vec<String>> {
    let rows = table.rows.iter().filter_map(Value::as_array);
    rows.map(|row| row.iter().map(cell).collect())
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::String(text) => text.clone(),
        Value::Array(values) => join(values.iter().map(cell), ","),
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => value.to_string(),
    }
}
