//! Chooses the drafts that a story tells.

use std::collections::{BTreeMap, BTreeSet};

use super::Scope;
use super::draft::{DETAIL, Draft, HINT, TURN};
use super::focus::Focus;
use crate::facts::Subject;

/// A draft that weighs less is left out, even if there is room.
const WEIGHT_MIN: f64 = 2.0;
/// The factor for a draft about something else than the failure. Only a surprise gets past it.
const ELSEWHERE: f64 = 0.25;
/// The factor for a draft about a followed record, or from just before the failure. It lifts a
/// detail into the story.
const CLOSE: f64 = 2.2;
/// How many drafts count as just before the failure.
const LAST_MAX: usize = 4;
/// The most drafts that say much the same, in the story of a failure.
const ALIKE_MAX: u32 = 5;
/// The same for drafts that are neither turns of the run nor close to the failure.
const ALIKE_ROUTINE_MAX: u32 = 2;

/// The drafts of the story, in the order of the run.
pub(super) fn choose(drafts: &[Draft], focus: &Focus, scope: &Scope) -> Vec<Draft> {
    let weight_min = if scope.is_detailed {
        DETAIL
    } else {
        WEIGHT_MIN
    };
    let mut candidates = weigh(drafts, focus);
    candidates.retain(|(index, weight)| {
        *weight >= weight_min && scope.events.contains(&drafts[*index].event)
    });

    // Each choice makes the drafts that are like it worth less.
    let mut chosen = BTreeSet::new();
    let mut taken: BTreeMap<Likeness, u32> = BTreeMap::new();
    while chosen.len() < scope.lines_max {
        let times_taken = |index: usize| taken.get(&likeness(&drafts[index])).copied().unwrap_or(0);
        let has_room = |(index, weight): &(usize, f64)| {
            let room = if *weight < TURN {
                ALIKE_ROUTINE_MAX
            } else {
                ALIKE_MAX
            };
            focus.failure.is_none() || times_taken(*index) < room
        };
        candidates.retain(|candidate| !chosen.contains(&candidate.0) && has_room(candidate));

        let worth = |(index, weight): &(usize, f64)| weight / f64::from(1 + times_taken(*index));
        let Some(&(best, _)) = candidates
            .iter()
            .max_by(|one, other| worth(one).total_cmp(&worth(other)))
        else {
            break;
        };
        chosen.insert(best);
        *taken.entry(likeness(&drafts[best])).or_default() += 1;
    }

    let causes = Vec::from_iter(chosen.iter().filter_map(|index| drafts[*index].cause));
    chosen.extend(causes);
    with_requests(drafts, chosen)
}

type Likeness<'d> = (&'static str, &'d str, bool);

fn likeness(draft: &Draft) -> Likeness<'_> {
    // All nodes complain alike of one cause.
    let is_complaint = matches!(draft.kind, "refusal" | "warning");
    let machine = if is_complaint { "" } else { &draft.machine };
    (draft.kind, machine, draft.is_surprise)
}

/// The index of each draft with its weight for this focus. Of two equal ones, the later is chosen.
fn weigh(drafts: &[Draft], focus: &Focus) -> Vec<(usize, f64)> {
    let last = just_before_failure(drafts, focus);
    let mut seen = BTreeSet::new();
    let has_totals = focus.subjects.is_empty() && drafts.iter().any(|draft| draft.kind == "totals");

    let mut weights = Vec::new();
    for (index, draft) in drafts.iter().enumerate() {
        let mut weight = draft.weight;

        // What nodes do among themselves matters only if something has failed.
        let is_backstage = matches!(
            draft.kind,
            "warning"
                | "state"
                | "role"
                | "unsynced files"
                | "rename"
                | "removal"
                | "ShareGroupHeartbeat"
        ) || draft.subjects.contains(&Subject::Quorum);
        let is_hidden = is_backstage && focus.failure.is_none() && !draft.is_surprise;
        let is_in_totals = has_totals && draft.weight <= TURN && draft.rows.len() > 1;
        if !focus.concerns(draft) || is_hidden || is_in_totals {
            weight *= ELSEWHERE;
        }

        // In a run that has not failed, the steps of a healthy cluster only hide the rest.
        let is_followed =
            focus.follows(draft) && (focus.failure.is_some() || draft.weight > DETAIL);
        if is_followed || last.contains(&index) {
            weight *= CLOSE;
        }

        // The first surprise of a kind is often the cause of the others.
        if draft.kind == "failure"
            || (draft.is_surprise && focus.concerns(draft) && seen.insert(likeness(draft)))
        {
            weight *= CLOSE * CLOSE;
        }
        weights.push((index, weight));
    }
    weights
}

/// The last drafts of the machine that has failed, and the last ones about what it has failed on.
fn just_before_failure(drafts: &[Draft], focus: &Focus) -> BTreeSet<usize> {
    if focus.failure.is_none() {
        return BTreeSet::new();
    }

    let mut newest_first =
        Vec::from_iter((0..drafts.len()).filter(|index| drafts[*index].weight > 0.0));
    newest_first
        .retain(|index| focus.concerns(&drafts[*index]) && drafts[*index].kind != "failure");
    newest_first.sort_by_key(|index| std::cmp::Reverse(drafts[*index].last));

    // Each kind of draft has its own room, or the most talkative one would take it all.
    let (hints, others): (Vec<usize>, Vec<usize>) = newest_first
        .into_iter()
        .partition(|index| drafts[*index].weight == HINT);
    let is_on_subject =
        |index: &&usize| !focus.subjects.is_empty() && !drafts[**index].subjects.is_empty();

    // A client may notice what the node that has answered it last has done.
    let answering = others
        .iter()
        .find(is_on_subject)
        .map(|index| &drafts[*index].machine);
    let is_on_machine = |index: &&usize| {
        let machine = &drafts[**index].machine;
        *machine == focus.machine || Some(machine) == answering
    };

    let mut last = BTreeSet::new();
    last.extend(hints.iter().filter(is_on_machine).take(LAST_MAX));
    last.extend(others.iter().filter(is_on_machine).take(LAST_MAX));
    last.extend(others.iter().filter(is_on_subject).take(LAST_MAX));
    last
}

/// A reply is drawn with its request. That gets a line of its own if something comes between them.
fn with_requests(drafts: &[Draft], mut chosen: BTreeSet<usize>) -> Vec<Draft> {
    let mut merged = BTreeMap::new();
    for reply in chosen.clone() {
        let Some(request) = drafts[reply].request else {
            continue;
        };
        let between = drafts[request].event + 1..drafts[reply].event;
        let is_apart = chosen.iter().any(|other| {
            between.contains(&drafts[*other].event) && drafts[*other].request.is_none()
        });

        if is_apart {
            chosen.insert(request);
        } else if !chosen.contains(&request) {
            merged.insert(reply, request);
        }
    }

    let mut story = Vec::new();
    for index in chosen {
        let mut draft = drafts[index].clone();
        if let Some(request) = merged.get(&index) {
            draft.rows = [drafts[*request].rows.clone(), draft.rows].concat();
        }
        story.push(draft);
    }
    story.sort_by_key(|draft| (draft.event, draft.kind != "fenced"));
    story
}
