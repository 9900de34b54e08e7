//! Reads messages of formats v0 and v1 that Kafka's own classes wrote (`golden/Golden.java`),
//! uncompressed and compressed with each codec, and rejects damaged ones.
use bytes::Bytes;
use milena_batch::*;
use milena_types::*;

use crate::sample::{COUNT, TIME, golden, key, timestamp, value};

const BASE: i64 = 100;

fn entries(mut bytes: Bytes) -> Vec<LegacyBatch> {
    let mut found = Vec::new();
    while let Some(stored) = StoredBatch::split_first(&mut bytes).expect("a whole message") {
        let StoredBatch::Legacy(entry) = stored else {
            panic!("not v2")
        };
        entry.check_crc().expect("Kafka computed it");
        found.push(entry);
    }

    assert!(bytes.is_empty());
    found
}

fn records(entry: &LegacyBatch) -> Vec<Record> {
    entry
        .records(&Limits::default())
        .expect("readable")
        .collect::<Result<_, _>>()
        .expect("records")
}

#[test]
fn old_messages_are_read_in_every_codec() {
    for magic in [0i8, 1] {
        for codec in ["none", "gzip", "snappy", "lz4"] {
            let entries = entries(golden(&format!("v{magic}-{codec}")));
            assert_eq!(
                entries.len(),
                if codec == "none" { COUNT as usize } else { 1 },
                "{codec}"
            );

            let last = entries.last().expect("one at least");
            assert_eq!(last.offset, Offset(BASE + i64::from(COUNT) - 1));
            assert_eq!(
                last.attributes.compression().map(Compression::name),
                Ok(codec)
            );
            let records: Vec<Record> = entries.iter().flat_map(records).collect();
            assert_eq!(records.len(), COUNT as usize);

            for (i, record) in (0..).zip(&records) {
                assert_eq!(
                    record.offset,
                    Offset(BASE + i64::from(i)),
                    "v{magic} {codec}"
                );

                assert_eq!(
                    record.timestamp,
                    if magic == 0 {
                        Timestamp::NONE
                    } else {
                        timestamp(i)
                    }
                );

                assert_eq!(
                    (&record.key, &record.value),
                    (&key(i), &value(i)),
                    "v{magic} {codec} record {i}"
                );
                assert!(record.headers.is_empty());
            }
        }
    }
}

#[test]
fn all_messages_in_a_wrapper_have_its_append_time() {
    let entries = entries(golden("v1-gzip-append-time"));
    assert_eq!(
        entries[0].attributes.timestamp_type(),
        TimestampType::LogAppendTime
    );
    assert_eq!(entries[0].timestamp, Timestamp(TIME + 500));
    assert!(
        records(&entries[0])
            .iter()
            .all(|record| record.timestamp == Timestamp(TIME + 500))
    );
}

#[test]
fn a_segment_may_contain_all_formats() {
    let mut segment = Bytes::from(
        [
            golden("v0-none"),
            golden("v1-lz4"),
            golden("none"),
            golden("commit").slice(..40),
        ]
        .concat(),
    );

    let mut kinds = Vec::new();
    while let Some(stored) = StoredBatch::split_first(&mut segment).expect("whole batches") {
        kinds.push((matches!(stored, StoredBatch::V2(_)), stored.last_offset()));
    }

    assert_eq!(kinds.len(), COUNT as usize + 2);
    assert_eq!(kinds[COUNT as usize], (false, Offset(149)));
    assert_eq!(kinds[COUNT as usize + 1], (true, Offset(49)));
    assert_eq!(segment.len(), 40, "the truncated tail is left");
}

#[test]
fn damaged_old_messages_are_rejected() {
    let whole = golden("v1-gzip");
    let mut flipped = whole.to_vec();
    *flipped.last_mut().expect("not empty") ^= 1;
    let entry = LegacyBatch::split_first(&mut Bytes::from(flipped))
        .expect("whole")
        .expect("one");
    let error = entry.check_crc().expect_err("a bit is wrong");
    assert!(matches!(error, BatchError::LegacyCrc { .. }));
    assert_eq!(error.code(), ErrorCode::CorruptMessage);

    let mut rest = whole.slice(..whole.len() - 1);
    assert_eq!(
        LegacyBatch::split_first(&mut rest),
        Ok(None),
        "a truncated tail is not a message"
    );

    let limits = Limits {
        max_decompressed_bytes: 100,
    };
    for name in ["v1-gzip", "v0-lz4", "v1-lz4", "v0-snappy"] {
        let entry = entries(golden(name)).remove(0);
        let error = entry
            .records(&limits)
            .map(|_| ())
            .expect_err("more than 100 bytes");
        assert_eq!(error, BatchError::DecompressedTooLarge(100), "{name}");
    }
}

#[test]
fn a_wrapper_must_not_contain_format_v2() {
    let mut inner = vec![0; 40];
    inner[11] = 28;
    inner[16] = 2;
    let mut value = Vec::new();
    compress(Compression::Gzip, &inner, &mut value);

    // magic 1, gzip, no timestamp, no key
    let message = [
        &[1, 1][..],
        &[0; 8],
        &[0xff; 4],
        &(value.len() as i32).to_be_bytes(),
        &value,
    ]
    .concat();

    let wrapper = [
        &[0; 8][..],
        &(message.len() as i32 + 4).to_be_bytes(),
        &[0; 4],
        &message,
    ]
    .concat();
    let entry = LegacyBatch::split_first(&mut wrapper.into())
        .expect("whole")
        .expect("one");
    let error = entry.records(&Limits::default()).map(|_| ()).unwrap_err();
    assert_eq!(
        error,
        BatchError::Legacy("a wrapper and its messages have different formats")
    );
}

#[test]
fn mutated_old_messages_never_panic() {
    let mut state = 0x9e37_79b9_7f4a_7c15u64;
    let mut below = |limit: usize| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        (state % limit as u64) as usize
    };
    let limits = Limits {
        max_decompressed_bytes: 1 << 20,
    };

    let names = [
        "v0-none",
        "v0-gzip",
        "v0-snappy",
        "v0-lz4",
        "v1-none",
        "v1-gzip",
        "v1-snappy",
        "v1-lz4",
    ];
    let originals = names.map(golden);

    let mut read = 0;
    let mut refused = 0;
    for round in 0..40_000 {
        let mut bytes = originals[round % originals.len()].to_vec();
        for _ in 0..1 + below(4) {
            let at = if below(2) == 0 {
                below(60)
            } else {
                below(bytes.len())
            };

            match below(3) {
                0 => bytes[at] ^= 1 << below(8),
                1 => bytes[at] = [0, 1, 0x7f, 0x80, 0xff][below(5)],
                _ => bytes.truncate(at.max(20)),
            }

            if bytes.len() < 61 {
                break;
            }
        }

        let mut rest = Bytes::from(bytes);
        while let Ok(Some(stored)) = StoredBatch::split_first(&mut rest) {
            let StoredBatch::Legacy(entry) = stored else {
                continue;
            };

            let _ = entry.check_crc();
            match entry.records(&limits) {
                Ok(records) => records.for_each(|record| match record {
                    Ok(_) => read += 1,
                    Err(_) => refused += 1,
                }),
                Err(_) => refused += 1,
            }
        }
    }

    assert!(
        read > 10_000 && refused > 1_000,
        "{read} read, {refused} refused: a vacuous test"
    );
}

#[test]
fn old_messages_are_converted_to_batches_with_the_same_records() {
    let limits = Limits::default();
    for name in [
        "v0-none",
        "v0-gzip",
        "v0-snappy",
        "v0-lz4",
        "v1-none",
        "v1-snappy",
        "v1-lz4",
        "v1-gzip-append-time",
    ] {
        for entry in entries(golden(name)) {
            let converted = StoredBatch::Legacy(entry.clone()).into_checked_v2(&limits);
            let batch = Batch::parse(converted.unwrap().bytes).unwrap();
            batch.check_crc().unwrap();

            let found: Vec<Record> = batch
                .records(&limits)
                .unwrap()
                .map(Result::unwrap)
                .collect();
            assert_eq!(found, records(&entry), "{name}");
            assert_eq!(batch.header.attributes, entry.attributes, "{name}");
            assert_eq!(batch.header.last_offset(), entry.offset, "{name}");
        }
    }
}

#[test]
fn a_wrapper_that_ends_before_its_messages_is_not_converted() {
    // No CRC covers the offset.
    let mut bytes = golden("v0-gzip").to_vec();
    bytes[..8].copy_from_slice(&(BASE + 1).to_be_bytes());

    let wrapper = StoredBatch::Legacy(entries(bytes.into()).remove(0));
    let converted = wrapper.into_checked_v2(&Limits::default());
    assert!(
        matches!(converted, Err(BatchError::Legacy(_))),
        "{converted:?}"
    );
}
