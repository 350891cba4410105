//! Formats JSON objects that keep the order of their fields and are safe to print on a terminal. Pure.

use std::io;

use serde::{Serialize, Serializer as _};
use serde_json::Serializer;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter};

use crate::text::escape_for_terminal;

/// Writes backspace and form feed as `\u0008` and `\u000c`, as the broker's JSON log does.
struct NumericEscapes;

impl Formatter for NumericEscapes {
    fn write_char_escape<W: ?Sized + io::Write>(
        &mut self,
        writer: &mut W,
        escape: CharEscape,
    ) -> io::Result<()> {
        let escape = if matches!(escape, CharEscape::Backspace) {
            CharEscape::AsciiControl(0x08)
        } else if matches!(escape, CharEscape::FormFeed) {
            CharEscape::AsciiControl(0x0c)
        } else {
            escape
        };
        CompactFormatter.write_char_escape(writer, escape)
    }
}

/// Formats an object on one line.
pub(super) fn object<V: Serialize>(fields: impl IntoIterator<Item = (&'static str, V)>) -> String {
    let mut bytes = Vec::new();
    let mut serializer = Serializer::with_formatter(&mut bytes, NumericEscapes);
    drop(serializer.collect_map(fields)); // writing scalars to a Vec cannot fail
    escape_for_terminal(&String::from_utf8_lossy(&bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_keep_their_order_and_control_characters_are_escaped() {
        let text = "\"\\\n\r\t\u{8}\u{c}\u{1b}\u{7f}\u{202e}";
        assert_eq!(
            object([("b", Some(text)), ("a", None)]),
            r#"{"b":"\"\\\n\r\t\u0008\u000c\u001b\u007f\u202e","a":null}"#
        );
    }
}
