//! The format of a payload file with one record a line. Pure.
//!
//! The file is UTF-8. A line ends with LF, CRLF or CR. Byte order marks and blank lines are
//! skipped.

use anyhow::{Result, anyhow, bail};

const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";
const UTF16_BOMS: [&[u8]; 2] = [b"\xff\xfe", b"\xfe\xff"];

/// Returns the records of a file, each followed by LF. If the bytes are not the whole file
/// (`is_cut`), their unfinished last line is left out.
pub(super) fn parse(bytes: &[u8], is_cut: bool, line_max: u64) -> Result<String> {
    if UTF16_BOMS.iter().any(|mark| bytes.starts_with(mark)) {
        bail!("line 1: the file is UTF-16; save it as UTF-8");
    }
    let mut records = String::with_capacity(bytes.len() + 1);
    let mut rest = bytes;
    let mut number = 0;
    while !rest.is_empty() {
        number += 1;
        let end = rest.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
        if end.is_none() && is_cut && !records.is_empty() {
            break;
        }
        let (line, ending) = rest.split_at(end.unwrap_or(rest.len()));
        let text = text_of(line, line_max).map_err(|why| anyhow!("line {number}: {why}"))?;
        if end.is_none() && is_cut {
            bail!("line {number}: too long for a record");
        }
        if !text.trim().is_empty() {
            records.push_str(text);
            records.push('\n');
        }
        let ending_bytes = if ending.starts_with(b"\r\n") { 2 } else { 1 };
        rest = ending.get(ending_bytes..).unwrap_or_default();
    }
    if records.is_empty() {
        bail!("the file has only blank lines");
    }
    Ok(records)
}

fn text_of(line: &[u8], line_max: u64) -> Result<&str> {
    // Files that were concatenated have a mark at the start of each part.
    let line = line.strip_prefix(UTF8_BOM).unwrap_or(line);
    if line.contains(&0) {
        bail!("contains a NUL byte; the file must be UTF-8 text");
    }
    if line.len() as u64 > line_max {
        bail!("longer than the {line_max} bytes that max.request.size leaves for a line");
    }
    str::from_utf8(line).map_err(|error| {
        let column = error.valid_up_to() + 1;
        anyhow!("invalid UTF-8 at byte {column}; the file must be UTF-8 text")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_endings_marks_and_blank_lines_do_not_change_the_records() {
        for file in [
            "a é\n b\t\n",
            "a é\n b\t",
            "a é\r\n b\t\r\n",
            "a é\r b\t\r",
            "\u{feff}a é\r\n\u{feff} b\t",
            "\n\na é\n \t\r\n b\t\n\n",
        ] {
            let records = parse(file.as_bytes(), false, 4);
            assert_eq!(records.unwrap(), "a é\n b\t\n", "{file:?}");
        }
    }

    #[test]
    fn a_cut_file_loses_its_unfinished_line() {
        assert_eq!(parse(b"one\ntw\xc3", true, 9).unwrap(), "one\n");
        assert_eq!(parse(b"one\ntwo\n", true, 9).unwrap(), "one\ntwo\n");
        assert!(
            parse(b"one", true, 9)
                .unwrap_err()
                .to_string()
                .contains("too long")
        );
    }

    #[test]
    fn an_error_has_the_line_and_the_reason() {
        let files: [(&[u8], &str); 6] = [
            (b"\n \r\n", "the file has only blank lines"),
            (b"a\r\n\r\nb\0", "line 3: contains a NUL byte"),
            (b"a\nb\xe9\n", "line 2: invalid UTF-8 at byte 2"),
            (b"1234\n12345\n", "line 2: longer than the 4 bytes"),
            (b"\xff\xfea\0", "line 1: the file is UTF-16"),
            (b"\xfe\xff\0a", "line 1: the file is UTF-16"),
        ];
        for (file, expected) in files {
            let error = parse(file, false, 4).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
