//! Shortens messages that contain `Debug` output, so that they fit on a screen.

/// `text` in at most `chars_max` characters, on one line. The innermost brackets lose their content
/// first. If that is not enough the middle is left out, since a panic names its place at the end.
pub fn brief(text: &str, chars_max: usize) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    let text = without_wrappers(&words.join(" "));

    let mut folded = text.clone();
    for depth in (0..DEPTH_MAX).rev() {
        if folded.chars().count() <= chars_max {
            return folded;
        }
        folded = fold(&text, depth);
    }

    let letters: Vec<char> = folded.chars().collect();
    if letters.len() <= chars_max {
        return folded;
    }
    let tail = chars_max / 3;
    let head = chars_max.saturating_sub(tail + 1);
    let kept = [&letters[..head], &['…'], &letters[letters.len() - tail..]];
    kept.concat().into_iter().collect()
}

/// The most brackets within brackets that a long text keeps.
const DEPTH_MAX: usize = 4;

/// Turns `Some(Offset(7))` into `7`.
fn without_wrappers(text: &str) -> String {
    let mut out = String::new();
    for letter in text.chars() {
        match unwrapped(&out).filter(|_| letter == ')') {
            Some((start, number)) => out.replace_range(start.., &number),
            None => out.push(letter),
        }
    }
    out
}

/// If `text` ends like `Offset(7`: where that begins, and the number.
fn unwrapped(text: &str) -> Option<(usize, String)> {
    let opening = text.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
    let number = &text[opening.len()..];
    let before = opening.strip_suffix('(')?;
    let start = before.trim_end_matches(char::is_alphanumeric).len();

    let is_type = before[start..].starts_with(char::is_uppercase);
    (is_type && !number.is_empty()).then(|| (start, number.to_owned()))
}

/// Replaces the content of brackets that are inside `depth_max` others.
fn fold(text: &str, depth_max: usize) -> String {
    let mut out = String::new();
    let mut depth = 0_usize;
    for letter in text.chars() {
        if matches!(letter, ']' | '}') {
            depth = depth.saturating_sub(1);
        }

        if depth <= depth_max {
            out.push(letter);
        } else if out.ends_with(['[', '{']) {
            out.push('…');
        }

        if matches!(letter, '[' | '{') {
            depth += 1;
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const STATE: &str = "broken: State { end: Some(Offset(7)), isr: [Replica { id: NodeId(1) }, \
                         Replica { id: NodeId(-2) }], adding: [] } (a.rs:3)";

    #[test]
    fn inner_details_go_first_and_the_place_stays() {
        assert_eq!(
            brief(STATE, 200),
            "broken: State { end: 7, isr: [Replica { id: 1 }, Replica { id: -2 }], adding: [] } \
             (a.rs:3)"
        );
        assert_eq!(
            brief(STATE, 60),
            "broken: State { end: 7, isr: […], adding: [] } (a.rs:3)"
        );
        assert_eq!(brief(STATE, 30), "broken: State {…} (a.rs:3)");
        assert_eq!(brief("ä b c d e f g h\n  ü", 9), "ä b c…h ü");
    }
}
