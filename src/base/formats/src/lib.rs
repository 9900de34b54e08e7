//! JSON, CSV, and Java's numbers and dates.

pub mod csv;
pub mod date;
pub mod decimal;
pub mod json;
