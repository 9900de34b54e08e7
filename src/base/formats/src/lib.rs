//! JSON, CSV, and Java's numbers and dates.
