//! The classes that a configuration can name.

use crate::class::{Class, Role, is_named};
use crate::{converter, transform};

/// All converters, header converters, transforms and predicates.
pub fn classes() -> Vec<Class> {
    converter::classes().chain(transform::classes()).collect()
}

/// The class that `name` stands for: its full name, the part after the last dot, or that without
/// `Converter`.
pub fn find_class(role: Role, name: &str) -> Option<Class> {
    classes()
        .into_iter()
        .find(|class| class.role == role && is_named(&class.name, name))
}
