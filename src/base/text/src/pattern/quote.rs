//! Plain text inside a pattern: `\Q…\E`, which Java and RE2 share.

/// A pattern that matches exactly `text`, in Java's syntax and in that of RE2.
pub fn quote(text: &str) -> String {
    let mut quoted = String::new();
    for character in text.chars() {
        // digits too, since they would extend a back reference or an octal escape before them
        if character.is_ascii() && !character.is_ascii_alphabetic() {
            quoted.push_str(&format!(r"\x{:02X}", u32::from(character)));
        } else {
            quoted.push(character);
        }
    }

    quoted
}

/// Replaces each `\Q…\E` by the [`quote`] of its content. RE2 has the same construct.
pub fn expand_quotes(pattern: &str) -> String {
    let mut expanded = String::new();
    let mut characters = pattern.chars();

    while let Some(character) = characters.next() {
        if character != '\\' {
            expanded.push(character);
            continue;
        }

        match characters.next() {
            Some('Q') => {
                let rest = characters.as_str();
                let (quoted, after) = rest.split_once(r"\E").unwrap_or((rest, ""));
                expanded.push_str(&quote(quoted));
                characters = after.chars();
            }
            escaped => {
                expanded.push('\\');
                expanded.extend(escaped);
            }
        }
    }
    expanded
}
