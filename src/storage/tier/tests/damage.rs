//! Damaged objects are never served, and damaged segments are never uploaded.

use milena_log::txn_index::AbortedTxn;
use milena_runtime::OffLane;
use milena_tier::{ObjectKind, TierError, read_end_state};
use milena_types::{ErrorCode, Offset, ProducerId, Timestamp};

use crate::support::{Fixture, NO_BOUND, batches, read_all};

const ABORTED: AbortedTxn = AbortedTxn {
    producer_id: ProducerId(7),
    first_offset: Offset(1),
    last_offset: Offset(4),
    last_stable_offset: Offset(5),
};

#[test]
fn a_changed_bit_anywhere_in_any_object_is_noticed() {
    let mut fixture = Fixture::new();
    let written = batches(0..6, 8);
    let key = fixture.try_add(&written, &[ABORTED]).unwrap();
    let off_lane = OffLane::new(&fixture.world.runtime());

    for kind in ObjectKind::ALL {
        let object = key.object(kind);
        let intact = fixture.bucket.contents(&object).unwrap();
        for position in 0..intact.len() {
            let mut damaged = intact.to_vec();
            damaged[position] ^= 1 << (position % 3);
            fixture.bucket.write(&object, damaged);

            // blocks of two batches
            let reader = fixture.reader(6_000);
            let log = fixture.chain.log(&reader);
            let error = fixture.world.run(async {
                let (served, error) = read_all(&log, Offset(0), 1_000).await;
                assert!(written.concat().starts_with(&served), "{kind:?} {position}");

                let search = log.offset_for_timestamp(&off_lane, Timestamp(3), NO_BOUND);
                let state = read_end_state(&*fixture.store, &key);
                error.or(search.await.err()).or(state.await.err())
            });

            let code = error.map(|error| error.code());
            assert_eq!(code, Some(ErrorCode::CorruptMessage), "{kind:?} {position}");
        }
        fixture.bucket.write(&object, intact);
    }
}

#[test]
fn the_batches_before_a_cut_are_served() {
    let mut fixture = Fixture::new();
    let written = batches(0..6, 32);
    let object = fixture.add(&written).object(ObjectKind::Log);
    let cut = written[..4].concat();
    fixture.bucket.write(&object, cut.clone());

    let reader = fixture.reader(1 << 20);
    let log = fixture.chain.log(&reader);
    let (served, error) = fixture.world.run(read_all(&log, Offset(0), 1_000));
    assert_eq!(served, cut);
    assert!(matches!(error, Some(TierError::Damaged { .. })));
}

#[test]
fn a_read_beyond_a_cut_reports_damage_and_no_outage() {
    let mut fixture = Fixture::new();
    let written = batches(0..20, 1_000);
    let object = fixture.add(&written).object(ObjectKind::Log);
    fixture.bucket.write(&object, written[0].clone());

    let reader = fixture.reader(65_536);
    let log = fixture.chain.log(&reader);
    let read = fixture.world.run(log.read(Offset(15), NO_BOUND, 1));
    assert_eq!(read.unwrap_err().code(), ErrorCode::CorruptMessage);
}

#[test]
fn an_emptied_object_of_any_kind_reports_damage_and_no_outage() {
    for kind in ObjectKind::ALL {
        let mut fixture = Fixture::new();
        let object = fixture.add(&batches(0..20, 1_000)).object(kind);
        fixture.bucket.write(&object, Vec::new());

        let reader = fixture.reader(65_536);
        let log = fixture.chain.log(&reader);
        let read = fixture.world.run(log.read(Offset(15), NO_BOUND, 1));
        assert_eq!(
            read.unwrap_err().code(),
            ErrorCode::CorruptMessage,
            "{kind:?}"
        );
    }
}

#[test]
fn a_damaged_local_segment_is_not_uploaded() {
    let mut fixture = Fixture::new();
    let mut written = batches(0..6, 32);
    let mut damaged = written[3].to_vec();
    damaged[80] ^= 1;
    written[3] = damaged.into();

    let error = fixture.try_add(&written, &[]).unwrap_err();
    assert!(matches!(error, TierError::Local(_)), "{error}");
    assert!(fixture.bucket.keys().is_empty());
}
