//! Splits the text of a signature, such as `(ARRAY<T>, INT?) -> T`, into its parts.

/// Splits at the commas that are not inside `<>` or `()`.
fn split_list(text: &str) -> Vec<&str> {
    let mut depth = 0;
    let mut previous = ' ';
    let parts = text.split(|character| {
        let is_arrow = std::mem::replace(&mut previous, character) == '=';
        depth += i32::from(matches!(character, '<' | '('))
            - i32::from(matches!(character, '>' | ')') && !is_arrow);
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
    (
        split_list(parameters.strip_prefix('(').unwrap_or(parameters)),
        result,
    )
}

/// `MAP<K, V>` gives `MAP` and its two parts.
pub(crate) fn split_pattern(pattern: &str) -> (&str, Vec<&str>) {
    let parts = pattern
        .strip_suffix('>')
        .and_then(|pattern| pattern.split_once('<'));
    parts.map_or((pattern, Vec::new()), |(name, parts)| {
        (name, split_list(parts))
    })
}
