//! The CSV that `kafka-consumer-groups` writes with `--export` and reads with `--from-file`. Pure.
//!
//! A row is always one line, distinct names are never written as the same field, and no field is a formula.

use admin::text::number;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use host::escape::needs_escape;

/// Spreadsheets write a semicolon where the comma is the decimal mark, and a tab in "Unicode text".
const SEPARATORS: [char; 3] = [',', ';', '\t'];

/// A spreadsheet evaluates a cell that begins with one of these. Some also take their full-width forms.
const FORMULA_SIGNS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];
const ESCAPED_PREFIX: &str = "e\"";

/// A line of the file.
#[derive(Debug)]
pub(super) struct Row {
    /// A file for a single group has none.
    group: Option<String>,
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) offset: i64,
}

/// Skips empty rows, and headings before the first row. An error names its line.
pub(super) fn parse_rows(text: &str) -> Result<Vec<Row>> {
    let lines = text
        .split('\n')
        .flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'));
    let filled = (1_usize..)
        .zip(lines)
        .filter(|(_, line)| !without_empty_cells(line).is_empty());
    filled
        .skip_while(|(_, line)| is_heading(line))
        .map(|(line_number, line)| {
            Row::parse(line).map_err(|error| anyhow!("line {line_number}: {error}"))
        })
        .collect()
}

/// A spreadsheet fills every row up to the width of the widest.
fn without_empty_cells(line: &str) -> &str {
    line.trim_end_matches(|character: char| {
        character.is_whitespace() || SEPARATORS.contains(&character)
    })
}

/// From the right: the offset, the partition, the topic and the rest. Only the rest, which is a group, can contain a
/// separator, so the one before the offset is that of the line.
fn fields(line: &str) -> Vec<&str> {
    let line = without_empty_cells(line);
    let before_offset = line.trim_end_matches(|character| !SEPARATORS.contains(&character));
    let separator = before_offset.trim_end().chars().next_back();
    let separator = separator.filter(|character| SEPARATORS.contains(character));
    line.rsplitn(4, separator.unwrap_or('\t'))
        .map(str::trim)
        .collect()
}

/// The names of the columns, or the line by which Excel learns the separator.
fn is_heading(line: &str) -> bool {
    let title = |field: &str| unquoted(field).to_lowercase();
    without_empty_cells(line) == "sep="
        || matches!(fields(line)[..], [offset, partition, ..] if title(offset).ends_with("offset") && title(partition) == "partition")
}

impl Row {
    fn parse(line: &str) -> Result<Self> {
        ensure!(
            line.matches('"').count().is_multiple_of(2),
            "{line:?} has a quote that is not closed"
        );
        let fields = fields(line);
        let [offset, partition, topic, group @ ..] = &fields[..] else {
            bail!("{line:?} is not topic,partition,offset")
        };
        Ok(Self {
            group: group.first().copied().map(name).transpose()?,
            topic: name(topic)?,
            partition: number(&unquoted(partition))?,
            offset: number(&unquoted(offset))?,
        })
    }

    pub(super) fn has_group(&self) -> bool {
        self.group.is_some()
    }

    pub(super) fn applies_to(&self, group: &str) -> bool {
        self.group.as_ref().is_none_or(|own| own == group)
    }
}

/// Formats a name as a field. An ordinary name is unchanged. One with commas, quotes or outer spaces is quoted as in
/// RFC 4180. One that has control characters, could become a formula or looks escaped itself becomes `e"..."`, with
/// escapes for control characters, separators, quotes and backslashes.
pub(super) fn field(name: &str) -> String {
    if name.contains(needs_escape) || has_formula(name) || name.starts_with(ESCAPED_PREFIX) {
        let mut field = String::from(ESCAPED_PREFIX);
        for character in name.chars() {
            if needs_escape(character) || matches!(character, ',' | ';' | '"' | '\\') {
                field.extend(character.escape_unicode());
            } else {
                field.push(character);
            }
        }
        field + "\""
    } else if name.contains([',', '"']) || name.trim() != name {
        format!("\"{}\"", name.replace('"', "\"\""))
    } else {
        name.to_owned()
    }
}

/// Depending on its locale, a spreadsheet begins a cell at any separator, and drops leading spaces and quotes.
fn has_formula(name: &str) -> bool {
    let is_dropped = |character: char| character.is_whitespace() || character == '"';
    name.split(SEPARATORS).any(|cell| {
        cell.trim_start_matches(is_dropped)
            .starts_with(FORMULA_SIGNS)
    })
}

/// The inverse of [`field`]. A spreadsheet saves an escaped name in quotes.
fn name(field: &str) -> Result<String> {
    let text = unquoted(field);
    let escaped = text.strip_prefix(ESCAPED_PREFIX);
    let Some(escaped) = escaped.and_then(|rest| rest.strip_suffix('"')) else {
        return Ok(text);
    };
    let mut parts = escaped.split("\\u{");
    let mut name = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (digits, rest) = part.split_once('}').unwrap_or_default();
        let code = u32::from_str_radix(digits, 16).ok();
        let character = code.and_then(char::from_u32);
        name.push(character.with_context(|| format!("{field:?} has an invalid escape"))?);
        name.push_str(rest);
    }
    Ok(name)
}

fn unquoted(field: &str) -> String {
    let inner = field
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'));
    inner.map_or_else(|| field.to_owned(), |text| text.replace("\"\"", "\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_applies_to_its_own_group_alone() {
        let names = [
            "a",
            " a",
            "a\u{a0}",
            "\"a\"",
            "a,a",
            "a;a;a",
            "a\n",
            "a\\n",
            "a\\u{a}",
            "e\"a\\u{a}\"",
            "\u{feff}a",
            "=1+1",
            "e\"=1+1\"",
            "a;=1",
            "",
        ];
        for name in names {
            let line = format!("{},t,1,2", field(name));
            assert!(!line.contains(needs_escape), "{line:?}");
            let row = Row::parse(&line).unwrap();
            let matching: Vec<_> = names
                .into_iter()
                .filter(|group| row.applies_to(group))
                .collect();
            assert_eq!(matching, [name]);
        }
    }

    #[test]
    fn a_file_from_a_spreadsheet_is_read() {
        for text in [
            "g,orders,0,5\r\n\r\ng,orders,1,6\r\n",
            "g,orders,0,5\rg,orders,1,6\r",
            "g,orders,0,5,,\n,,,,,\ng, orders,\t1,\t6,",
            "sep=;\nGROUP;TOPIC;PARTITION;NEW-OFFSET\ng;orders;0;5\n\"g\";\"orders\";\"1\";\"6\";",
            "topic\tpartition\toffset\norders\t0\t5\norders\t1\t6\t\n",
        ] {
            let rows = parse_rows(text).unwrap();
            assert!(rows.iter().all(|row| row.applies_to("g")), "{text:?}");
            let read = rows
                .iter()
                .map(|row| (row.topic.as_str(), row.partition, row.offset));
            assert_eq!(Vec::from_iter(read), [("orders", 0, 5), ("orders", 1, 6)]);
        }
        assert!(parse_rows("a,b,c;orders;0;5").unwrap()[0].applies_to("a,b,c"));
    }

    #[test]
    fn an_error_names_its_line() {
        for wrong in [
            "orders,x,5",
            "orders,1,",
            "orders,1",
            "\"orders,1,5",
            "orders;1;1,234",
            "orders,,5",
        ] {
            let text = format!("orders,0,5\r\n\r\n{wrong}\r\n");
            let error = parse_rows(&text).unwrap_err().to_string();
            assert!(error.starts_with("line 3: "), "{error}");
        }
    }

    #[test]
    fn a_field_over_several_lines_is_refused() {
        assert!(Row::parse("\"x,orders,0,0").is_err());
    }
}
