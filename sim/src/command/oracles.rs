//! `sim oracles`: lists the checks and writes the pages generated from them.

use std::fs;

use clap::Args;

use super::{Problem, root};
use crate::guarantees::page;
use crate::oracle::promises;
use crate::{museum, plan_file};

/// List the checks of every run.
#[derive(Args)]
pub(super) struct Oracles {
    /// Write the pages of guarantees, planted bugs and the plan format.
    #[arg(long)]
    write: bool,
    /// Check that those pages are up to date.
    #[arg(long, conflicts_with = "write")]
    check: bool,
}

pub(super) fn oracles(options: &Oracles) -> Result<bool, Problem> {
    if !options.write && !options.check {
        for (id, promise) in promises() {
            say!("{id:<22} {promise}");
        }
        return Ok(true);
    }

    let root = root();
    let bugs = museum::planted_bugs(&root, &[])?;
    // The museum's page would take damaged scores for none.
    museum::scores::Scores::load(&root)?;

    let mut good = true;
    for (file, page) in [
        (page::PAGE, page::page(&root)?),
        (museum::PAGE, museum::page(&root, &bugs)),
        (plan_file::page::PAGE, plan_file::page::page(&root)?),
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
