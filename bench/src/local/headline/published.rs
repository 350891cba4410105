//! The published figures and their machine, from the pages that were embedded at build time. Pure.

const README: &str = include_str!("../../../../README.md");
const RESULTS: &str = include_str!("../../../RESULTS.md");

/// A row of the README's Performance table. Its cells are free text.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Published<'a> {
    pub(super) label: &'a str,
    pub(super) millrace: &'a str,
    pub(super) kafka: &'a str,
}

pub(super) fn rows() -> Vec<Published<'static>> {
    performance_table(README)
}

fn performance_table(page: &str) -> Vec<Published<'_>> {
    const HEADER_LINES: usize = 2;
    let section = page.lines().skip_while(|line| *line != "## Performance");
    let table = section.skip_while(|line| !line.starts_with('|'));
    let rows = table.take_while(|line| line.starts_with('|'));
    rows.skip(HEADER_LINES).map(row).collect()
}

fn row(line: &str) -> Published<'_> {
    let mut cells = line.split('|').skip(1).map(str::trim);
    let mut next = || cells.next().unwrap_or_default();
    Published {
        label: next(),
        millrace: next(),
        kafka: next(),
    }
}

/// The machine in the line that `scripts/benchmark` writes: `Machine: MACHINE; ...`.
pub(super) fn machine() -> Option<&'static str> {
    let (_, rest) = RESULTS.split_once("\nMachine: ")?;
    Some(rest.split_once(';')?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_performance_table_is_read_and_cells_are_any_text() {
        let page = "| x | y |\n## Performance\n\nText.\n\n| | A | B |\n|---|---|---|\n\
                    | one, two | ? | |\n| three | 1.5 ms (1..2) | n/a |\n\n| z | z |\n";
        let rows = performance_table(page);
        let cells: Vec<_> = rows
            .iter()
            .map(|row| [row.label, row.millrace, row.kafka])
            .collect();
        assert_eq!(
            cells,
            [["one, two", "?", ""], ["three", "1.5 ms (1..2)", "n/a"]]
        );
    }

    #[test]
    fn the_published_machine_is_named() {
        let machine = machine().unwrap();
        assert!(
            machine.contains("cores") && machine.contains("Linux"),
            "{machine}"
        );
    }
}
