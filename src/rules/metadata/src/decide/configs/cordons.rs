//! Which values of `cordoned.log.dirs` the controller stores (KIP-1066). It follows `*` by itself.
//! But it knows no paths: the broker must check them, and report their ids in its heartbeats.

use std::collections::BTreeSet;

use milena_types::ErrorCode;

use crate::api_error::ApiError;
use crate::image::{CORDONED_LOG_DIRS, Image};

/// Checks the new `value` of a broker that has the `stored` one. While heartbeats cannot report
/// cordons, one can only be set for all directories, or be lifted.
pub(super) fn check_level(
    image: &Image,
    stored: Option<&String>,
    value: &str,
) -> Result<(), ApiError> {
    let only_lifts = stored.is_some() && new_path(stored, value).is_none();
    if image.supports_cordoned_dirs() || value.trim() == "*" || only_lifts {
        return Ok(());
    }

    let message =
        format!("Below metadata.version 4.3-IV0, {CORDONED_LOG_DIRS} can only be set to *.");
    Err(ApiError::new(ErrorCode::InvalidConfig, message))
}

/// Checks a new `value` that its broker has not seen. With a misspelt path, the broker would go on
/// filling the directory that was meant.
pub(super) fn check_direct(stored: Option<&String>, value: &str) -> Result<(), ApiError> {
    let Some(path) = new_path(stored, value) else {
        return Ok(());
    };

    let message = format!(
        "Only the broker itself can check {path} in {CORDONED_LOG_DIRS}: send the request there."
    );
    Err(ApiError::new(ErrorCode::InvalidConfig, message))
}

/// A path of `value` that the `stored` value lacks.
fn new_path<'a>(stored: Option<&String>, value: &'a str) -> Option<&'a str> {
    let known: BTreeSet<&str> = stored
        .into_iter()
        .flat_map(|stored| paths(stored))
        .collect();
    paths(value).find(|path| !known.contains(path))
}

fn paths(value: &str) -> impl Iterator<Item = &str> {
    let items = value.split(',').map(str::trim);
    items.filter(|item| !matches!(*item, "" | "*"))
}
