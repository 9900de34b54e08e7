//! Audits the settings of topics.

use std::collections::BTreeSet;

use milena_mirror_requests::Result;
use milena_mirror_requests::topics::{readable_settings, values};
use milena_mirror_rules::settings::{TIMESTAMP_DIFFERENCE, is_compacted, is_same, wanted};
use milena_types::TopicName;

use super::{Audit, Kind, Scope};

/// Returns the topics that one of the sides compacts.
pub(super) async fn check(scope: &Scope<'_>, audit: &mut Audit) -> Result<BTreeSet<TopicName>> {
    let names = Vec::from_iter(scope.topics.keys().cloned());
    let mut denials = Vec::new();
    let of_source = readable_settings(scope.pair.source, &names, &[], &mut denials).await?;
    let mut of_target = scope.pair.target.topic_settings(&names, &[]).await?;
    for denial in denials {
        audit.add(Kind::Stuck, denial);
    }

    let mut compacted = BTreeSet::new();
    for (topic, settings) in of_source {
        let Some(here) = of_target.remove(&topic).map(values) else {
            continue;
        };
        let there = values(settings.clone());
        let wanted = wanted(&there, &scope.report.mirror.options);

        // What is set for the topic itself matters to its owner, also if it does not follow.
        let own = settings
            .iter()
            .filter(|setting| setting.is_own && setting.name != TIMESTAMP_DIFFERENCE);
        for key in BTreeSet::from_iter(own.map(|setting| &setting.name).chain(wanted.keys())) {
            audit.covered.settings += 1;
            let value = here.get(key).map_or("unknown", String::as_str);

            if let Some(wanted) = wanted.get(key)
                && !is_same(value, wanted)
            {
                let kind = scope.unless_cut_over(topic.as_str(), Kind::Pending);
                audit.add(
                    kind,
                    format!("topic {topic}: {key} is {value} here instead of {wanted}"),
                );
            } else if let Some(original) = there.get(key)
                && !is_same(value, original)
            {
                audit.add(
                    Kind::Note,
                    format!("topic {topic}: {key} is {original} at the source, and {value} here"),
                );
            }
        }

        if is_compacted(&there) || is_compacted(&here) {
            compacted.insert(topic);
        }
    }
    Ok(compacted)
}
