//! A log that the test controls, in a world where tasks run and time passes only when the test says
//! so.

#![allow(clippy::disallowed_types, reason = "a test world may hold a bare lock")]

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, Compression};
use milena_runtime::{BoxFuture, Signal};
use milena_types::{LeaderEpoch, Offset};
use milena_world::SteppedWorld;

use super::board::{Asked, Rules};
use crate::{Answer, Coordinator, History, Log, LogError, Settings};

pub type Board = Coordinator<Rules>;
pub type Pending = BoxFuture<'static, Answer<Rules>>;

pub struct State {
    /// The batches with their first offsets.
    pub log: Vec<(Offset, Bytes)>,
    pub end: Offset,
    pub committed: Offset,
    epoch: LeaderEpoch,
    /// Whether the partition has learnt of the epoch.
    pub leads: bool,
    /// The reason why nothing can be written.
    pub is_full: bool,
    /// The reason why nothing can be read.
    pub unreadable: Option<&'static str>,
    pub reads_hang: bool,
    /// The next append fails although the disk has space when the state is loaded.
    pub fails_once: bool,
    pub appends: usize,
    pub loads: usize,
    pub jobs: Vec<String>,
    version: u64,
}

#[derive(Clone)]
pub struct World {
    stepped: SteppedWorld,
    state: Arc<Mutex<State>>,
    /// Raised whenever the test may have changed the state.
    changed: Arc<Signal>,
}

pub fn poll<T>(future: Pin<&mut (dyn Future<Output = T> + Send)>) -> Poll<T> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

impl World {
    /// A world with a coordinator that serves.
    pub fn serving() -> (World, Board) {
        let state = State {
            log: Vec::new(),
            end: Offset(0),
            committed: Offset(0),
            epoch: LeaderEpoch(4),
            leads: true,
            is_full: false,
            unreadable: None,
            reads_hang: false,
            fails_once: false,
            appends: 0,
            loads: 0,
            jobs: Vec::new(),
            version: 0,
        };

        let world = World {
            stepped: SteppedWorld::new(),
            state: Arc::new(Mutex::new(state)),
            changed: Arc::default(),
        };
        let board = world.start();
        world.settle();
        (world, board)
    }

    pub fn with<R>(&self, enter: impl FnOnce(&mut State) -> R) -> R {
        enter(&mut self.state.lock().expect("the lock is not poisoned"))
    }

    /// Starts a coordinator in the current epoch.
    pub fn start(&self) -> Board {
        let settings = Settings {
            commit_timeout: super::COMMIT_TIMEOUT,
            compression: Compression::None,
        };
        let epoch = self.with(|state| state.epoch);
        let log = Arc::new(EpochLog {
            world: self.clone(),
            epoch,
            seen: Mutex::new(0),
        });

        let runtime = self.stepped.runtime();
        Coordinator::start(
            &runtime,
            crate::Leadership {
                partition: "board-0".to_owned(),
                epoch: milena_types::LeaderEpoch(0),
            },
            Arc::new(Rules { jobs: self.clone() }),
            log,
            settings,
        )
    }

    /// Runs all tasks until they make no more progress.
    pub fn settle(&self) {
        self.changed.raise();
        self.stepped.settle();
    }

    /// Sends a request without giving the coordinator time.
    pub fn send(&self, board: &Board, request: Asked) -> Pending {
        Box::pin(board.call(request))
    }

    pub fn call(&self, board: &Board, request: Asked) -> Pending {
        let pending = self.send(board, request);
        self.settle();
        pending
    }

    /// Commits everything.
    pub fn commit(&self) {
        self.change(|state| state.committed = state.end);
    }

    pub fn change(&self, change: impl FnOnce(&mut State)) {
        self.with(|state| {
            change(state);
            state.version += 1;
        });
        self.settle();
    }

    /// Another node leads for a while and truncates what is not committed; then this one leads
    /// again.
    pub fn elect(&self) {
        self.change(|state| {
            state.epoch = LeaderEpoch(state.epoch.get() + 2);
            state.log.retain(|(base, _)| *base < state.committed);
            state.end = state.committed;
        });
    }

    pub fn pass(&self, span: Duration) {
        self.stepped.jump(span);
    }
}

/// The log in one leader epoch.
struct EpochLog {
    world: World,
    epoch: LeaderEpoch,
    seen: Mutex<u64>,
}

impl EpochLog {
    fn check(&self, state: &State) -> Result<(), LogError> {
        match () {
            () if self.epoch != state.epoch => Err(LogError::Fenced),
            () if !state.leads => Err(LogError::NotLeading),
            () => Ok(()),
        }
    }
}

fn unavailable<T>(reason: &str) -> Result<T, LogError> {
    Err(LogError::Unavailable(reason.to_owned()))
}

impl Log for EpochLog {
    fn history(&self) -> BoxFuture<'_, Result<Box<dyn History>, LogError>> {
        Box::pin(async {
            self.world.with(|state| {
                self.check(state)?;
                if state.is_full {
                    return unavailable("the disk is full");
                }

                state.loads += 1;
                let batches = state.log.clone();
                Ok(Box::new(Snapshot {
                    world: self.world.clone(),
                    batches,
                    end: state.end,
                }) as Box<dyn History>)
            })
        })
    }

    fn append(&self, batches: Vec<Batch>) -> BoxFuture<'_, Result<Offset, LogError>> {
        Box::pin(async {
            self.world.with(|state| {
                self.check(state)?;
                if state.is_full || std::mem::take(&mut state.fails_once) {
                    return unavailable("the disk is full");
                }

                let base = state.end;
                for batch in batches {
                    state.log.push((
                        state.end,
                        Bytes::from(batch.placed_at(state.end, self.epoch).concat()),
                    ));
                    state.end = state
                        .end
                        .plus(i64::from(batch.header.last_offset_delta) + 1);
                }

                state.appends += 1;
                Ok(base)
            })
        })
    }

    fn committed(&self) -> Result<Offset, LogError> {
        self.world
            .with(|state| self.check(state).map(|()| state.committed))
    }

    fn changed(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.world.changed.until(|| {
            let version = self.world.with(|state| state.version);
            let mut seen = self.seen.lock().expect("the lock is not poisoned");
            std::mem::replace(&mut *seen, version) != version
        }))
    }
}

/// A view of the log.
struct Snapshot {
    world: World,
    batches: Vec<(Offset, Bytes)>,
    end: Offset,
}

impl History for Snapshot {
    fn start(&self) -> Offset {
        Offset(0)
    }

    fn end(&self) -> Offset {
        self.end
    }

    fn read(&self, from: Offset) -> BoxFuture<'_, Result<Bytes, String>> {
        Box::pin(async move {
            self.world
                .changed
                .until(|| !self.world.with(|state| state.reads_hang))
                .await;
            if let Some(reason) = self.world.with(|state| state.unreadable) {
                return Err(reason.to_owned());
            }

            // two batches at a time
            let parts = self
                .batches
                .iter()
                .filter(|(base, _)| *base >= from)
                .take(2);
            Ok(Bytes::from(
                parts
                    .map(|(_, bytes)| &bytes[..])
                    .collect::<Vec<_>>()
                    .concat(),
            ))
        })
    }
}
