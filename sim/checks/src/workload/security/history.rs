//! Reports the history of ACLs, passwords and quotas from the metadata log, and finds the part of it
//! by which a node may have decided.

use std::time::Duration;

use milena_security::acl::AclBinding;
use milena_types::Offset;
use milena_wire::messages::client_quota_record::ClientQuotaRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::cluster::{Cluster, MetadataPart};
use crate::observation::{AccessChange, EntityName, Observation, OfAccess, QuotaEntity, Window};
use crate::workload::RunContext;

/// Without faults, a controller applies committed records within this time.
const APPLY_TIME: Duration = Duration::from_secs(1);
/// How long a user waits to learn what a node may have known, and how often it looks.
const PATIENCE: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Reports the changes that were committed since the last call. Returns the end of the history.
pub(super) fn report_history(context: &RunContext) -> Offset {
    loop {
        let next = context.users.with(|users| users.reported_end);
        let Some(part) = context.cluster.metadata().part_from(next) else {
            return next;
        };

        let MetadataPart { end, records, .. } = &part;
        context.users.with(|users| users.reported_end = *end);
        if part.is_snapshot {
            let to = *end;
            context.observe(&Observation::Access(OfAccess::Skipped { from: next, to }));
        }

        for (position, record) in (next.get()..).zip(records) {
            let Some(change) = change_of(record) else {
                continue;
            };
            let offset = Offset(if part.is_snapshot {
                end.get() - 1
            } else {
                position
            });
            remember(context, offset, &change);
            context.observe(&Observation::Access(OfAccess::Changed { offset, change }));
        }
    }
}

fn remember(context: &RunContext, offset: Offset, change: &AccessChange) {
    context.users.with(|users| {
        users.last_change = Some(offset);
        if let AccessChange::Password(user, password) = change {
            let passwords = users.passwords.entry(user.clone()).or_default();
            passwords.push(password.clone());
        }
    });
}

fn change_of(record: &MetadataRecord) -> Option<AccessChange> {
    Some(match record {
        MetadataRecord::AccessControlEntry(acl) => {
            AccessChange::AclCreated(acl.id, AclBinding::from_record(acl))
        }
        MetadataRecord::RemoveAccessControlEntry(acl) => AccessChange::AclDeleted(acl.id),
        // The operator uses each password as its own salt, so that the log shows it.
        MetadataRecord::UserScramCredential(user) => {
            let password = String::from_utf8_lossy(&user.salt).into_owned();
            AccessChange::Password(user.name.to_string(), Some(password))
        }
        MetadataRecord::RemoveUserScramCredential(user) => {
            AccessChange::Password(user.name.to_string(), None)
        }
        MetadataRecord::ClientQuota(quota) => {
            let entity = QuotaEntity {
                user: name_in(quota, "user"),
                client_id: name_in(quota, "client-id"),
            };
            let rate = (!quota.remove).then_some(quota.value as u64);
            AccessChange::Quota(entity, quota.key.to_string(), rate)
        }
        _ => return None,
    })
}

fn name_in(quota: &ClientQuotaRecord, entity_type: &str) -> EntityName {
    let mut parts = quota.entity.iter();
    match parts.find(|part| part.entity_type == entity_type) {
        Some(part) => match &part.entity_name {
            Some(name) => EntityName::Named(name.to_string()),
            None => EntityName::Default,
        },
        None => EntityName::Absent,
    }
}

/// The end of the metadata by which every controller must decide from now on, also one that does
/// not know yet that it was deposed. One that restarts answers users only after it has caught up.
pub(super) fn controllers_must_know(context: &RunContext) -> Offset {
    let now = context.cluster.world.now();
    let is_slow = context.is_slow();
    let lowest = context.cluster.lowest_high_watermark().filter(|_| !is_slow);

    context.users.with(|users| {
        match (lowest, users.committed_on_controllers) {
            (None, _) => users.committed_on_controllers = None,
            (Some(lowest), None) => users.committed_on_controllers = Some((lowest, now)),
            (Some(lowest), Some((committed, since))) if since + APPLY_TIME <= now => {
                users.applied_by_controllers = committed.min(lowest);
                users.committed_on_controllers = Some((lowest, now));
            }
            (Some(_), Some(_)) => {}
        }
        users.applied_by_controllers
    })
}

/// The window of an answer that has just arrived, after its history was reported. `broker` is the
/// process that has decided alone, with its incarnation. `None` if the history is not known.
pub(super) async fn window_from(
    context: &RunContext,
    from: Offset,
    broker: Option<(&Cluster, u64)>,
) -> Option<Window> {
    let cluster = &context.cluster;
    if !cluster.excuses.now().is_within_promises() {
        return None;
    }

    let deadline = cluster.world.now() + PATIENCE;
    let is_decider_known = || match broker {
        Some((broker, incarnation))
            if broker.node.incarnation() == incarnation && broker.is_up() =>
        {
            true
        }
        _ => cluster.has_known_leader(),
    };

    let mut to = None;
    while cluster.world.now() < deadline {
        if to.is_none() && is_decider_known() {
            to = Some(cluster.newest_known());
        }

        let reported_end = report_history(context);
        if let Some(to) = to.filter(|to| *to <= reported_end) {
            return Some(Window { from, to });
        }
        cluster.world.sleep(POLL_INTERVAL).await;
    }
    None
}
