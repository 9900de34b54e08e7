//! Which planted bugs this simulator contains. The museum's copy of the sources replaces this file.

/// Whether `name`, which the switch names, is a planted bug of this simulator.
pub(super) fn is_switched_on(_name: &str) -> bool {
    false
}
