//! The fingerprint of a failure: the rule and the message without numbers that differ from run to
//! run. Failures of the same kind have the same fingerprint.

use milena_world::digest;

/// A word of at least this length with letters and digits is an id.
const ID_MIN: usize = 12;
/// Replaces a number.
const NUMBER: char = 'N';
/// Units that follow a number without a blank.
const UNITS: [&str; 4] = ["ns", "µs", "ms", "s"];

/// The fingerprint of a failure of `rule` with this message: eight hexadecimal digits.
pub fn fingerprint(rule: &str, message: &str) -> String {
    let text = format!("{rule}: {}", normal(message));
    format!("{:08x}", digest(text.as_bytes()) >> 32)
}

/// `message` without what differs from run to run: numbers, times, ids, lists, and everything after
/// the first line or `;`, where messages describe circumstances.
pub fn normal(message: &str) -> String {
    let message = message.split(['\n', ';']).next().unwrap_or_default();
    let message = without_uuids(message);
    let mut out = String::new();
    let mut word = String::new();
    // How many lists are open. What is inside a list is left out.
    let mut depth = 0_usize;

    // The blank at the end completes the last word.
    for letter in message.chars().chain([' ']) {
        let is_decimal_point = letter == '.' && word.ends_with(|last: char| last.is_ascii_digit());
        if letter.is_alphanumeric() || is_decimal_point {
            word.push(letter);
            continue;
        }

        if depth == 0 {
            push_word(&mut out, &word);
        }
        word.clear();

        match letter {
            '[' | '{' => {
                if depth == 0 {
                    out.push(letter);
                }
                depth += 1;
            }
            ']' | '}' => {
                depth = depth.saturating_sub(1);
                if depth == 0 {
                    out.push(letter);
                }
            }
            // a sign belongs to its number
            '-' if out.ends_with([' ', '@', '(', '=']) && depth == 0 => {}
            other if depth == 0 => out.push(other),
            _ => {}
        }
    }

    out.trim_end().to_owned()
}

/// Replaces the ids that hyphens cut into short words: those of members, and some of topics.
fn without_uuids(message: &str) -> String {
    const HEX_DIGITS: usize = 32;
    const BASE64_LETTERS: usize = 22;

    let is_part = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_');
    let mut out = String::new();
    for piece in message.split_inclusive(|letter| !is_part(letter)) {
        let word = piece.trim_end_matches(|letter| !is_part(letter));
        let hex_digits = word.chars().filter(char::is_ascii_hexdigit).count();
        let is_hex = word.matches('-').count() >= 4 && hex_digits >= HEX_DIGITS;
        let is_base64 = word.len() == BASE64_LETTERS
            && word.contains(['-', '_'])
            && word.contains(char::is_uppercase)
            && word.contains(char::is_lowercase);

        out.push_str(if is_hex || is_base64 { "ID" } else { word });
        out.push_str(&piece[word.len()..]);
    }
    out
}

/// Appends `word`, with an id or each number in it replaced by a placeholder.
fn push_word(out: &mut String, word: &str) {
    let has_digits = word.chars().any(|c| c.is_ascii_digit());
    let has_letters = word.chars().any(char::is_alphabetic);
    if has_digits && has_letters && word.chars().count() >= ID_MIN {
        out.push_str("ID");
        return;
    }

    let mut letters = word.char_indices().peekable();
    while let Some((position, letter)) = letters.next() {
        if !letter.is_ascii_digit() {
            out.push(letter);
            continue;
        }

        let continues_number = |(_, next): &(usize, char)| next.is_ascii_digit() || *next == '.';
        while letters.next_if(continues_number).is_some() {}
        out.push(NUMBER);

        // A time is the same number in any unit.
        let rest = letters.peek().map_or("", |(next, _)| &word[*next..]);
        if position == 0 && UNITS.contains(&rest) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_ids_lists_and_circumstances_are_ignored() {
        for (one, other) in [
            (
                "p1#3 was acknowledged at t1-1",
                "p0#77 was acknowledged at t0-2",
            ),
            (
                "stuck within 90s after 1.5ms; the node: stopped",
                "stuck within 2.25s after 900µs; the node: up",
            ),
            ("said [Some(1), None] at -1", "said [] at 22"),
            (
                "topic t0 is Zq8vXw1kRZyd0abcdefghQ now",
                "topic t3 is AAbv12kRZyd0xxxdefghQ8 now",
            ),
            (
                "j-82dac466-0f1e-4b7a-9c3d-5e6f7a8b9c0d commits to Zq8v-w1kRZyd_abcdefghQ",
                "j-00aa11bb-abcd-1234-dcba-ffeeddccbbaa commits to AAbv12kRZyd0xxxdefghQ8",
            ),
            (
                "a <= b (src/storage/log/src/read.rs:37)",
                "a <= b (src/storage/log/src/read.rs:41)",
            ),
        ] {
            assert_eq!(normal(one), normal(other));
            assert_eq!(fingerprint("x", one), fingerprint("x", other));
        }
    }

    #[test]
    fn words_and_rules_are_not_ignored() {
        assert_ne!(fingerprint("a", "lost 1"), fingerprint("b", "lost 1"));
        assert_ne!(fingerprint("a", "lost 1"), fingerprint("a", "torn 1"));
        assert_ne!(normal("x (src/a.rs:1)"), normal("x (src/b.rs:1)"));
        assert_eq!(normal("p1#3 was lost at t1-1@5"), "pN#N was lost at tN-N@N");
    }
}
