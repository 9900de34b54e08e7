//! The layers of events. A kind that is not listed here belongs to the engine: tasks, timers,
//! random numbers.

use std::fmt;
use std::str::FromStr;

/// The layer of a moment.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Layer {
    /// Client operations and results, faults, starts and ends of nodes, leaders, progress of
    /// partitions.
    Story,
    /// Requests and replies, connections.
    Wire,
    /// Files: writes, syncs, names.
    Disk,
    /// Events of each partition's replication core.
    Replica,
    /// Log messages of nodes.
    Log,
    /// Tasks, timers, random numbers.
    Engine,
}

impl Layer {
    /// All layers.
    pub const ALL: [Layer; 6] = [
        Layer::Story,
        Layer::Wire,
        Layer::Disk,
        Layer::Replica,
        Layer::Log,
        Layer::Engine,
    ];

    fn word(self) -> &'static str {
        match self {
            Layer::Story => "story",
            Layer::Wire => "wire",
            Layer::Disk => "disk",
            Layer::Replica => "replica",
            Layer::Log => "log",
            Layer::Engine => "engine",
        }
    }
}

impl fmt::Display for Layer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

impl FromStr for Layer {
    type Err = ();
    fn from_str(word: &str) -> Result<Layer, ()> {
        Layer::ALL
            .into_iter()
            .find(|layer| layer.word() == word)
            .ok_or(())
    }
}

/// The layer of a kind of event, before its data is decoded.
pub(super) fn layer_of(kind: &str) -> Layer {
    match kind {
        "op" | "fault" | "heal" | "serves" | "ended" | "boot" | "kill" | "power-loss" | "died"
        | "crash" | "exit" | "pause" | "resume" | "drift" | "wall-jump" | "link" | "disk-fault"
        | "disk-heal" | "disk-stall" | "disk-go" | "disk-size" | "disk-speed" | "disk-rot"
        | "disk-evict" | "disk-new" | "disk-plant" | "disk-remove" | "abandoned" | "failure"
        | "reset-both" | "descriptor-limit" | "no-descriptor" | "scenario" | "task-held"
        | "task-released" | "lane-blocked" | "lane-free" | "skip" | "program" | "untrue"
        | "metadata" | "controls" => Layer::Story,
        "connect" | "syn" | "accept" | "refused" | "unanswered" | "fin" | "reset"
        | "recv-error" | "recv-end" | "listen" | "unlisten" => Layer::Wire,
        "error" | "warn" | "info" | "debug" | "trace" => Layer::Log,
        _ => Layer::Engine,
    }
}
