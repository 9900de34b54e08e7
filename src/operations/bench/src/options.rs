//! What a run writes and reads, and the limits of that.

use std::time::Duration;

use milena_client::Acks;

use crate::Problem;
use crate::batches::{BatchLimit, Template};

/// The default of Kafka's `socket.request.max.bytes`.
const REQUEST_BYTES_MAX: usize = 100 << 20;
const DURATION_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The options of a run. Counts, the rate and the duration must not be zero.
pub struct Options {
    /// How long to measure.
    pub duration: Duration,
    /// How long to write before the measurement.
    pub warm_up: Duration,
    /// Records a second. `None`: as many as the cluster takes.
    pub rate: Option<u32>,

    /// The size of a record's value.
    pub record_size: usize,
    /// How full a batch is.
    pub batch_limit: BatchLimit,
    /// The batches in a request, each for another partition.
    pub request_batches: u16,
    /// The connections that write to each leader.
    pub connections: u16,
    /// The requests in flight on each connection.
    pub in_flight: u16,
    /// All replicas or the leader. A run needs acknowledgements.
    pub acks: Acks,

    /// `None`: a random name.
    pub topic: Option<String>,
    /// The partitions of a new topic.
    pub partitions: i32,
    /// `None`: the broker's default.
    pub replication_factor: Option<i16>,
    /// The settings of a new topic.
    pub settings: Vec<(String, String)>,
    /// Whether a new topic stays after the run.
    pub keep: bool,
    /// Whether the topic must exist already. Otherwise it must not.
    pub existing: bool,

    /// When the records are read and checked.
    pub read_back: ReadBack,
    /// Limits the check to the newest records, about this many bytes.
    pub check_last: Option<u64>,
}

/// When the records are read and checked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ReadBack {
    /// While they are written, which also gives the latency of delivery.
    Live,
    /// After the run, so that writes are measured alone.
    After,
}

impl Options {
    /// Refuses options that do not fit together.
    pub(crate) fn check(&self, template: &Template) -> Result<(), Problem> {
        if self.duration.max(self.warm_up) > DURATION_MAX {
            return Err("--duration and --warm-up can be 7d at most".to_owned());
        }

        let request_bytes = template.batch_bytes() * usize::from(self.request_batches);
        if request_bytes > REQUEST_BYTES_MAX {
            return Err(format!(
                "a request would have {request_bytes} bytes, but can have {REQUEST_BYTES_MAX} at most"
            ));
        }

        let request_records = template.records() * u64::from(self.request_batches);
        if let Some(rate) = self.rate
            && f64::from(rate) * self.duration.as_secs_f64() < request_records as f64
        {
            return Err(format!(
                "--rate {rate} is too low for requests of {request_records} records; lower \
                 --batch-records"
            ));
        }

        if self.check_last.is_some() && self.read_back == ReadBack::Live {
            return Err("--check-last needs --read-back after".to_owned());
        }

        Ok(())
    }
}
