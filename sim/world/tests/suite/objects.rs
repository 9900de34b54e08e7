//! Tests of the simulated object store.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::{ObjectStore, Runtime, StoreErrorKind, StoreLocation};
use milena_world::{Ratio, STORE_TIMEOUT, SteppedWorld, StoreFaults, run};

fn open(runtime: &Runtime) -> Arc<dyn ObjectStore> {
    let location = StoreLocation {
        url: "s3://archive/cluster".to_owned(),
        ..StoreLocation::default()
    };
    runtime.objects.open(&location).unwrap()
}

#[test]
fn objects_are_written_read_listed_and_deleted_below_the_prefix() {
    let world = SteppedWorld::new();
    let store = open(&world.runtime());
    let bucket = world.world().bucket("archive");
    bucket.write("clusters/other", "x");

    world.run(async {
        store.put("a/0/one", "0123456789".into()).await.unwrap();
        store.put("ab/two", "2".into()).await.unwrap();

        assert_eq!(store.get("a/0/one", Some(8..20)).await.unwrap(), "89");
        assert_eq!(store.directories("").await.unwrap(), ["a", "ab"]);
        let listing = store.list("a").await.unwrap();
        assert_eq!(listing.len(), 1);
        assert_eq!(listing[0].key, "a/0/one");

        store.delete("a/0/one").await.unwrap();
        let error = store.get("a/0/one", None).await.unwrap_err();
        assert_eq!(error.kind, StoreErrorKind::NotFound);
    });
    assert_eq!(bucket.keys(), ["cluster/ab/two", "clusters/other"]);
}

#[test]
fn an_upload_appears_when_it_is_finished_and_small_parts_are_refused() {
    let world = SteppedWorld::new();
    let store = open(&world.runtime());
    let bucket = world.world().bucket("archive");

    world.run(async {
        let mut upload = store.upload("large").await.unwrap();
        upload.write(Bytes::from(vec![1; 5 << 20])).await.unwrap();
        upload.write("end".into()).await.unwrap();
        assert!(bucket.keys().is_empty());
        upload.finish().await.unwrap();

        let mut upload = store.upload("small").await.unwrap();
        upload.write("one".into()).await.unwrap();
        upload.write("two".into()).await.unwrap();
        assert!(upload.finish().await.is_err());
    });
    assert_eq!(bucket.keys(), ["cluster/large"]);
}

#[test]
fn each_fault_fails_a_read_with_its_kind() {
    let kind_with = |fault: fn(&mut StoreFaults)| {
        let world = SteppedWorld::new();
        let bucket = world.world().bucket("archive");
        bucket.write("cluster/key", "value");
        bucket.set_faults(fault);

        let store = open(&world.runtime());
        world.run(store.get("key", None)).unwrap_err().kind
    };

    let unavailable = StoreErrorKind::Unavailable;
    assert_eq!(kind_with(|faults| faults.is_away = true), unavailable);
    assert_eq!(kind_with(|faults| faults.errors = Ratio::ONE), unavailable);
    assert_eq!(
        kind_with(|faults| faults.cut_bodies = Ratio::ONE),
        unavailable
    );
    assert_eq!(
        kind_with(|faults| faults.refuses_keys = true),
        StoreErrorKind::Refused
    );
}

#[test]
fn a_write_that_timed_out_arrives_even_after_its_sender_has_died() {
    let mut arrived_after_death = 0;
    for seed in 0..16 {
        let result = run(seed, Duration::from_secs(60), |world| async move {
            let bucket = world.bucket("archive");
            bucket.set_faults(|faults| faults.late_writes = Ratio::ONE);

            let node = world.node("n1");
            node.boot_idle();
            let put = |runtime| async move { open(&runtime).put("key", "value".into()).await };
            assert!(node.run(put).await.unwrap().is_err());
            node.power_loss();

            let was_missing = bucket.keys().is_empty();
            world.sleep(STORE_TIMEOUT).await;
            assert_eq!(bucket.contents("cluster/key").unwrap(), "value");
            was_missing
        });
        arrived_after_death += u32::from(result.expect());
    }
    assert!(arrived_after_death > 0);
}
