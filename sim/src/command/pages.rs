//! Writes the page of a run, for `replay` and `scenario`.

use std::path::Path;

use super::Problem;
use crate::view::{browser, picture};

/// Fails if writing to `output` would destroy the file `input`.
pub(super) fn refuse_overwriting(input: &Path, output: &Path) -> Result<(), Problem> {
    match (input.canonicalize(), output.canonicalize()) {
        (Ok(input), Ok(output)) if input == output => Err(format!(
            "{} is the input; name another file for the output",
            output.display()
        )
        .into()),
        _ => Ok(()),
    }
}

/// Writes a page, and a picture of it if requested.
pub(super) fn write_page(
    text: &str,
    file: &Path,
    picture_file: Option<&Path>,
    look: &str,
) -> Result<(), Problem> {
    std::fs::write(file, text).map_err(|error| format!("{}: {error}", file.display()))?;
    say!("{} shows the run; open it in a browser", file.display());

    if let Some(out) = picture_file {
        let browser = browser().ok_or("a picture needs Chromium in the path")?;
        picture(&browser, file, look, out)?;
        say!("{} shows a picture of it", out.display());
    }
    Ok(())
}
