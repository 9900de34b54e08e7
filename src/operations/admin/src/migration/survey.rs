//! The facts about a cluster that matter for a move.

use std::collections::BTreeMap;

use milena_config::{ConfigSources, Setting};

use crate::migration::node_settings;

/// The most brokers or topics that one sentence names.
const NAMED_MAX: usize = 3;

/// What is known about a cluster.
#[derive(Default, Debug)]
pub struct Survey {
    /// The settings with which Milena does not start.
    pub refused: Remarks,
    /// The settings that have no effect in Milena.
    pub ignored: Remarks,
    /// What could not be examined.
    pub unchecked: Remarks,
    /// Whether the settings of some broker are unknown.
    pub(crate) lacks_settings: bool,
    pub(crate) uses_zookeeper: bool,
    /// Whether the settings of some topic are unknown.
    pub(crate) lacks_topic_settings: bool,
    /// The topics that a mirror must leave out.
    pub(crate) cannot_be_mirrored: Remarks,
    /// `None` for a file, which does not show them.
    pub(crate) versions: Option<Versions>,
}

/// What the brokers say in ApiVersions.
#[derive(Debug)]
pub(crate) struct Versions {
    /// The feature levels of the cluster.
    pub levels: BTreeMap<String, i16>,
    /// The highest `metadata.version` that all brokers support; 0 if one of them knows none.
    pub supported_metadata_version: i16,
    /// The highest version of the Metadata API that all brokers serve.
    pub metadata_api: i16,
}

impl Survey {
    /// Examines the properties of one node. Their configuration providers read from `sources`.
    pub fn of_properties(settings: Vec<Setting>, sources: &dyn ConfigSources) -> Survey {
        let mut survey = Survey::default();
        node_settings::examine(&mut survey, None, settings, Some(sources));

        survey.unchecked.add(
            None,
            "the other nodes, topics, settings that were changed while the cluster ran, key stores, \
             JAAS files and environment variables",
        );
        survey
    }
}

/// Sentences, each with the brokers or topics for which it holds.
#[derive(Default, Debug)]
pub struct Remarks(BTreeMap<String, Vec<String>>);

impl Remarks {
    /// Whether there is no sentence.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each sentence once, with the first few of its subjects.
    pub fn sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        for (sentence, subjects) in &self.0 {
            let named = subjects[..subjects.len().min(NAMED_MAX)].join(", ");
            sentences.push(match subjects.len() {
                0 => sentence.clone(),
                1..=NAMED_MAX => format!("{named}: {sentence}"),
                count => format!("{named} and {} more: {sentence}", count - NAMED_MAX),
            });
        }
        sentences
    }

    pub(crate) fn add(&mut self, subject: Option<&str>, sentence: &str) {
        let subjects = self.0.entry(sentence.to_owned()).or_default();
        subjects.extend(subject.map(str::to_owned));
    }
}
