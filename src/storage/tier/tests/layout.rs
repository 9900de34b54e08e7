//! The objects of a segment, and what is read of those that Aiven's plug-in wrote.

use milena_tier::{ObjectKind, SegmentKey, TierError, delete, read_end_state, read_manifest};
use milena_types::Offset;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::support::{Fixture, batches, read_all};

const STEM: &str = "orders-AQEBAQEBAQEBAQEBAQEBAQ/0/00000000000000000005-AAAAAAAAAAAAAAAAAAAAAA";

fn manifest(fixture: &Fixture, key: &SegmentKey) -> Value {
    let text = fixture.bucket.contents(&key.object(ObjectKind::Manifest));
    serde_json::from_slice(&text.unwrap()).unwrap()
}

/// Removes what Milena adds to a manifest, and applies `change`.
fn as_of_the_plug_in(fixture: &Fixture, key: &SegmentKey, change: impl FnOnce(&mut Value)) {
    let mut json = manifest(fixture, key);
    let metadata = json["remoteLogSegmentMetadata"].as_object_mut().unwrap();
    metadata.remove("milena");
    change(&mut json);

    let object = key.object(ObjectKind::Manifest);
    fixture.bucket.write(&object, json.to_string());
}

#[test]
fn a_segment_is_three_objects_in_the_layout_of_the_plug_in() {
    let mut fixture = Fixture::new();
    let written = batches(5..7, 32);
    let key = fixture.add(&written);

    let keys = ["indexes", "log", "rsm-manifest"].map(|suffix| format!("{STEM}.{suffix}"));
    assert_eq!(fixture.bucket.keys(), keys);
    assert_eq!(fixture.bucket.contents(&keys[1]).unwrap(), written.concat());

    let state = fixture.world.run(read_end_state(&*fixture.store, &key));
    let state = state.unwrap();
    assert_eq!(state.producer_snapshot, "snapshot");
    assert_eq!(state.epochs.encode(), "0\n2\n1 0\n3 5\n");

    as_of_the_plug_in(&fixture, &key, |_| {});
    let expected = json!({
        "version": "1",
        "chunkIndex": {
            "type": "fixed",
            "originalChunkSize": 4_194_304,
            "originalFileSize": 200,
            "transformedChunkSize": 4_194_304,
            "finalTransformedChunkSize": 200,
        },
        "segmentIndexes": {
            "offset": {"position": 0, "size": 8},
            "timestamp": {"position": 8, "size": 12},
            "producerSnapshot": {"position": 20, "size": 8},
            "leaderEpoch": {"position": 28, "size": 12},
            "transaction": null,
        },
        "compression": false,
        "remoteLogSegmentMetadata": {
            "remoteLogSegmentId": {
                "topicIdPartition": {
                    "topicId": "AQEBAQEBAQEBAQEBAQEBAQ",
                    "topicPartition": {"topic": "orders", "partition": 0},
                },
                "id": "AAAAAAAAAAAAAAAAAAAAAA",
            },
            "startOffset": 5,
            "endOffset": 6,
            "maxTimestampMs": 6,
            "brokerId": 2,
            "eventTimestampMs": 9000,
            "segmentLeaderEpochs": {"3": 5},
        },
    });
    assert_eq!(manifest(&fixture, &key), expected);
}

#[test]
fn a_deletion_leaves_nothing_of_a_complete_or_a_partial_segment() {
    let mut fixture = Fixture::new();
    let complete = fixture.add(&batches(0..2, 10));
    let partial = fixture.add(&batches(2..4, 10));
    fixture.bucket.remove(&partial.object(ObjectKind::Manifest));

    let store = &*fixture.store;
    fixture.world.run(async {
        delete(store, &complete).await.unwrap();
        delete(store, &partial).await.unwrap();
    });
    assert!(fixture.bucket.keys().is_empty());
}

#[test]
fn a_large_segment_is_uploaded_in_parts_that_cut_through_batches() {
    let mut fixture = Fixture::new();
    let written = batches(0..13, 700_000);
    fixture.add(&written);

    let reader = fixture.reader(64 << 20);
    let log = fixture.chain.log(&reader);
    let (served, error) = fixture.world.run(read_all(&log, Offset(0), 1 << 20));
    assert_eq!(error, None);
    assert!(served == written.concat());
}

#[test]
fn an_index_of_kafka_may_name_a_later_batch_than_the_one_at_its_position() {
    let mut fixture = Fixture::new();
    let written = batches(0..12, 32);
    let key = fixture.add(&written);

    // A follower indexes each append: the last offset of four batches, and the first one's position.
    let entries = [7_u32, 400, 11, 800].map(u32::to_be_bytes).concat();
    let indexes = key.object(ObjectKind::Indexes);
    fixture.bucket.write(&indexes, entries);
    as_of_the_plug_in(&fixture, &key, |json| {
        json["segmentIndexes"]["offset"]["size"] = json!(16);
    });

    for from in 0..12 {
        let reader = fixture.reader(10_000);
        let log = fixture.chain.log(&reader);
        let read = fixture.world.run(read_all(&log, Offset(from), 1));
        assert_eq!(read, (written[from as usize..].concat(), None));
    }
}

#[test]
fn compressed_and_encrypted_segments_are_refused_by_name() {
    let features = [
        ("compression", json!(true)),
        ("encryption", json!({"dataKey": "k:AAAA", "aad": "AAAA"})),
    ];
    for (field, value) in features {
        let mut fixture = Fixture::new();
        let key = fixture.add(&batches(0..2, 10));
        as_of_the_plug_in(&fixture, &key, |json| json[field] = value);

        let read = fixture.world.run(read_manifest(&*fixture.store, &key));
        let error = read.unwrap_err();
        assert!(matches!(error, TierError::Unsupported { .. }), "{error}");
        assert!(error.to_string().contains(field), "{error}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn arbitrary_indexes_without_checksums_give_an_error_or_the_right_batches(
        indexes in prop::collection::vec(prop_oneof![4 => Just(0_u8), 2 => 0..12_u8, 1 => any::<u8>()], 24),
    ) {
        let mut fixture = Fixture::new();
        let written = batches(0..12, 32);
        let key = fixture.add(&written);
        fixture.bucket.write(&key.object(ObjectKind::Indexes), indexes);
        as_of_the_plug_in(&fixture, &key, |json| {
            json["segmentIndexes"]["offset"]["size"] = json!(24);
        });

        let reader = fixture.reader(10_000);
        let log = fixture.chain.log(&reader);
        let (served, error) = fixture.world.run(read_all(&log, Offset(0), 1));
        prop_assert!(written.concat().starts_with(&served));
        prop_assert!(error.is_some() || served == written.concat());
    }
}
