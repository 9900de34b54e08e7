//! `sim gallery`: renews the pages and the drawings that are made from scenarios.

use std::fs;

use clap::Args;

use super::{Problem, root};
use crate::{drawings, gallery};

const HELP: &str = "\
Each entry of scenarios/gallery is a scenario NAME.txt and its twin NAME.fixed.txt. The scenario \
must fail in its last line, as the comment above that line says, and the twin must pass the same \
line. This command runs both. It writes their outputs, the drawing NAME.svg, scenarios/README.md, \
the stories that other pages quote, and the drawings of docs/concepts.";

/// Renew the gallery in scenarios/README.md, and the drawings of the manual
#[derive(Args)]
#[command(after_help = HELP)]
pub(super) struct Gallery {
    /// Write nothing, and fail if a file is out of date.
    #[arg(long)]
    check: bool,
}

pub(super) fn gallery(options: &Gallery) -> Result<bool, Problem> {
    let root = root();
    let mut files = gallery::files(&root)?;
    files.extend(drawings::manual_drawings(&root)?);

    let mut is_current = true;
    for (path, text) in &files {
        if fs::read_to_string(path).is_ok_and(|old| old == *text) {
            continue;
        }

        let name = path.strip_prefix(&root).unwrap_or(path).display();
        if options.check {
            say!("{name}: out of date: cargo sim gallery");
            is_current = false;
        } else {
            fs::write(path, text).map_err(|error| format!("{name}: {error}"))?;
            say!("{name} rewritten");
        }
    }

    if is_current {
        say!("{} files are up to date", files.len());
    }
    Ok(is_current)
}
