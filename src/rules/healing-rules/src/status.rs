//! What healing plans and does, as the active controller tells its clients.

use crate::placement::Cause;
use milena_config::{HealingHold, HealingMode};
use milena_types::NodeId;
use serde::{Deserialize, Serialize};

/// The result of the latest round.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Status {
    /// `milena.healing.mode`.
    pub mode: String,
    /// `milena.healing.hold`.
    pub hold: String,
    /// The serving brokers whose disks are unknown.
    pub unmeasured: Vec<i32>,
    /// What is wrong, the most urgent first.
    pub problems: Vec<Problem>,
    /// The moves in progress, and the first planned ones of each problem.
    pub moves: Vec<MoveStatus>,
}

/// One cause for moves.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Problem {
    /// `absent:3`, `disk:2`, `racks` or `new:6`; without moves also `sick:4`, `aside:4` or `no-rack`.
    pub id: String,
    /// What is wrong.
    pub reason: String,
    /// The number of moves that have not begun.
    pub planned: usize,
    /// The number of moves in progress.
    pub moving: usize,
    /// The bytes that both kinds must still copy.
    pub bytes: u64,
    /// Whether a person has approved the repair.
    pub is_approved: bool,
    /// Whether some of its moves stand still.
    pub is_stalled: bool,
    /// Why no move starts.
    pub waits: Option<String>,
    /// Why the moves will not end the problem.
    pub obstacles: Vec<String>,
}

/// The move of one partition.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct MoveStatus {
    /// The id of its problem.
    pub problem: String,
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The replicas before.
    pub from: Vec<i32>,
    /// The replicas afterwards.
    pub to: Vec<i32>,
    /// The bytes that it copies.
    pub bytes: u64,
    /// How many of them have arrived; `None` if it has not begun.
    pub copied: Option<u64>,
}

/// A part of a [`Status`] that is small enough for one value of an answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "item", rename_all = "snake_case")]
#[non_exhaustive]
pub enum StatusItem {
    /// The status without problems and moves. It comes first.
    Head(Status),
    /// A problem.
    Problem(Problem),
    /// A move.
    Move(MoveStatus),
    /// An item of a later release.
    #[serde(other)]
    Other,
}

impl Status {
    /// Whether healing makes no plans.
    pub fn is_off(&self) -> bool {
        self.mode == HealingMode::Off.name()
    }

    /// Whether an operator has paused or cancelled it.
    pub fn is_paused(&self) -> bool {
        self.hold != HealingHold::None.name()
    }

    /// The words for `milena.healing.approved` with which a person approves this plan; none if no
    /// move is planned. They name the problems that have moves, and the brokers that are away.
    pub fn approvals(&self) -> Vec<String> {
        if self.problems.iter().all(|problem| problem.planned == 0) {
            return Vec::new();
        }

        let mut words = Vec::new();
        for problem in &self.problems {
            if problem.planned + problem.moving > 0 {
                words.push(problem.id.clone());
            }
            if let Some(Cause::Absent(id)) = Cause::parse(&problem.id) {
                words.push(known_away(id));
            }
        }
        words
    }

    /// The items of an answer.
    pub fn into_items(mut self) -> Vec<StatusItem> {
        let problems = std::mem::take(&mut self.problems);
        let moves = std::mem::take(&mut self.moves);

        let mut items = vec![StatusItem::Head(self)];
        items.extend(problems.into_iter().map(StatusItem::Problem));
        items.extend(moves.into_iter().map(StatusItem::Move));
        items
    }

    /// The status in the items of an answer.
    pub fn from_items(items: Vec<StatusItem>) -> Status {
        let mut status = Status::default();
        for item in items {
            match item {
                StatusItem::Head(head) => status = head,
                StatusItem::Problem(problem) => status.problems.push(problem),
                StatusItem::Move(planned) => status.moves.push(planned),
                StatusItem::Other => {}
            }
        }
        status
    }
}

/// The word of an approval which says that the person knew that a broker was away. It does not let
/// healing replace that broker.
pub(crate) fn known_away(id: NodeId) -> String {
    format!("away:{id}")
}
