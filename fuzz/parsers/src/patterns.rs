//! Java's regular expressions and their replacements.

use milena_text::pattern::{Pattern, quote};

/// Far less than the product allows, which takes seconds with the counters for coverage.
const STEPS_MAX: usize = 100_000;

/// Tabs separate the pattern, the text and the replacement.
pub fn run(input: &[u8]) {
    let Ok(input) = str::from_utf8(input) else {
        return;
    };
    let mut parts = input.split('\t');
    let source = parts.next().unwrap_or_default();
    let text = parts.next().unwrap_or_default();
    let replacement = parts.next().unwrap_or_default();

    let Ok(pattern) = Pattern::new(source) else {
        // In quotes, even that is a pattern.
        assert_eq!(
            Pattern::new(&quote(source)).unwrap().matches(source),
            Ok(true)
        );
        return;
    };
    _ = pattern.matcher(text).limited_to(STEPS_MAX).matches();

    let mut matcher = pattern.matcher(text).limited_to(STEPS_MAX);
    loop {
        match matcher.find_with_groups() {
            Ok(Some(found)) => assert_eq!(found.group(0), Some(&text[found.range()])),
            Ok(None) => break,
            Err(_) => return,
        }
    }

    if let Ok(replacement) = pattern.lenient_replacement(replacement) {
        _ = pattern.replace_all(text, &replacement);
    }
}
