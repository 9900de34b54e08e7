//! A broker's own report of a failed directory or a damaged log needs a fault that has struck that
//! place, and can cause just that. Otherwise a broker that wrongly gives up a replica would pass,
//! because the others repair it.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_broker::{BadNews, PartitionStep};
use milena_types::{TopicIdPartition, TopicPartition};

use crate::excuses::Excuses;
use crate::oracle::state::AUDIT;
use crate::oracle::{Audit, Oracle, Rule, Verdict, WITHIN_PROMISES};
use crate::plan::{Machine, Plan};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "bad-news",
    promise: "A broker reports a failed directory or a damaged log only after a fault that has \
              struck there and can cause that",
    guarantees: &["L15"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Reports {
        excuses: Arc::new(Excuses::none(plan)),
        names: BTreeMap::new(),
    })
}

struct Reports {
    excuses: Arc<Excuses>,
    names: BTreeMap<TopicIdPartition, TopicPartition>,
}

impl Oracle for Reports {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.excuses = excuses.clone();
    }

    fn audit(&mut self, audit: &Audit) -> Verdict {
        match audit.of::<TopicIdPartition, PartitionStep>() {
            Some((id, PartitionStep::Opens(name, _))) => {
                self.names.insert(*id, name.clone());
                None
            }
            Some((id, PartitionStep::KnowsDamage)) => {
                let news = BadNews::DamagedLog(self.names.get(id)?.clone());
                self.check(audit, &news, "some of its records are not served")
            }
            Some(_) => None,
            None => {
                let (news, reason) = audit.of::<BadNews, String>()?;
                self.check(audit, news, reason)
            }
        }
    }
}

impl Reports {
    fn check(&self, audit: &Audit, news: &BadNews, reason: &str) -> Verdict {
        let excuses = &self.excuses;
        let Machine::Node(node) = excuses.machine_named(&audit.node.name())? else {
            return None;
        };

        let (is_explained, what) = match news {
            BadNews::FailedDirectory(disk) => (
                excuses.explains_failed_directory(node, audit.node.incarnation(), disk),
                format!("the log directory {disk} has failed"),
            ),
            BadNews::LeftOutDirectory(disk) => (
                excuses.explains_left_out_directory(node, disk),
                format!("the log directory {disk} is left out"),
            ),
            BadNews::DamagedLog(name) => (
                excuses.explains_damage(node, &name.to_string()),
                format!("{name} is damaged"),
            ),
            BadNews::UnreadableLog(name) => (
                excuses.explains_unreadable_log(node, audit.node.incarnation(), &name.to_string()),
                format!("{name} cannot be read"),
            ),
            BadNews::UnopenedLog(name) => (
                excuses.explains_unopened_log(node, &name.to_string()),
                format!("{name} cannot be opened"),
            ),
        };

        if is_explained {
            return Some(Ok(()));
        }
        Some(Err(format!(
            "{what}, and no fault that has struck explains that: {reason}"
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::TP;
    use crate::oracle::state::examples::{fires, on_a_node};

    #[test]
    fn bad_news_without_a_fault_is_reported() {
        on_a_node(async |node| {
            let name = TopicPartition {
                topic: TP.topic(),
                partition: TP.index(),
            };
            for news in [
                BadNews::FailedDirectory(Plan::disk_path(0)),
                BadNews::LeftOutDirectory(Plan::disk_path(0)),
                BadNews::DamagedLog(name.clone()),
                BadNews::UnopenedLog(name),
            ] {
                let fired = fires(&node, &Default::default(), &[(&news, &String::new())]);
                assert_eq!(fired, ["bad-news"]);
            }
        });
    }
}
