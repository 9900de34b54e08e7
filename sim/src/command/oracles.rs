//! `sim oracles`: lists the checks and writes the pages generated from them.

use std::fs;

use clap::Args;

use super::{Problem, root};
use crate::guarantees::page;
use crate::museum;
use crate::oracle::rules;

/// List the checks of every run.
#[derive(Args)]
pub(super) struct Oracles {
    /// Write docs/simulate/guarantees.md and docs/simulate/museum.md.
    #[arg(long)]
    write: bool,
    /// Check that docs/simulate/guarantees.md and docs/simulate/museum.md are up to date.
    #[arg(long, conflicts_with = "write")]
    check: bool,
}

pub(super) fn oracles(options: &Oracles) -> Result<bool, Problem> {
    if !options.write && !options.check {
        for rule in rules() {
            say!("{:<22} {}", rule.id, rule.promise);
        }
        return Ok(true);
    }

    let root = root();
    let bugs = museum::planted_bugs(&root, &[])?;
    let mut good = true;
    for (file, page) in [
        (page::PAGE, page::page(&root)?),
        (museum::PAGE, museum::page(&root, &bugs)),
    ] {
        if options.write {
            fs::write(root.join(file), page)?;
            continue;
        }

        let is_current = fs::read_to_string(root.join(file))? == page;
        if is_current {
            say!("{file}: good");
        } else {
            say!("{file}: out of date: cargo sim oracles --write");
            good = false;
        }
    }

    Ok(good)
}
