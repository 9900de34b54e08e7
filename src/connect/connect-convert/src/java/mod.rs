//! Java's ways to print and parse numbers, dates and values, which Connect's formats expose.

mod decimal;
mod text;

pub use decimal::Decimal;
pub use milena_text::date::DatePattern;
pub use milena_text::float::Float;
pub use text::{ISO_DATE, ISO_TIME, ISO_TIMESTAMP, iso_text, plain_text, to_java_string};
