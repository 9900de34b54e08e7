//! Reads the plans and scenarios that people write.

use std::fs;
use std::path::Path;

use milena_sim_cluster::plan_file::TITLE;
use milena_text::encoding::decode_lines;

use crate::plan::PlanError;
use crate::plan_file::SavedPlan;
use crate::scenario::Scenario;

/// The text of `file`, whichever editor has saved it. An error names the file.
pub(super) fn read_text(file: &Path) -> Result<String, String> {
    let name = file.display();
    let bytes = fs::read(file).map_err(|error| format!("{name}: {error}"))?;
    decode_lines(&bytes).map_err(|error| format!("{name}: {error}"))
}

/// A file in one of the two languages.
pub(super) enum Input {
    Plan(Box<SavedPlan>),
    Scenario(Scenario),
}

impl Input {
    /// Parses the `text` of `file`. An error names the file and the line.
    pub(super) fn parse(file: &Path, text: &str) -> Result<Input, String> {
        let has_title = text.lines().any(|line| line.trim().starts_with(TITLE));
        if has_title || file.extension().is_some_and(|ending| ending == "plan") {
            let plan = text
                .parse()
                .map_err(|error: PlanError| error.in_file(file))?;
            return Ok(Input::Plan(Box::new(plan)));
        }

        let scenario =
            Scenario::read(text).map_err(|mistake| format!("{}:{mistake}", file.display()))?;
        Ok(Input::Scenario(scenario))
    }
}
