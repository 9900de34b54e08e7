//! The typed side of events. The text of an event is for people. A program that reads a run takes
//! the [`Fact`] that follows the event in the list, and never parses that text.
//!
//! Facts exist only in a recorded run, are not part of the hash, and cause nothing. The list keeps
//! them serialised, because the crates above the world bring types of their own.

use std::io;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::trace::{Data, Event, FACT};
use crate::volume::faults::{DiskEffect, DiskOp};

/// A value that describes an event.
pub trait Fact: Serialize + DeserializeOwned {
    /// Tells this type from the other facts of a run.
    const NAME: &'static str;
}

/// The fact that describes `events[index]`, if it has one of this type.
pub fn fact_of<F: Fact>(events: &[Event], index: usize) -> Option<F> {
    let next = events.get(index + 1)?;
    let Data::Bytes(bytes) = &next.data else {
        return None;
    };
    if next.kind != FACT || next.detail != F::NAME {
        return None;
    }
    Some(serde_json::from_slice(bytes).expect("a fact was written from its type"))
}

/// What the world has done to a machine, or for it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum WorldFact {
    /// A task begins.
    Spawned {
        /// The number that its events have.
        task: u64,
        /// Its name.
        name: String,
    },
    /// A process starts.
    Booted,
    /// The process gets SIGKILL.
    Killed,
    /// The machine loses power.
    PowerLost,
    /// The process is frozen.
    Paused,
    /// The process goes on.
    Resumed,
    /// The wall clock jumps by this many milliseconds.
    ClockJumped(i64),
    /// The process needs a file descriptor, and has reached its limit.
    NoDescriptor,
    /// The link in one direction between two machines changes.
    Link {
        /// The sender.
        from: String,
        /// The receiver.
        to: String,
        /// How it behaves from now on.
        state: LinkState,
    },
    /// One end of a connection sends the bytes of the event.
    Sent(ConnectionEnd),
    /// One end of a connection receives this many bytes.
    Received(ConnectionEnd, usize),
    /// One end of a connection ends, or learns that the other one has.
    Closed(ConnectionEnd, Closing),
    /// A disk operation begins.
    DiskBegan {
        /// The path of the disk.
        disk: String,
        /// The path on that disk. It is empty for a sync, whose event lists its files.
        path: String,
        /// What is done to it.
        action: DiskAction,
    },
    /// The disk operation that is the cause of this event ends.
    DiskEnded(Option<DiskError>),
    /// A fault or a repair changes the disk with this path.
    DiskChanged(String, DiskChange),
    /// The running task reaches a `sometimes!` or `reachable!` mark.
    Marked(String),
    /// A `buggify!` site fires in the running task.
    Buggified(String),
    /// The run fails.
    Failed,
}

impl Fact for WorldFact {
    const NAME: &'static str = "world";
}

/// How a link behaves.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum LinkState {
    /// Everything passes in the usual time.
    Sound,
    /// Nothing passes.
    Blocked,
    /// Only small writes pass.
    DropsLargePackets,
    /// Everything passes, but late.
    Slow,
}

/// One end of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ConnectionEnd {
    /// The number of the connection.
    pub connection: u64,
    /// Whether this end has connected. The other one has listened.
    pub is_client: bool,
}

impl ConnectionEnd {
    /// The world numbers the sides of a connection, and begins with the one that has connected.
    pub(crate) fn new(connection: u64, side: usize) -> ConnectionEnd {
        ConnectionEnd {
            connection,
            is_client: side == 0,
        }
    }
}

/// How an end of a connection ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Closing {
    /// It sends no more, or resets the connection.
    Own,
    /// Its peer sends no more.
    PeerEnded,
    /// It gets a reset.
    PeerReset,
    /// Its peer has acknowledged nothing for too long.
    TimedOut,
    /// A fault resets both ends.
    Fault,
}

/// What a disk operation does.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum DiskAction {
    /// It writes the bytes of its event at this position.
    Write(u64),
    /// It renames the path to this one.
    Rename(String),
    /// It creates a directory.
    CreateDirectory,
    /// It removes a file or a directory.
    Remove,
    /// Any other operation.
    Other(DiskOp),
}

/// Why a disk operation has failed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum DiskError {
    /// The path does not exist.
    NotFound,
    /// The path exists already.
    Exists,
    /// The disk is full.
    Full,
    /// At least one file of a sync is not synced.
    NotSynced,
    /// Any other error, such as EIO.
    Other,
}

impl DiskError {
    pub(crate) fn of(kind: io::ErrorKind) -> DiskError {
        match kind {
            io::ErrorKind::NotFound => DiskError::NotFound,
            io::ErrorKind::AlreadyExists => DiskError::Exists,
            io::ErrorKind::StorageFull => DiskError::Full,
            _ => DiskError::Other,
        }
    }
}

/// What a fault or a repair does to a disk.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum DiskChange {
    /// Some of these operations will have this effect.
    Faulty(DiskOp, DiskEffect),
    /// No operation ends from now on.
    Stalled,
    /// Operations end again.
    Unstalled,
    /// It gets a limit on its size.
    Limited,
    /// A bit of this file flips.
    Corrupted(String),
    /// This file gets other content.
    Overwritten(String),
    /// This file is removed.
    Removed(String),
    /// The next start will not find it.
    Unmounted,
    /// An empty disk takes its place.
    Replaced,
}
