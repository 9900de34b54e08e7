//! `milena schema diff`: the lines that differ between two schemas, and the readers that this
//! breaks.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use milena_client::registry::{Level, Policy, Reference, Registry, Schema, SchemaSource, Version};
use milena_terminal::output;
use serde_json::json;
use similar::TextDiff;

use super::file::FileOptions;
use super::{Outcome, parse_version, print};

/// After this time the search for the shortest diff ends with a longer one.
const SEARCH_MAX: Duration = Duration::from_secs(2);

#[derive(Args)]
pub struct Diff {
    /// The subject
    subject: String,
    /// The old version; by default the one before the latest, and with --file the latest
    #[arg(value_parser = parse_version)]
    old: Option<Version>,
    /// The new version
    #[arg(default_value = "latest", value_parser = parse_version, conflicts_with = "file")]
    new: Version,
    /// Take the new schema from this file, or from standard input for -
    #[arg(long, short = 'f')]
    file: Option<PathBuf>,
    #[command(flatten)]
    options: FileOptions,
}

pub async fn run(registry: &Registry, diff: Diff, json: bool) -> Outcome {
    let Diff {
        subject,
        old,
        new,
        file,
        options,
    } = diff;
    let old = match (old, &file) {
        (Some(old), _) => old,
        (None, Some(_)) => Version::Latest,
        (None, None) => match registry.versions(&subject).await?[..] {
            [.., previous, _] => Version::Number(previous),
            _ => {
                return Err(format!(
                    "{subject} has only one version: compare it with a file by --file"
                )
                .into());
            }
        },
    };

    let title = |version| format!("{subject} version {version}");
    let old = registry.version(&subject, old).await?;

    let (new_title, new) = match &file {
        Some(path) => {
            let source = options.read(registry, &subject, path).await?;
            (path.display().to_string(), source)
        }
        None => {
            let found = registry.version(&subject, new).await?;
            (title(found.version), found.source)
        }
    };

    let before = registry.parse(&subject, &old.source).await?;
    let after = registry.parse(&subject, &new).await?;
    let old_lines = lines(&before, &old.source);
    let new_lines = lines(&after, &new);
    let changes = TextDiff::configure()
        .timeout(SEARCH_MAX)
        .diff_lines(&old_lines, &new_lines);
    let changes = changes
        .unified_diff()
        .header(&title(old.version), &new_title)
        .to_string();

    let earlier = [(old.version, before)];
    let verdicts = [Level::Backward, Level::Forward].map(|level| {
        let reasons = after.check(level, Policy::Strict, &earlier);
        let reasons: Vec<String> = reasons.iter().map(ToString::to_string).collect();
        (level, reasons)
    });

    if json {
        let [backward, forward] = verdicts
            .map(|(_, reasons)| json!({ "compatible": reasons.is_empty(), "reasons": reasons }));
        output::line(json!({ "diff": changes, "backward": backward, "forward": forward }));
        return Ok(());
    }

    let mut text = if changes.is_empty() {
        "the schemas are the same\n".to_owned()
    } else {
        changes + "\n"
    };

    for (level, reasons) in verdicts {
        let not = if reasons.is_empty() { "" } else { "not " };
        text += &format!("{level}: {not}compatible\n");
        for reason in reasons {
            text += &format!("  {reason}\n");
        }
    }

    print(&text);
    Ok(())
}

/// The text that is compared: a line for each reference, then the schema.
fn lines(schema: &Schema, source: &SchemaSource) -> String {
    let mut text = String::new();
    for Reference {
        name,
        subject,
        version,
    } in &source.references
    {
        text += &format!("reference {name}={subject}@{version}\n");
    }
    text + &schema.pretty()
}
