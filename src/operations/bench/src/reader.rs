//! A task that fetches the partitions that one broker leads, and hands their batches to the ledger.
//! The positions are in the ledger, so the reader of a new leader goes on where the old one was.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, Codecs};
use milena_client::{ClientError, OffsetSpec};
use milena_rpc::{FetchSession, RpcClient};
use milena_types::{ErrorCode, Instant, Isolation, NodeId, Offset, PartitionIndex};
use milena_wire::messages::fetch_request::{
    FetchPartition, FetchRequest, FetchTopic, ForgottenTopic,
};
use milena_wire::messages::fetch_response::PartitionData;
use milena_wire::{Records, Str, TOPIC_IDS_SINCE};

use crate::batches::Content;
use crate::load::{Load, refusal};

/// How long a fetch waits for records. A reader notices that late that it has new partitions.
const MAX_WAIT: Duration = Duration::from_millis(100);
const FETCH_BYTES: i32 = 8 << 20;
const PARTITION_FETCH_BYTES: i32 = 1 << 20;

struct Reader {
    load: Arc<Load>,
    broker: NodeId,
    /// Whether the run is going on, so that the time of a fetch is a time of delivery.
    is_live: bool,
    connection: Option<RpcClient>,
    session: FetchSession<i32, Offset>,
    codecs: Codecs,
}

/// Reads until its task is aborted.
pub async fn run(load: Arc<Load>, broker: NodeId, is_live: bool) {
    let mut reader = Reader {
        load: load.clone(),
        broker,
        is_live,
        connection: None,
        session: FetchSession::default(),
        codecs: Codecs::new(),
    };

    loop {
        if let Err(error) = reader.fetch().await {
            reader.connection.take_if(|open| open.broken().is_some());
            load.recover_from(error).await;
        }
    }
}

impl Reader {
    async fn fetch(&mut self) -> Result<(), ClientError> {
        let positions = self.positions();
        if positions.is_empty() {
            self.load.runtime.sleep(MAX_WAIT).await;
            return Ok(());
        }

        let connection = match &self.connection {
            Some(connection) => connection.clone(),
            None => self.load.connect(self.broker).await?,
        };
        self.connection = Some(connection.clone());

        let version = connection
            .versions()
            .pick_up_to::<FetchRequest>(TOPIC_IDS_SINCE - 1)?;
        let request = self.request(positions);
        let response = connection.call_at(version, &request).await?;
        let now = self.load.now();

        let code =
            ErrorCode::from_wire(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
        if !self.session.handle_response(response.session_id, code) {
            return Ok(());
        }
        if code.is_error() {
            return Err(refusal("reading".to_owned(), response.error_code, None));
        }

        let mut result = Ok(());
        for topic in response.responses {
            for partition in topic.partitions {
                let accepted = self.accept(partition, now).await;
                result = result.and(accepted);
            }
        }
        result
    }

    /// The partitions that the broker leads, each with the next offset to read.
    fn positions(&self) -> Vec<(i32, Offset)> {
        let layout = self.load.layout();
        self.load.ledger.with_now(|ledger| {
            let mut positions = Vec::new();
            for (index, leader) in layout.leaders.iter().enumerate() {
                if *leader == self.broker {
                    positions.push((index as i32, ledger.position(index)));
                }
            }
            positions
        })
    }

    fn request(&mut self, positions: Vec<(i32, Offset)>) -> FetchRequest {
        let changes = self.session.next_request(positions);
        let mut request = FetchRequest {
            max_wait_ms: MAX_WAIT.as_millis() as i32,
            min_bytes: 1,
            max_bytes: FETCH_BYTES,
            session_id: changes.id,
            session_epoch: changes.epoch,
            ..FetchRequest::default()
        };

        let mut partitions = Vec::new();
        for (partition, offset) in changes.wanted {
            partitions.push(FetchPartition {
                partition,
                fetch_offset: offset.get(),
                partition_max_bytes: PARTITION_FETCH_BYTES,
                ..FetchPartition::default()
            });
        }
        if !partitions.is_empty() {
            request.topics.push(FetchTopic {
                topic: Str::from(&self.load.topic),
                partitions,
                ..FetchTopic::default()
            });
        }

        if !changes.forgotten.is_empty() {
            request.forgotten_topics_data.push(ForgottenTopic {
                topic: Str::from(&self.load.topic),
                partitions: changes.forgotten,
                ..ForgottenTopic::default()
            });
        }
        request
    }

    async fn accept(&mut self, fetched: PartitionData, now: Instant) -> Result<(), ClientError> {
        let known = usize::try_from(fetched.partition_index).ok();
        let Some(index) = known.filter(|index| *index < self.load.partitions) else {
            return Ok(());
        };

        match fetched.error_code {
            0 => {
                let bytes = fetched.records.and_then(Records::into_bytes);
                self.check(index, bytes.unwrap_or_default(), now)
            }
            code if code == ErrorCode::OffsetOutOfRange.code() => {
                Box::pin(self.skip_expired(index)).await
            }
            code => Err(refusal(format!("reading partition {index}"), code, None)),
        }
    }

    fn check(&mut self, index: usize, mut bytes: Bytes, now: Instant) -> Result<(), ClientError> {
        let load = &self.load;

        // The broker may return part of the last batch, which is fetched again.
        while let Some(batch) = Batch::split_first(&mut bytes)? {
            let content = load.template.recognise(&batch, &mut self.codecs);
            let offset = batch.header.base_offset;
            let next = batch.header.next_offset();
            let is_new = load
                .ledger
                .with_now(|ledger| ledger.read(index, offset, next, content));

            if is_new
                && self.is_live
                && let Content::Written(stamp) = content
            {
                let records = load.template.records();
                load.measurements
                    .with_now(|measured| measured.delivered(stamp.due, now, records));
            }
        }
        Ok(())
    }

    /// The position is outside the log. If retention has overtaken it, the reader goes on at the
    /// new start.
    async fn skip_expired(&mut self, index: usize) -> Result<(), ClientError> {
        let load = &self.load;
        let partition = PartitionIndex(index as i32);
        let isolation = Isolation::ReadUncommitted;
        let start = load
            .client
            .list_offsets(&load.topic, partition, OffsetSpec::Earliest, isolation)
            .await?;

        let has_moved = load
            .ledger
            .with(|ledger| ledger.expire(index, start.offset))
            .await;

        // Otherwise the log has lost its end. The ledger finds out which batches are gone.
        if !has_moved {
            load.runtime.sleep(MAX_WAIT).await;
        }
        Ok(())
    }
}
