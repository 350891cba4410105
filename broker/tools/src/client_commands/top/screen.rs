//! Fits the tables and notes of `millrace top` into a terminal. Pure.

use admin::views::Table;
use host::escape::escaped;

use crate::tables::{cells, headings};
use crate::text::columns;

const GAP: &str = "  ";
/// A cell is not shortened below this width. The line is then truncated instead.
const SHORTENED_WIDTH_MIN: usize = 8;
/// The notes take at most the screen's lines divided by this.
const NOTES_DIVISOR: usize = 3;
/// The heading, one row and the empty line after it.
const TABLE_LINES_MIN: usize = 3;

#[derive(Clone, Copy, Debug)]
pub(super) struct Size {
    pub(super) lines: usize,
    pub(super) width: usize,
}

/// The tables share the lines evenly, so each must have its most important rows first. Those that are empty are left out,
/// and so are the last ones on a very small screen.
pub(super) fn lines(tables: &[Table], notes: &[String], size: Size) -> Vec<String> {
    let mut notes: Vec<_> = notes
        .iter()
        .flat_map(|note| wrapped(note, size.width))
        .collect();
    notes.truncate(size.lines / NOTES_DIVISOR);
    let has_rows = |table: &&Table| !table.rows.is_empty();
    let footer_lines = 1;
    let table_lines = size.lines.saturating_sub(notes.len() + footer_lines);
    let shown = tables
        .iter()
        .filter(has_rows)
        .take(table_lines / TABLE_LINES_MIN);
    let shown: Vec<_> = shown.collect();
    let wanted: Vec<_> = shown.iter().map(|table| table.rows.len()).collect();
    let counts = divide(table_lines - (TABLE_LINES_MIN - 1) * shown.len(), &wanted);

    let mut lines = Vec::new();
    for (table, count) in shown.into_iter().zip(&counts) {
        lines.extend(
            table_text(table, *count, size.width)
                .lines()
                .map(str::to_owned),
        );
        lines.push(String::new());
    }
    lines.append(&mut notes);
    let all_rows: usize = tables.iter().map(|table| table.rows.len()).sum();
    lines.push(match all_rows - counts.iter().sum::<usize>() {
        0 => "Press q to quit.".to_owned(),
        hidden => format!("Press q to quit. Rows that do not fit: {hidden}."),
    });
    lines
        .iter()
        .map(|line| shortened(line, size.width))
        .collect()
}

/// Gives each the same share of `total`, or less if it wants less.
fn divide(mut total: usize, wanted: &[usize]) -> Vec<usize> {
    let mut shares = vec![0; wanted.len()];
    while total > 0 && shares != wanted {
        for (share, wanted) in shares.iter_mut().zip(wanted) {
            if total > 0 && *share < *wanted {
                *share += 1;
                total -= 1;
            }
        }
    }
    shares
}

/// Shortens the longest cells until the table is no wider than `width`.
fn table_text(table: &Table, count: usize, width: usize) -> String {
    let headings = headings(table);
    let rows = cells(table).take(count);
    let rows: Vec<Vec<_>> = rows
        .map(|row| row.iter().map(|cell| escaped(cell)).collect())
        .collect();
    let widths: Vec<_> = (0..headings.len())
        .map(|index| {
            rows.iter()
                .map(|row| row[index].chars().count())
                .max()
                .unwrap_or(0)
        })
        .collect();
    let table_width = |cell_max: usize| {
        let columns = headings.iter().zip(&widths);
        let columns = columns.map(|(heading, width)| heading.len().max(cell_max.min(*width)));
        columns.sum::<usize>() + GAP.len() * (headings.len() - 1)
    };
    let cell_max = (SHORTENED_WIDTH_MIN..=width).rfind(|cell_max| table_width(*cell_max) <= width);
    let cell_max = cell_max.unwrap_or(SHORTENED_WIDTH_MIN);
    let rows: Vec<Vec<_>> = rows
        .iter()
        .map(|row| row.iter().map(|cell| shortened(cell, cell_max)).collect())
        .collect();
    let head: Vec<_> = headings.iter().map(|name| (name.as_str(), 0)).collect();
    columns(&head, &rows, GAP)
}

fn shortened(text: &str, width: usize) -> String {
    if text.chars().count() <= width {
        return text.to_owned();
    }
    text.chars()
        .take(width.saturating_sub(1))
        .chain(['…'])
        .collect()
}

fn wrapped(text: &str, width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split_inclusive(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() <= width => {
                line.push_str(word)
            }
            Some(_) | None => lines.push(format!("  {word}")),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn groups(count: usize, name: &str) -> Table {
        Table::new(
            &["group", "lag"],
            (0..count).map(|index| json!([name, index])),
        )
    }

    #[test]
    fn everything_fits_a_screen_of_any_size() {
        let tables = [
            groups(60, &"x".repeat(300)),
            groups(0, ""),
            groups(3, "a\nb"),
        ];
        let notes = ["word ".repeat(100)];
        for (height, width) in [(1, 1), (2, 80), (5, 10), (24, 80), (200, 500)] {
            let lines = lines(
                &tables,
                &notes,
                Size {
                    lines: height,
                    width,
                },
            );
            assert!(lines.len() <= height, "{height}x{width}");
            assert!(
                lines
                    .iter()
                    .all(|line| line.chars().count() <= width && !line.contains('\n'))
            );
        }
    }

    #[test]
    fn a_long_name_is_shortened_and_a_short_table_leaves_its_lines_to_the_others() {
        let tables = [groups(1, "a"), groups(9, &"x".repeat(99))];
        let name = "x".repeat(39);
        let expected = [
            "GROUP  LAG",
            "a      0",
            "",
            &format!("{:40}  LAG", "GROUP"),
            &format!("{name}…  0"),
            &format!("{name}…  1"),
            "",
            "Press q to quit. Rows that do not fit: 7.",
        ];
        assert_eq!(
            lines(
                &tables,
                &[],
                Size {
                    lines: 8,
                    width: 45
                }
            ),
            expected
        );
    }
}
