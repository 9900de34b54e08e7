//! The flags of a pattern, which `(?i)` and the like switch on.

use super::tree::Lines;

#[derive(Clone, Copy, Default)]
pub struct Flags {
    /// `i`
    pub ignores_case: bool,
    /// `u`
    pub has_unicode_case: bool,
    /// `U`
    pub has_unicode_classes: bool,
    /// `m`
    pub is_multiline: bool,
    /// `s`
    pub dot_matches_all: bool,
    /// `x`
    pub has_comments: bool,
    /// `d`
    pub lines: Lines,
}
