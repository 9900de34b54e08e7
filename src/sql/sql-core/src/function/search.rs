//! Counts occurrences that may overlap, in linear time. `memchr` alone would compare all of
//! `wanted` again for each of them, and one call with two long runs of a letter would take hours.

use memchr::memmem::Finder;

/// Where `wanted` starts in `text` after `skipped` earlier occurrences. An empty `wanted` is found
/// at 0.
pub(super) fn nth_occurrence(text: &[u8], wanted: &[u8], skipped: usize) -> Option<usize> {
    if wanted.is_empty() {
        return Some(0);
    }

    let finder = Finder::new(wanted);
    let mut start = finder.find(text)?;
    let mut distance = usize::MAX;
    for _ in 0..skipped {
        // If the last two occurrences overlap by half, their distance is the shortest period of
        // `wanted`. No occurrence can follow sooner, and one follows at that distance if the text
        // goes on with the period.
        let is_periodic = distance <= wanted.len() / 2;
        let goes_on = is_periodic
            && text[start + wanted.len()..].starts_with(&wanted[wanted.len() - distance..]);
        if !goes_on {
            distance = 1 + finder.find(&text[start + 1..])?;
        }
        start += distance;
    }
    Some(start)
}
