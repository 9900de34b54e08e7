//! Confirms what a command has claimed: all that the source has is equal in the copy, or was named.
//! It reads both sites as their clients do, and shares no code with the audit.

use milena_client::OffsetSpec;
use milena_mirror_admin::{Finding, Kind};
use milena_types::Isolation::ReadCommitted;
use milena_types::TopicPartition;

use super::admin::{self, QUEUE};
use super::lab::Lab;
use crate::site::{Site, partition};

pub const GROUPS: [&str; 3] = ["billing", "search", QUEUE];
pub const USERS: [&str; 2] = ["ann", "bob"];

/// A command that has succeeded.
pub struct Claim<'a> {
    pub lab: &'a Lab,
    pub command: &'a str,
    /// What it has told the user.
    pub findings: Vec<Finding>,
    /// The kinds of findings that it may pass over.
    pub accepted: Vec<Kind>,
}

impl Claim<'_> {
    pub async fn confirm(&self, topic: &str) {
        let Lab { east, west, .. } = self.lab;
        let at = &partition(topic, 0);

        // The copy may have more of a log, but a key that is erased at the source must be gone.
        let here = west.table(at).await;
        let there = east.table(at).await;
        let has_all = there.iter().all(|entry| here.contains(entry));
        if !has_all || (topic == "table" && here != there) {
            self.require_named(
                &[Kind::Loss, Kind::Behind],
                &at.to_string(),
                format!("{at} has {here:?} instead of {there:?}"),
            );
        }

        for group in GROUPS {
            self.confirm_group(group, at).await;
        }

        for key in ["retention.ms", "delete.retention.ms"] {
            if setting(west, topic, key).await != setting(east, topic, key).await {
                self.require_named(&[Kind::Pending], key, format!("{topic} has another {key}"));
            }
        }

        for user in USERS {
            for name in [topic.to_owned(), format!("{topic}-secret")] {
                if admin::may_read(west, user, &name).await
                    && !admin::may_read(east, user, &name).await
                {
                    self.require_named(
                        &[Kind::WiderRight, Kind::Pending],
                        user,
                        format!("{user} may read {name} only in the west"),
                    );
                }
            }
        }
    }

    async fn confirm_group(&self, group: &str, at: &TopicPartition) {
        let Lab { east, west, .. } = self.lab;
        let start = west.offset(at, OffsetSpec::Earliest, ReadCommitted).await;
        let here = admin::committed(west, group, at)
            .await
            .map(|offset| offset.max(start));
        let there = admin::committed(east, group, at)
            .await
            .map(|offset| offset.max(start));

        let kinds: &[Kind] = match there {
            _ if here == there => return,
            None => &[Kind::Note],
            Some(_) if here > there => &[Kind::Loss],
            Some(_) => &[Kind::Pending],
        };
        self.require_named(
            kinds,
            group,
            format!("in {at}, {group} is at {here:?} instead of {there:?}"),
        );
    }

    fn require_named(&self, kinds: &[Kind], subject: &str, difference: String) {
        let is_named = self.findings.iter().any(|Finding { kind, text }| {
            kinds.contains(kind) && self.accepted.contains(kind) && text.contains(subject)
        });
        let message = format!(
            "{difference}; it has accepted {:?} of {:?}",
            self.accepted, self.findings
        );
        self.lab.context.confirm(self.command, is_named, message);
        self.lab.context.did("mirror: named a difference");
    }
}

async fn setting(site: &Site, topic: &str, key: &str) -> Option<String> {
    let all = site.settings(topic).await;
    all.into_iter().find(|setting| setting.name == key)?.value
}
