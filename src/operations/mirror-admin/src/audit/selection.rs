//! What the patterns of a mirror select at its source, and what they leave out.

use milena_client::{Client, GroupFilter};
use milena_mirror_requests::{Error, Result};
use milena_mirror_rules::patterns::{Matches, listed};
use milena_mirror_rules::{MirrorReport, Selection};
use milena_runtime::BoxFuture;

/// The topic of a Schema Registry.
const SCHEMAS: &str = "_schemas";

/// Sentences about the patterns.
#[derive(Clone, Debug, Default)]
pub struct Patterns {
    /// What each pattern matches.
    pub matches: Vec<String>,
    /// What the user may not have meant.
    pub warnings: Vec<String>,
}

/// Applies the patterns of `report` to the topics and groups of `source`.
pub fn patterns<'a>(
    source: &'a Client,
    report: &'a MirrorReport,
) -> BoxFuture<'a, Result<Patterns>> {
    Box::pin(async move {
        let topics = source.list_topics().await?.topics;
        let groups = source.list_groups(&GroupFilter::default()).await?;

        let topics = Vec::from_iter(topics.keys().map(|name| name.as_str()));
        let groups = Vec::from_iter(groups.iter().map(|group| group.id.as_str()));
        Patterns::of(report, &topics, &groups).map_err(Error::Refused)
    })
}

impl Patterns {
    fn of(
        report: &MirrorReport,
        topics: &[&str],
        groups: &[&str],
    ) -> std::result::Result<Patterns, String> {
        let options = &report.mirror.options;
        let selection = Selection::of(options)?;
        let mut patterns = Patterns::default();

        let mut candidates = Vec::new();
        let mut hidden = Vec::new();
        for topic in topics
            .iter()
            .copied()
            .filter(|topic| !milena_mirror_rules::belongs_to_cluster(topic))
        {
            if selection.matches_topic(topic)? && !selection.has_topic(topic)? {
                hidden.push(topic.to_owned());
            } else {
                candidates.push(topic);
            }
        }

        for (flag, noun, pattern, names) in [
            ("--topics", "topic", &options.topics, candidates.as_slice()),
            (
                "--exclude",
                "topic",
                &options.exclude,
                candidates.as_slice(),
            ),
            ("--groups", "group", &options.groups, groups),
        ] {
            if !pattern.is_empty() || flag != "--exclude" {
                let matches = Matches::of(flag, noun, pattern, names)?;
                patterns.matches.push(matches.sentence());
                patterns.warnings.extend(matches.warnings());
            }
        }

        if !hidden.is_empty() {
            patterns.warnings.push(format!(
                "these topics are copied only if --topics spells their `__`: {}",
                listed(&hidden)
            ));
        }
        if topics.contains(&SCHEMAS) && !selection.has_topic(SCHEMAS)? {
            patterns.warnings.push(format!(
                "schema ids follow only if --topics also matches {SCHEMAS}"
            ));
        }

        Ok(patterns)
    }

    /// A sentence for each copy that the patterns no longer select. No pattern deletes records.
    pub fn unselected_copies(report: &MirrorReport) -> std::result::Result<Vec<String>, String> {
        let selection = Selection::of(&report.mirror.options)?;
        let mut warnings = Vec::new();
        for topic in report.read_only().topics.keys() {
            if !selection.has_topic(topic)? {
                warnings.push(format!(
                    "topic {topic} is left out, but its copy goes on until you run \
                     `milena topic delete {topic}` on this cluster"
                ));
            }
        }
        Ok(warnings)
    }
}
