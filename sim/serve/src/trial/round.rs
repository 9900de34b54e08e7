//! The state of one run of the program on a new cluster, and its feeder.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, Producer, ProducerConfig, ProducerRecord};
use milena_runtime::sync::{Mutex, mpsc};

use super::input::WAVES;
use super::look::{Decoded, Ending};
use super::process::Process;
#[cfg(feature = "registry")]
use super::schemas::Schemas;
use super::{TestOptions, Trial};
use crate::Served;
use crate::aim::{Caught, Point, Trap};
use crate::judge::{Event, Finding, Peer};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// The time between two polls where the program must not get far.
pub(super) const MOMENT: Duration = Duration::from_millis(4);
/// The time between two waves of input.
pub(super) const WAVE_INTERVAL: Duration = Duration::from_millis(80);
/// A round may take this many times the patience.
const PATIENCES_MAX: u32 = 5;

pub(super) struct Round {
    pub trial: Arc<Trial>,
    pub served: Served,
    pub client: Client,
    pub folder: PathBuf,

    pub copies: RefCell<Vec<Life>>,
    /// A free port for each copy, if a script drives the program.
    pub ports: Vec<u16>,
    pub endings: RefCell<BTreeMap<Peer, Ending>>,
    /// How many pauses hold the program.
    pub pauses: Cell<u32>,

    /// The input as it is sent, with the schema ids of this round.
    pub records: Vec<ProducerRecord>,
    /// How many of them, and how many waves, have been fed.
    pub fed: Cell<usize>,
    pub fed_waves: Cell<usize>,
    /// The lines of the driving script, once it has ended.
    pub accepted: RefCell<Option<Vec<String>>>,
    feeder: Producer,
    #[cfg(feature = "registry")]
    pub schemas: Option<Schemas>,
    pub decoded: RefCell<Decoded>,
    /// Held during a glance, since all queries print to one file.
    pub glancing: Mutex<()>,

    /// Whether nothing has disturbed the program so far.
    pub is_quiet: Cell<bool>,
    /// Whether the fault has met what it is aimed at.
    pub has_struck: Cell<bool>,
    /// Whether the fault has begun and is not over.
    pub is_striking: Cell<bool>,
    /// The latest progress that the wire does not show.
    pub progress_at: Cell<Duration>,
    /// When the user was last told what the round waits for.
    pub told_at: Cell<Duration>,

    /// What the user should know even if the round passes.
    pub remarks: RefCell<BTreeSet<String>>,
    pub tally: RefCell<Tally>,
    /// What the page opens at.
    pub finding: RefCell<Option<Finding>>,
}

/// What a round has counted.
#[derive(Clone, Copy, Default)]
pub(super) struct Tally {
    pub examined_commits: usize,
    pub doubled_results: usize,
}

/// The state of a copy.
pub(super) enum Life {
    Down,
    Running(Process),
    /// It has exited with status 0.
    Finished,
    /// It is not meant to run.
    ScaledAway,
}

impl Round {
    pub fn new(trial: Arc<Trial>, served: Served, folder: PathBuf) -> Round {
        let client = served.client();
        Round {
            copies: RefCell::new((0..trial.options.copies).map(|_| Life::Down).collect()),
            ports: Vec::new(),
            endings: RefCell::default(),
            pauses: Cell::new(0),
            records: trial
                .input
                .records
                .iter()
                .map(|record| record.plain.clone())
                .collect(),
            fed: Cell::new(0),
            fed_waves: Cell::new(0),
            accepted: RefCell::default(),
            feeder: Producer::new(&client, ProducerConfig::default()),
            #[cfg(feature = "registry")]
            schemas: None,
            decoded: RefCell::default(),
            glancing: Mutex::default(),
            is_quiet: Cell::new(true),
            has_struck: Cell::new(false),
            is_striking: Cell::new(false),
            progress_at: Cell::default(),
            told_at: Cell::default(),
            remarks: RefCell::default(),
            tally: RefCell::default(),
            finding: RefCell::default(),
            trial,
            served,
            client,
            folder,
        }
    }

    /// Does all that comes before the program's start.
    pub async fn prepare(&mut self) -> Result<(), String> {
        let options = &self.trial.options;

        // This creates the topic of the coordinators. Clients back off for seconds if it is missing.
        let warmed_up = self.client.committed_offsets(&["milena-sim"]).await;
        warmed_up.map_err(|error| format!("the cluster has no coordinator: {error}"))?;

        if options.drive.is_some() {
            self.ports =
                free_ports(options.copies).map_err(|error| format!("no port is free: {error}"))?;
        }
        if let Some(setup) = &options.setup
            && let Some(failure) = self.run_script("setup", setup).await?.failure
        {
            return Err(failure);
        }

        #[cfg(feature = "registry")]
        if options.extras.registry_port.is_some() {
            let schemas = Schemas::open(&self.served).await?;
            for schema in &options.schemas {
                let applied = schemas
                    .apply(schema, &self.trial.input, &mut self.records)
                    .await;
                applied.map_err(|why| format!("--schema {}: {why}", schema.subject))?;
            }
            self.schemas = Some(schemas);
        }

        // Only the program's own calls count.
        self.served.lock().registry_port.is_used = false;
        Ok(())
    }

    pub fn options(&self) -> &TestOptions {
        &self.trial.options
    }

    /// Whether the program gets its input from us, through topics.
    pub fn is_fed(&self) -> bool {
        !self.records.is_empty()
    }

    pub fn time_limit(&self) -> Duration {
        self.options().patience * PATIENCES_MAX
    }

    pub async fn sleep(&self, span: Duration) {
        self.served.cluster.world.sleep(span).await;
    }

    /// Waits for at most `limit`, and returns whether the condition has come true.
    pub async fn wait(&self, limit: Duration, is_true: impl Fn() -> bool) -> bool {
        let deadline = self.served.elapsed() + limit;
        while !is_true() && self.served.elapsed() < deadline {
            self.sleep(MOMENT).await;
        }
        is_true()
    }

    /// The time and the process of the latest event of a kind.
    pub fn latest(&self, is_meant: fn(&Event) -> bool) -> Option<(Duration, Peer)> {
        let events = &self.served.aim.lock().transcript.events;
        let event = events.iter().rfind(|event| is_meant(event))?;
        Some((event.at, event.sender.peer))
    }

    /// Stops each exchange at `point`, until the receiver is dropped.
    pub fn set_trap(&self, point: Point) -> mpsc::UnboundedReceiver<Caught> {
        let (caught, receiver) = mpsc::unbounded_channel();
        self.served.aim.lock().trap = Some(Trap { point, caught });
        receiver
    }

    pub fn mark_struck(&self) {
        self.is_quiet.set(false);
        self.has_struck.set(true);
    }

    pub fn remark(&self, clause: String) {
        self.remarks.borrow_mut().insert(clause);
    }

    /// Feeds the waves before `end` one by one.
    pub async fn feed_until(&self, end: usize) -> Result<(), String> {
        while self.fed.get() < self.trial.input.count_before(end) {
            self.feed_at_once(1).await?;
            self.sleep(WAVE_INTERVAL).await;
        }
        Ok(())
    }

    /// Feeds the next `waves` together. If this is cancelled, the next call makes up for it.
    pub async fn feed_at_once(&self, waves: usize) -> Result<(), String> {
        self.fed_waves.update(|fed| WAVES.min(fed + waves));
        let end = self.trial.input.count_before(self.fed_waves.get());
        self.write(&self.records[self.fed.get()..end]).await
    }

    pub async fn write(&self, records: &[ProducerRecord]) -> Result<(), String> {
        let failed = |error| format!("the input cannot be written: {error}");
        let mut deliveries = Vec::new();
        for record in records {
            deliveries.push(self.feeder.send(record.clone()).await.map_err(failed)?);
            self.fed.update(|count| count + 1);
        }
        for delivery in deliveries {
            delivery.await.map_err(failed)?;
        }

        self.mark_progress();
        Ok(())
    }
}

fn free_ports(count: u16) -> io::Result<Vec<u16>> {
    let bound = (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
    let listeners = bound.collect::<io::Result<Vec<_>>>()?;
    listeners
        .iter()
        .map(|listener| Ok(listener.local_addr()?.port()))
        .collect()
}
