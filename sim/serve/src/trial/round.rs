//! The state of one run of the program on a new cluster, and its feeder.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, Producer, ProducerConfig, ProducerRecord};

use super::process::Process;
use super::{TestOptions, Trial};
use crate::Served;
use crate::judge::Finding;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// The time between two waves of input.
pub(super) const WAVE_INTERVAL: Duration = Duration::from_millis(80);

pub(super) struct Round {
    pub trial: Arc<Trial>,
    pub served: Served,
    pub client: Client,
    pub folder: PathBuf,
    pub copies: RefCell<Vec<Life>>,
    /// Whether no fault has struck so far.
    pub is_quiet: Cell<bool>,
    /// Whether the fault has begun and is not over.
    pub is_striking: Cell<bool>,
    /// The latest progress that the wire does not show.
    pub progress_at: Cell<Duration>,
    /// When the user was last told what the round waits for.
    pub told_at: Cell<Duration>,
    /// What the page opens at.
    pub finding: RefCell<Option<Finding>>,
    feeder: Producer,
}

/// The state of a copy.
pub(super) enum Life {
    Down,
    Running(Process),
    /// It has exited with status 0.
    Finished,
}

impl Round {
    pub fn new(trial: Arc<Trial>, served: Served, folder: PathBuf) -> Round {
        let client = served.client();
        Round {
            copies: RefCell::new((0..trial.options.copies).map(|_| Life::Down).collect()),
            feeder: Producer::new(&client, ProducerConfig::default()),
            trial,
            served,
            client,
            folder,
            is_quiet: Cell::new(true),
            is_striking: Cell::new(false),
            progress_at: Cell::default(),
            told_at: Cell::default(),
            finding: RefCell::default(),
        }
    }

    pub fn options(&self) -> &TestOptions {
        &self.trial.options
    }

    pub async fn sleep(&self, span: Duration) {
        self.served.cluster.world.sleep(span).await;
    }

    pub async fn feed(&self, waves: Range<usize>) -> Result<(), String> {
        for wave in waves {
            self.write(self.trial.input.waves(wave..wave + 1, self.options()))
                .await?;
            self.sleep(WAVE_INTERVAL).await;
        }
        Ok(())
    }

    pub async fn write(&self, records: Vec<ProducerRecord>) -> Result<(), String> {
        let failed = |error| format!("the input cannot be written: {error}");
        let mut deliveries = Vec::new();
        for record in records {
            deliveries.push(self.feeder.send(record).await.map_err(failed)?);
        }
        for delivery in deliveries {
            delivery.await.map_err(failed)?;
        }

        self.mark_progress();
        Ok(())
    }
}
