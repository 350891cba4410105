//! Escapes users' text for terminals and logs. Pure.

/// Control characters, and the invisible ones that break a line, reorder it or mark the start of a file.
pub fn needs_escape(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// A name or value from the cluster, as text on one line. Ordinary text is unchanged.
pub fn escaped(text: &str) -> String {
    escaped_where(text, needs_escape)
}

pub fn escaped_where(text: &str, is_escaped: impl Fn(char) -> bool) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        if is_escaped(character) {
            shown.extend(character.escape_default());
        } else {
            shown.push(character);
        }
    }
    shown
}
