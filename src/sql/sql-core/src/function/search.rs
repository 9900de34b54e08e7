//! Finds bytes in bytes in linear time, after Knuth, Morris and Pratt. The standard library has no search that
//! finds overlapping occurrences or works on bytes.

/// Where `wanted` starts in `text`, from `start` on. An empty `wanted` is found once, at `start`.
pub(super) fn occurrences(
    text: &[u8],
    wanted: &[u8],
    start: usize,
    overlaps: bool,
) -> impl Iterator<Item = usize> {
    let advance = move |borders: &[usize], mut matched: usize, byte: u8| {
        while matched > 0 && wanted.get(matched) != Some(&byte) {
            matched = borders[matched];
        }
        matched + usize::from(wanted.get(matched) == Some(&byte))
    };
    // For each length, the longest proper prefix of that prefix of `wanted` that is also its suffix.
    let mut borders = vec![0, 0];
    for (index, byte) in wanted.iter().enumerate().skip(1) {
        borders.push(advance(&borders, borders[index], *byte));
    }
    let mut matched = 0;
    let found = text.iter().enumerate().skip(start).filter_map(move |(index, byte)| {
        matched = advance(&borders, matched, *byte);
        let is_found = matched == wanted.len() && matched > 0;
        if is_found && !overlaps {
            matched = 0;
        }
        is_found.then(|| index + 1 - wanted.len())
    });
    wanted.is_empty().then_some(start).into_iter().chain(found)
}
