//! Skips through weeks, and asks the cluster what it still has.

use std::time::Duration;

use milena_client::{Client, GroupFilter, GroupType, Isolation, OffsetSpec, TransactionFilter};

use super::lines::Skip;
use super::nodes::{Fallible, Nodes};
use super::users::{RECORDS, SEGMENTS, Users, first_partition};
use crate::oracle::direct::EXPIRY;
use crate::plan::Last;

const HOUR: Duration = Duration::from_secs(3_600);
pub(super) const DAY: Duration = HOUR.saturating_mul(24);
pub(super) const WEEK: Duration = DAY.saturating_mul(7);

/// So close to its time, a thing may be there or not.
const MARGIN: Duration = HOUR.saturating_mul(2);
/// How often the nodes may look before they remove something. A skip can depose a leader.
const ATTEMPTS: usize = 4;

/// What expires.
#[derive(Clone, Copy)]
enum Kind {
    Producers,
    TransactionalIds,
    Groups,
    Offsets,
    Records,
}

/// Each with its default age in Apache Kafka.
const KINDS: [(Kind, &str, Duration); 5] = [
    (Kind::Producers, "producers", DAY),
    (Kind::TransactionalIds, "transactional ids", WEEK),
    (Kind::Groups, "groups", WEEK),
    (Kind::Offsets, "committed offsets", WEEK),
    (Kind::Records, "records", WEEK),
];

/// When the ages began, and what there was.
struct Ages {
    last_use: Duration,
    /// How many of each of [`KINDS`] must stay until their time.
    kept: Vec<usize>,
    /// The last start that may have found producers. It gives them a whole period again.
    producers_found: Duration,
}

pub(super) async fn check(nodes: &Nodes, users: &Users, skips: &[Skip]) -> Fallible {
    let world = &nodes.cluster.world;
    let mut ages = Ages {
        last_use: world.now(),
        kept: Vec::new(),
        producers_found: world.now(),
    };
    for (kind, ..) in KINDS {
        let count = match kind {
            // A group without offsets goes with its last member.
            Kind::Groups => 1,
            _ => kind.count(&users.reconnect()).await?,
        };
        ages.kept.push(count.max(1));
    }

    // The age of a group counts from when it has lost its members.
    nodes.run_periodic_tasks().await?;

    for skip in skips {
        nodes.skip(HOUR * u32::from(skip.hours)).await?;
        check_all(nodes, users, &ages, "").await?;
        if skip.restart == Last::Nothing {
            continue;
        }

        if Kind::Producers.count(&users.reconnect()).await? > 0 {
            ages.producers_found = world.now();
        }
        nodes.restart(skip.restart).await?;

        // This does not wait for the periodic tasks, which would remove old producers again.
        if world.now() - ages.producers_found > DAY + MARGIN {
            let verdict = match Kind::Producers.count(&users.reconnect()).await? {
                0 => Ok(()),
                back => Err(format!(
                    "a restart has brought {back} expired producers back"
                )),
            };
            nodes.judge.check(&EXPIRY, verdict);
        }
        check_all(nodes, users, &ages, " and a restart").await?;
    }
    Ok(())
}

async fn check_all(nodes: &Nodes, users: &Users, ages: &Ages, context: &str) -> Fallible {
    for ((kind, name, limit), &kept) in KINDS.into_iter().zip(&ages.kept) {
        let now = nodes.cluster.world.now();
        let age = now - ages.last_use;
        let is_young = age + MARGIN < limit;
        let is_due = match kind {
            Kind::Producers => now - ages.producers_found > limit + MARGIN,
            _ => age > limit + MARGIN,
        };

        let mut left = kind.count(&users.reconnect()).await?;
        for _ in 0..ATTEMPTS {
            if is_due && left > 0 {
                nodes.run_periodic_tasks().await?;
                left = kind.count(&users.reconnect()).await?;
            }
        }

        let mut verdict = Ok(());
        if (is_due && left > 0) || (is_young && left < kept) {
            let [age, limit] = [age, limit].map(|span| span.as_secs() / HOUR.as_secs());
            verdict = Err(format!(
                "{left} {name} are left after {age} hours{context}; they expire after {limit}"
            ));
        } else if is_due {
            nodes.did("lifetime: something expired");
        }
        nodes.judge.check(&EXPIRY, verdict);
    }
    Ok(())
}

impl Kind {
    async fn count(self, client: &Client) -> Fallible<usize> {
        let partitions = [RECORDS, SEGMENTS].map(first_partition);
        Ok(match self {
            Kind::Producers => {
                let producers = client.describe_producers(&partitions.into()).await?;
                producers.values().map(Vec::len).sum()
            }
            Kind::TransactionalIds => {
                let all = TransactionFilter::default();
                client.list_transactions(&all).await?.len()
            }
            Kind::Groups => expiring_groups(client).await?.len(),
            Kind::Offsets => {
                let groups = expiring_groups(client).await?;
                let mut count = 0;
                for offsets in client.committed_offsets(&groups).await?.into_values() {
                    count += offsets?.len();
                }
                count
            }
            Kind::Records => {
                let mut records = 0;
                for at in &partitions {
                    let isolation = Isolation::ReadUncommitted;
                    let ask = |spec| client.list_offsets(&at.topic, at.partition, spec, isolation);
                    let start = ask(OffsetSpec::Earliest).await?.offset;
                    let end = ask(OffsetSpec::Latest).await?.offset;
                    records += usize::try_from(end.get() - start.get())?;
                }
                records
            }
        })
    }
}

/// As in Kafka, a share group stays until it is deleted.
async fn expiring_groups(client: &Client) -> Fallible<Vec<String>> {
    let mut groups = client.list_groups(&GroupFilter::default()).await?;
    groups.retain(|group| group.group_type != GroupType::Share);
    Ok(groups.into_iter().map(|group| group.id).collect())
}
