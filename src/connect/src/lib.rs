//! The Connect runtime.
