//! Splits the text of a signature, such as `(ARRAY<T>, INT?) -> T`, into its parts.

/// Splits at the commas that are not inside `<>` or `()`.
fn split_list(text: &str) -> Vec<&str> {
    let mut depth = 0;
    let mut previous = ' ';
    let parts = text.split(|character| {
        match character {
            '<' | '(' => depth += 1,
            // This is the arrow of a lambda.
            '>' | ')' if previous == '=' => {}
            '>' | ')' => depth -= 1,
            _ => {}
        }
        previous = character;
        character == ',' && depth == 0
    });
    parts
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .collect()
}

/// The parameters and the result.
pub(crate) fn split_signature(signature: &str) -> (Vec<&str>, &str) {
    let (parameters, result) = signature.rsplit_once(") -> ").unwrap_or_default();
    let parameters = parameters.strip_prefix('(').unwrap_or(parameters);
    (split_list(parameters), result)
}

/// `MAP<K, V>` gives `MAP` and its two parts.
pub(crate) fn split_pattern(pattern: &str) -> (&str, Vec<&str>) {
    if let Some(unclosed) = pattern.strip_suffix('>')
        && let Some((name, parts)) = unclosed.split_once('<')
    {
        return (name, split_list(parts));
    }
    (pattern, Vec::new())
}
