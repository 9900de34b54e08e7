//! The option that every command has if it deletes something.

use clap::Args;

#[derive(Args, Clone, Copy)]
pub struct DryRun {
    /// Only show what would be removed
    #[arg(long = "dry-run", id = "dry_run")]
    pub is_on: bool,
}

impl DryRun {
    /// The start of a line that names what is deleted.
    pub fn deleted(self) -> &'static str {
        if self.is_on {
            "would delete"
        } else {
            "deleted"
        }
    }
}
