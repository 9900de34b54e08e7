//! What one run adds to the sums of a campaign.

use std::collections::BTreeMap;

use crate::fault::FAMILIES;
use crate::oracle::Extent;
use crate::plan::Machine;
use crate::run::Outcome;

/// The records that brokers have acknowledged to any client.
pub(crate) const ACKNOWLEDGED: &str = "records acknowledged to all clients";
/// Those that the checks have judged at that moment.
pub(crate) const JUDGED_AT_FIRST: &str = "records judged when acknowledged";
/// Those that they have judged until the end of their run.
pub(crate) const JUDGED: &str = "records judged to the end";
/// What the sums of the others begin with. The reason follows.
pub(crate) const UNJUDGED: &str = "records not judged: ";
/// What the sums of the rules begin with that broke while another one was checked alone.
pub(crate) const IGNORED: &str = "ignored: ";

/// The sums of what the checks have covered in one run.
pub(super) fn sums_of_extent(extent: &Extent) -> BTreeMap<String, u64> {
    let sums = [
        (ACKNOWLEDGED, extent.records.all),
        (JUDGED_AT_FIRST, extent.records.judged_at_first),
        (JUDGED, extent.records.judged()),
        ("partitions that the model has forgotten", extent.forgotten),
        ("losses that the model has followed", extent.rewinds),
    ];

    let mut all = BTreeMap::from(sums.map(|(name, count)| (name.to_owned(), count)));
    for (reason, count) in &extent.records.unjudged {
        all.insert(format!("{UNJUDGED}{}", reason.name()), *count);
    }
    for ((call, result), count) in &extent.between_nodes {
        all.insert(format!("between nodes: {call}: {result}"), *count);
    }
    all
}

/// The other sums of one run by name.
pub(super) fn sums(outcome: &Outcome) -> BTreeMap<String, u64> {
    let result = &outcome.result;
    let counts = &outcome.counts;
    let disk = &result.disk;
    let net = &result.net;
    let nodes = &result.nodes;

    let sums: &[(&str, u64)] = &[
        ("records sent", counts.sent),
        ("records acknowledged", counts.acknowledged),
        ("records failed", counts.failed),
        ("records read", counts.read),
        ("fetches answered", counts.fetches),
        ("latest offsets told", counts.latest),
        ("rot: below the recovery point", counts.vouched_rot),
        ("recovery points compared with the disk", counts.witnesses),
        ("leader epochs compared with the files", counts.epochs),
        ("topics shown", counts.topics_shown),
        ("metadata: terms of controllers", counts.terms),
        ("metadata: batches compared", counts.batches_compared),
        ("metadata: snapshots compared", counts.snapshots_compared),
        ("faults in the plan", outcome.plan.faults.len() as u64),
        (
            "faults of nodes",
            outcome.plan.faults_of_nodes().count() as u64,
        ),
        ("acts in the plan", outcome.plan.acts.len() as u64),
        ("virtual seconds", result.simulated.as_secs()),
        ("events", result.events),
        ("polls", result.polls),
        (
            "disk: power losses with unsynced writes",
            disk.crashes_with_unsynced_writes,
        ),
        (
            "disk: power losses with unsynced names",
            disk.crashes_with_unsynced_names,
        ),
        ("disk: lost writes", disk.lost_writes),
        ("disk: torn writes", disk.torn_writes),
        ("disk: lost names", disk.lost_names),
        ("disk: failed syncs", disk.eio_syncs),
        ("disk: dropped dirty writes", disk.dropped_dirty),
        ("disk: failed writes", disk.eio_writes),
        ("disk: failed reads", disk.eio_reads),
        ("disk: failed names", disk.eio_names),
        ("disk: no space", disk.enospc),
        ("disk: short reads", disk.short_reads),
        ("disk: writes cut by a kill", disk.cut_writes),
        ("disk: misdirected writes", disk.misdirected),
        ("disk: syncs that lied", disk.lies),
        ("disk: replaced", disk.replaced),
        ("disk: not mounted", disk.unmounted),
        ("disk: faults of one file", disk.one_file),
        ("disk: power losses while a sync hung", disk.hung),
        ("disk: waits of a stalled disk", disk.stalled),
        ("disk: rotten bits", disk.rotten_bits),
        ("net: connections", net.connects),
        ("net: resets", net.resets),
        ("net: half open", net.half_open),
        ("net: held segments", net.held_segments),
        ("net: lost segments", net.lost_segments),
        ("net: connections held", net.connections_held),
        ("net: refused", net.refused),
        ("net: waits for a full window", net.window_full),
        ("node: starts", nodes.boots),
        ("node: kills", nodes.kills),
        ("node: power losses", nodes.power_losses),
        ("node: exits", nodes.exits),
        ("node: pauses", nodes.pauses),
        ("node: clock faults", nodes.clock_faults),
        ("node: descriptors denied", nodes.descriptors_denied),
    ];

    let mut all: BTreeMap<String, u64> = sums
        .iter()
        .map(|(name, count)| ((*name).to_owned(), *count))
        .collect();
    for (what, count) in &counts.did {
        all.insert(format!("did: {what}"), *count);
    }
    for (oracle, count) in &counts.looks {
        all.insert(format!("looks: {oracle}"), *count);
    }
    for (rule, count) in &counts.passed_over {
        all.insert(format!("{IGNORED}{rule}"), *count);
    }
    for (mark, count) in &result.marks {
        all.insert(format!("mark: {mark}"), *count);
    }
    for (site, count) in &result.buggified {
        all.insert(format!("buggify: {site}"), *count);
    }

    let plan = &outcome.plan;
    let faults = &plan.faults;
    for fault in faults {
        let name = match fault.machine() {
            machine if plan.is_broker(machine) => continue,
            Machine::Node(_) => "faults of separate controllers",
            Machine::Instance(..) => "faults of services",
            Machine::Client(_) => "pauses of clients",
        };
        *all.entry(name.to_owned()).or_default() += 1;
    }

    for family in FAMILIES {
        let is_of_family = |name: &str| family.kinds.iter().any(|kind| kind.name == name);
        let is_used = faults.iter().any(|fault| is_of_family(&fault.kind));
        all.insert(format!("runs with: {}", family.name), u64::from(is_used));
    }

    all
}
