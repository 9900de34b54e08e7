//! Measures the tests and the simulator with bugs that nobody chose: small automatic changes of the
//! product.
//!
//! [`site`] draws a sample of the possible changes. [`build`] compiles all of them into one copy of
//! the sources, each behind a switch. [`exam`] surveys which tests reach each mutant, and runs those
//! with the mutant on; [`search`] does the same with seeds. The results are saved in a [`sample`],
//! which [`report`] sums up.

pub(crate) mod build;
mod catalogue;
mod changes;
pub(crate) mod exam;
mod jobs;
pub(crate) mod report;
pub(crate) mod sample;
pub(crate) mod search;
pub(crate) mod site;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::fs::{self, File};
use std::path::Path;

use crate::museum::copy::read;

/// Creates `folder`, and keeps other processes out of it while the returned file is open.
pub(crate) fn lock(folder: &Path, name: &str) -> Result<File, String> {
    let file = fs::create_dir_all(folder)
        .and_then(|()| File::create(folder.join(name)))
        .map_err(|error| failed(folder, error))?;
    file.try_lock()
        .map_err(|_| failed(folder, "another `sim mutants` is using it"))?;
    Ok(file)
}

/// Replaces `file` in one step, so that an interruption cannot leave half of it.
fn write(file: &Path, text: &str) -> Result<(), String> {
    let partial = file.with_extension("partial");
    let written = fs::write(&partial, text).and_then(|()| fs::rename(&partial, file));
    written.map_err(|error| failed(file, error))
}

fn failed(file: &Path, error: impl Display) -> String {
    format!("{}: {error}", file.display())
}
