//! Shuffled worlds, and the exact faults of a `CrashDisk`.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::{Lane, Open, io};
use milena_world::{CrashDisk, World, block_on};

/// Creates, writes, measures and syncs a file: four operations.
async fn save(disk: &CrashDisk, path: &str) -> io::Result<()> {
    let mounted = disk.mount();
    let file = mounted.open(path, Open::Write).await?;
    file.write_at(0, &[Bytes::from_static(b"saved")]).await?;
    file.len().await?;
    mounted.sync(&file).await
}

#[test]
fn each_operation_can_fail_in_turn() {
    for step in 0..=4 {
        let disk = CrashDisk::new(step);
        disk.fail_in(step);
        assert_eq!(block_on(save(&disk, "a")).is_err(), step < 4);
        assert_eq!(disk.heal(), u64::from(step < 4));
    }
}

#[test]
fn a_full_disk_refuses_writes_and_new_files_until_it_is_healed() {
    let disk = CrashDisk::new(1);
    disk.full_in(2);
    block_on(save(&disk, "a")).unwrap();

    for path in ["a", "b"] {
        assert_eq!(
            block_on(save(&disk, path)).unwrap_err().kind(),
            io::ErrorKind::StorageFull
        );
    }

    assert_eq!(disk.paths(), ["a"]);
    assert_eq!(disk.heal(), 2);
    block_on(save(&disk, "b")).unwrap();
}

#[test]
fn the_data_of_a_failed_sync_is_readable_until_it_is_evicted() {
    let disk = CrashDisk::new(1);
    disk.fail_in(3);
    block_on(save(&disk, "a")).unwrap_err();
    assert_eq!(disk.contents("a").unwrap(), b"saved");

    disk.evict_in(0);
    block_on(disk.mount().list("")).unwrap();
    assert_eq!(disk.contents("a").unwrap(), [0; 5]);
}

#[test]
fn a_power_loss_keeps_any_of_the_unsynced_names() {
    let with_three_names = |seed| {
        let disk = CrashDisk::new(seed);
        for path in ["a", "b", "c"] {
            block_on(save(&disk, path)).unwrap();
        }
        disk
    };

    let mut outcomes = BTreeSet::new();
    for seed in 0..200 {
        let disk = with_three_names(seed);
        disk.power_loss();
        outcomes.insert(disk.paths());
    }
    assert_eq!(outcomes.len(), 8, "{outcomes:?}");

    let disk = with_three_names(0);
    disk.power_loss_keeping(0b110);
    assert_eq!(disk.paths(), ["b", "c"]);
}

#[test]
fn a_process_can_be_killed_at_each_poll() {
    let mut outcomes = Vec::new();
    for polls in 0..6 {
        let disk = CrashDisk::of(&World::shuffled(polls), "node");
        let has_ended = disk.world.kill_within(polls, save(&disk, "a")).is_some();
        assert!(!disk.node.is_up());
        outcomes.push((disk.contents("a").is_some(), has_ended));
    }

    outcomes.dedup();
    assert_eq!(outcomes, [(false, false), (true, false), (true, true)]);
}

#[test]
#[should_panic(expected = "task broken on node panicked")]
fn the_panic_of_a_task_fails_the_step() {
    let disk = CrashDisk::new(1);
    drop(
        disk.runtime()
            .spawn(Lane::Data, "broken", async { panic!("on purpose") }),
    );
    block_on(disk.world.sleep(Duration::from_secs(1)));
}

#[test]
fn the_pieces_of_a_write_share_the_fate_of_their_sector() {
    let mut survivors = BTreeSet::new();
    for seed in 0..30 {
        let disk = CrashDisk::new(seed);
        block_on(async {
            let mounted = disk.mount();
            let file = mounted.open("a", Open::New).await?;
            mounted.sync_dir("").await?;
            file.write_at(0, &["head".into(), "body".into()]).await
        })
        .unwrap();

        disk.power_loss();
        survivors.insert(disk.contents("a").unwrap());
    }

    assert_eq!(survivors, [Vec::new(), b"headbody".to_vec()].into());
}
