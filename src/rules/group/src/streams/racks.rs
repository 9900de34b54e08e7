//! Where the processes of an application run, according to their client tags. The group's
//! `streams.rack.aware.assignment.tags` has the keys that count.

use std::collections::BTreeMap;

use milena_wire::Str;
use milena_wire::messages::streams_group_heartbeat_response::Status;

use super::layout::StatusCode;
use super::member::Member;
use crate::text::Quoted;

/// The first version of the heartbeat whose clients know the status for missing tags.
pub(super) const MISSING_TAGS_SINCE: i16 = 1;

/// For each key, the value of each process as a number. Processes without the key count as one
/// more rack.
pub(super) struct Racks(Vec<Vec<usize>>);

impl Racks {
    /// `processes` has one member of each process.
    pub(super) fn new(processes: &[&Member], keys: &[String]) -> Racks {
        let mut racks = Vec::new();
        for key in keys {
            let mut numbers = BTreeMap::new();
            let mut values = Vec::new();
            for (process, member) in processes.iter().enumerate() {
                values.push(*numbers.entry(tag(member, key)).or_insert(process));
            }
            racks.push(values);
        }
        Racks(racks)
    }

    /// For how many keys `process` has the same value as one of the processes in `holders`.
    pub(super) fn overlap(&self, process: usize, holders: &[usize]) -> usize {
        self.0
            .iter()
            .filter(|values| {
                holders
                    .iter()
                    .any(|holder| values[*holder] == values[process])
            })
            .count()
    }

    /// The lowest overlap that any other process has with `holders`.
    pub(super) fn least_overlap(&self, holders: &[usize]) -> usize {
        let processes = self.0.first().map_or(0, Vec::len);
        let mut least = self.0.len();
        for process in 0..processes {
            least = least.min(self.overlap(process, holders));
            if least == 0 {
                break;
            }
        }
        least
    }
}

/// The status for a member that lacks some of the `keys`. It gets tasks nevertheless.
pub(super) fn missing_tags(member: &Member, keys: &[String]) -> Option<Status> {
    let missing: Vec<&str> = keys
        .iter()
        .map(String::as_str)
        .filter(|key| tag(member, key).is_none())
        .collect();
    if missing.is_empty() {
        return None;
    }

    let detail = format!(
        "The group places standbys by client tags that this member lacks: {}. \
         Set client.tag.KEY for each.",
        Quoted(&missing.join(", "))
    );
    Some(StatusCode::MissingClientTags.with(detail))
}

fn tag<'a>(member: &'a Member, key: &str) -> Option<&'a Str> {
    let mut tags = member.profile.client_tags.iter();
    tags.find(|tag| tag.key == key).map(|tag| &tag.value)
}
