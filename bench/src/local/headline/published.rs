//! The published figures and their machine, from the page that was embedded at build time. Pure.

const RESULTS: &str = include_str!("../../../RESULTS.md");
const HEADING: &str = "## Headline figures";

/// A row of the page's section on the headline figures.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Published<'a> {
    pub(super) label: &'a str,
    pub(super) millrace: Option<f64>,
    pub(super) kafka: Option<f64>,
}

pub(super) fn rows() -> Vec<Published<'static>> {
    headline_table(RESULTS)
}

fn headline_table(page: &str) -> Vec<Published<'_>> {
    const HEADER_LINES: usize = 2;
    let section = page.lines().skip_while(|line| *line != HEADING);
    let table = section.skip_while(|line| !line.starts_with('|'));
    let rows = table.take_while(|line| line.starts_with('|'));
    rows.skip(HEADER_LINES).filter_map(row).collect()
}

fn row(line: &str) -> Option<Published<'_>> {
    let cells: Vec<&str> = line.split('|').map(str::trim).collect();
    let ["", label, _unit, millrace, _limit, kafka, ""] = cells[..] else {
        return None;
    };
    Some(Published {
        label,
        millrace: median(millrace),
        kafka: median(kafka),
    })
}

/// The first number of a cell such as `822,000 (787,000..854,000)`.
fn median(cell: &str) -> Option<f64> {
    cell.split(' ').next()?.replace(',', "").parse().ok()
}

/// The machine in the line that ends the section: `Machine: MACHINE; ...`.
pub(super) fn machine() -> Option<&'static str> {
    let (_, section) = RESULTS.split_once(HEADING)?;
    let (_, rest) = section.split_once("\nMachine: ")?;
    Some(rest.split_once(';')?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_medians_of_the_headline_table_are_read() {
        let page = "| x | s | 1 | | 2 |\n## Headline figures\n\nText.\n\n\
                    | figure | unit | A | limit | B |\n|---|---|---|---|---|\n\
                    | one, two | records | 1,500 (1,000..2,000) | disk | 700 |\n\
                    | three | seconds | 1.5 |  |  |\n\n| z | s | 1 | | 2 |\n";
        let rows = headline_table(page);
        let cells: Vec<_> = rows
            .iter()
            .map(|row| (row.label, row.millrace, row.kafka))
            .collect();
        assert_eq!(
            cells,
            [
                ("one, two", Some(1500.0), Some(700.0)),
                ("three", Some(1.5), None)
            ]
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
