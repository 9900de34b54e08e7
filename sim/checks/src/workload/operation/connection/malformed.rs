//! A client that produces invalid batches with one or two errors each. Kafka's replies were
//! determined with its own classes (`src/protocol/batch/tests/verdicts.rs`). Nothing of these
//! batches may get into a log.

use std::time::Duration;

use bytes::Bytes;
use milena_batch::{BatchBuilder, Compression, HEADER_LEN, PREFIX, compress, crc32c};
use milena_rpc::RpcConfig;
use milena_runtime::Runtime;
use milena_types::{ErrorCode, Offset, Timestamp};
use milena_wire::messages::produce_request::ProduceRequest;

use crate::observation::Observation;
use crate::plan::typed::{arguments, words};
use crate::plan::{NODE, PORT, Plan};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::Partition;

/// How long it waits for its connection and the reply.
const TIMEOUT: Duration = Duration::from_secs(10);
/// A version of Produce with topic names.
const VERSION: i16 = 9;
/// The positions of fields in a batch header.
const LENGTH_AT: usize = 8;
const MAGIC_AT: usize = 16;
const CRC_AT: usize = 17;
const ATTRIBUTES_AT: usize = 21;
const COUNT_AT: usize = 57;
/// The positions in its first record, whose length and timestamp take one byte each.
const SIZE_AT: usize = HEADER_LEN;
const KEY_LENGTH_AT: usize = HEADER_LEN + 4;

/// The kinds with correct length and checksum.
const SEALED: &[Flaw] = &[
    Flaw::Count,
    Flaw::Control,
    Flaw::Trailing,
    Flaw::NegativeLength,
    Flaw::WideLength,
    Flaw::GzipTwice,
    Flaw::Lz4AndMore,
];

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "malformed",
    what: "produces invalid batches with one or two errors",
    guarantees: &["D5"],
    draw: |work| {
        for _ in 0..work.times() {
            let what = work.pick(Flaw::ALL);
            let partition = work.random.below(2) as i32;
            let args = MalformedArgs { what, partition };
            work.add("malformed", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct MalformedArgs {
        partition: i32,
        what: Flaw,
    }
}

words! {
    /// What is wrong with the batch.
    Flaw {
        Crc = "crc",
        Twice = "twice",
        ZeroesBehind = "zeroes-behind",
        MagicBehind = "magic-behind",
        Magic = "magic",
        BaseAndCrc = "base-and-crc",
        Count = "count",
        Control = "control",
        Trailing = "trailing",
        NegativeLength = "negative-length",
        WideLength = "wide-length",
        GzipTwice = "gzip-twice",
        Lz4AndMore = "lz4-and-more",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: MalformedArgs) {
    let fault = args.what.word();
    let (records, due) = batch(args.what);
    let request = request(args.partition, records);

    let call = async {
        let config = RpcConfig::new("malformed");
        let client = context
            .cluster
            .connect(&runtime, NODE, PORT, config)
            .await?;
        client.call_at(VERSION, &request).await
    };
    let Ok(Ok(reply)) = runtime.timeout(TIMEOUT, call).await else {
        return;
    };

    let answers = reply
        .responses
        .iter()
        .flat_map(|topic| &topic.partition_responses);
    for answer in answers {
        let got = ErrorCode::from_wire(answer.error_code).unwrap_or(ErrorCode::UnknownServerError);
        context.observe(&Observation::Refused { fault, due, got });
        context.observe(&Observation::Did { what: "malformed" });
    }
}

fn request(partition: i32, records: Vec<u8>) -> ProduceRequest {
    let partition = Partition::by_name(Plan::topic_name(0), partition);
    ProduceRequest {
        acks: 1,
        ..partition.produce(&[Bytes::from(records)], 1_000)
    }
}

/// A batch with this error, and Kafka's reply. Kafka accepts the last four, which librdkafka cannot
/// read; for these it is the reply in docs/reference/deviations.toml.
fn batch(fault: Flaw) -> (Vec<u8>, ErrorCode) {
    let (codec, key) = match fault {
        Flaw::GzipTwice => (Compression::Gzip, Some(&b"malformed"[..])),
        Flaw::Lz4AndMore => (Compression::Lz4, Some(&b"malformed"[..])),
        Flaw::NegativeLength | Flaw::WideLength => (Compression::None, None),
        _ => (Compression::None, Some(&b"malformed"[..])),
    };
    let mut builder = BatchBuilder::new(codec);
    builder.append(Timestamp(0), key, Some(b"malformed"), &[]);

    let complete = builder.build(Offset::ZERO).to_vec();
    let mut bytes = complete.clone();
    match fault {
        Flaw::Crc => bytes[CRC_AT] ^= 1,
        Flaw::Twice => bytes.extend_from_slice(&complete),
        Flaw::ZeroesBehind => bytes.extend_from_slice(&[0; 12]),
        Flaw::MagicBehind => {
            bytes.extend_from_slice(&complete[..=MAGIC_AT]);
            *bytes.last_mut().expect("not empty") = 7;
        }
        Flaw::Magic => bytes[MAGIC_AT] = 7,
        Flaw::BaseAndCrc => {
            bytes[0] = 0x80;
            bytes[CRC_AT] ^= 1;
        }
        Flaw::Count => bytes[COUNT_AT] = 0x80,
        Flaw::Control => bytes[ATTRIBUTES_AT + 1] |= 0x20,
        // -2, and -1 in 35 bits
        Flaw::NegativeLength => bytes[KEY_LENGTH_AT] = 3,
        Flaw::WideLength => {
            bytes.splice(
                KEY_LENGTH_AT..=KEY_LENGTH_AT,
                [0x81, 0x80, 0x80, 0x80, 0x70],
            );
            bytes[SIZE_AT] += 2 * 4;
        }
        // an empty second member
        Flaw::GzipTwice => compress(codec, b"", &mut bytes),
        Flaw::Trailing | Flaw::Lz4AndMore => bytes.push(0),
    }

    if SEALED.contains(&fault) {
        let length = i32::try_from(bytes.len() - PREFIX).expect("it is small");
        bytes[LENGTH_AT..LENGTH_AT + 4].copy_from_slice(&length.to_be_bytes());
        let crc = crc32c(&bytes[ATTRIBUTES_AT..]);
        bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    }

    let due = match fault {
        Flaw::Crc | Flaw::ZeroesBehind | Flaw::MagicBehind | Flaw::Magic => {
            ErrorCode::CorruptMessage
        }
        _ => ErrorCode::InvalidRecord,
    };
    (bytes, due)
}

const _: () = assert!(COUNT_AT + 4 == HEADER_LEN);

#[cfg(test)]
mod tests {
    use milena_batch::{Batch, BatchError, Limits, ProduceRules, validate_produce};

    use super::*;

    #[test]
    fn every_batch_is_rejected_with_the_expected_code() {
        for (index, kind) in Flaw::ALL.iter().enumerate() {
            let (bytes, due) = batch(*kind);
            let bytes = Bytes::from(bytes);
            let error = validate_produce(bytes.clone(), &ProduceRules::defaults(Timestamp(0)));
            let error = error.expect_err("it is malformed");
            assert_eq!(error.code(), due, "{kind}");

            if index >= Flaw::ALL.len() - 4 {
                let is_odd = matches!(
                    error,
                    BatchError::Record { .. } | BatchError::OddPayload { .. }
                );
                assert!(is_odd, "{kind}: {error}");

                let batch = Batch::parse(bytes).expect("it is whole");
                let records = batch.records(&Limits::default()).expect("it can be read");
                assert!(records.map(|record| record.is_ok()).eq([true]), "{kind}");
            }
        }
    }
}
