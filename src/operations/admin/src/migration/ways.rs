//! Judges the three ways of moving by the facts of a survey. Pure.

use milena_metadata::{KRAFT_VERSION, METADATA_VERSION, levels_of_release, registered_features};
use serde::Serialize;

use crate::migration::Survey;
use crate::migration::survey::Versions;

/// The highest `metadata.version` of Kafka 4.0, the oldest release that Milena's nodes work with.
const METADATA_VERSION_OF_4_0: i16 = 25;
/// The first version of the Metadata API with topic ids, which came with Kafka 2.8.
const TOPIC_IDS_SINCE: i16 = 10;

/// A way of moving to Milena.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Way {
    /// Milena starts on each node's directories.
    InPlace,
    /// New nodes of Milena join the cluster, and take over its partitions.
    Joining,
    /// A new cluster copies the topics.
    Mirroring,
}

/// Whether a way is open, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fit {
    /// Nothing that was examined stands against it.
    Yes,
    /// Something that decides it could not be examined.
    Unknown,
    /// Something must change first.
    No,
}

/// What a survey says about one way.
#[derive(Debug, Serialize)]
pub struct Verdict {
    /// The way.
    pub way: Way,
    /// Whether it is open.
    pub fits: Fit,
    /// Its obstacles and conditions, one sentence each.
    pub notes: Vec<String>,
    /// How to undo it.
    pub way_back: &'static str,
}

impl Verdict {
    fn new(way: Way, way_back: &'static str) -> Verdict {
        Verdict {
            way,
            fits: Fit::Yes,
            notes: Vec::new(),
            way_back,
        }
    }

    fn note(&mut self, at_best: Fit, sentence: &str) {
        self.fits = self.fits.max(at_best);
        self.notes.push(sentence.to_owned());
    }
}

impl Survey {
    /// The verdict on each way.
    pub fn ways(&self) -> [Verdict; 3] {
        [self.in_place(), self.joining(), self.mirroring()]
    }

    fn in_place(&self) -> Verdict {
        let mut verdict = Verdict::new(
            Way::InPlace,
            "stop Milena cleanly and start Kafka on the same directories, as long as you have \
             raised no feature level",
        );
        let Some(versions) = self.judge_same_cluster(&mut verdict) else {
            return verdict;
        };

        if versions.supported_metadata_version < METADATA_VERSION_OF_4_0 {
            verdict.note(
                Fit::Yes,
                "a broker is older than Kafka 4.0: stop all nodes for the move, or upgrade first",
            );
        }
        verdict
    }

    fn joining(&self) -> Verdict {
        let mut verdict = Verdict::new(
            Way::Joining,
            "let Kafka's nodes join and drain Milena's, as long as you have raised no feature level",
        );
        let Some(versions) = self.judge_same_cluster(&mut verdict) else {
            return verdict;
        };

        if versions.supported_metadata_version < METADATA_VERSION_OF_4_0 {
            verdict.note(Fit::No, "a broker is older than Kafka 4.0: upgrade first");
        }
        if versions.level(KRAFT_VERSION) == 0 {
            verdict.note(
                Fit::Yes,
                "the voters are fixed: move the controllers in place, or first run `milena cluster \
                 upgrade-quorum`",
            );
        }
        verdict
    }

    /// Judges what both ways need in which Milena becomes a part of the cluster. Returns the
    /// versions, if they are known and the cluster uses KRaft.
    fn judge_same_cluster(&self, verdict: &mut Verdict) -> Option<&Versions> {
        if self.uses_zookeeper {
            verdict.note(
                Fit::No,
                "the cluster uses ZooKeeper: first finish its migration to KRaft, with Kafka 3.9",
            );
            return None;
        }

        if !self.refused.is_empty() {
            verdict.note(Fit::No, "Milena does not start with the refused settings");
        }
        if self.lacks_settings {
            verdict.note(
                Fit::Unknown,
                "some settings are unknown: check each node's properties file",
            );
        }

        let Some(versions) = &self.versions else {
            verdict.note(
                Fit::Unknown,
                "a file does not show the release or the feature levels: check the running cluster",
            );
            return None;
        };
        if versions.level(METADATA_VERSION) == 0 {
            verdict.note(
                Fit::No,
                "the cluster has no metadata.version: it is not Apache Kafka 3.3 or newer with KRaft",
            );
            return None;
        }

        judge_levels(versions, verdict);
        verdict.note(
            Fit::Yes,
            "you must run the nodes yourself: a hosted service does not allow this",
        );
        Some(versions)
    }

    fn mirroring(&self) -> Verdict {
        let mut verdict = Verdict::new(
            Way::Mirroring,
            "the source stays unchanged until the cut-over; Kafka cannot take later records back \
             with equal offsets",
        );

        match &self.versions {
            None => verdict.note(
                Fit::Unknown,
                "it needs Kafka 2.8 or newer, and a login without Kerberos or a Java class",
            ),
            Some(versions) if versions.metadata_api < TOPIC_IDS_SINCE => verdict.note(
                Fit::No,
                "a broker does not report topic ids, as Kafka 2.8 and newer do",
            ),
            Some(_) => {}
        }

        if self.lacks_topic_settings {
            verdict.note(
                Fit::Unknown,
                "a mirror must be able to read its topics' settings",
            );
        }
        verdict.notes.extend(self.cannot_be_mirrored.sentences());

        if !self.refused.is_empty() {
            verdict.note(
                Fit::Yes,
                "the new cluster must do without the refused settings",
            );
        }
        verdict
    }
}

impl Versions {
    fn level(&self, feature: &str) -> i16 {
        self.levels.get(feature).copied().unwrap_or(0)
    }
}

fn judge_levels(versions: &Versions, verdict: &mut Verdict) {
    for (feature, level) in &versions.levels {
        let known = registered_features().find(|(name, _)| name == feature);

        let obstacle = match known {
            Some((_, supported)) if supported.contains(level) => continue,
            Some((_, supported)) => {
                let lowest = supported.start();
                let highest = supported.end();
                format!("{feature} is {level}, and Milena supports {lowest} to {highest}")
            }
            None if *level == 0 => continue,
            None => format!("Milena does not have the feature {feature}"),
        };
        verdict.note(Fit::No, &obstacle);
    }

    // A cluster that Milena formats with its defaults has the levels of 4.4.
    let of_4_3 = levels_of_release("4.3").expect("the release is in the table");
    let is_above_4_3 = of_4_3
        .iter()
        .any(|(feature, level)| versions.level(feature) > *level);
    if is_above_4_3 {
        verdict.note(
            Fit::Yes,
            "with its feature levels, this cluster cannot go to Kafka 4.3 or older",
        );
    }
}
