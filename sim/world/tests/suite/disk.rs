//! Every fault of the simulated disk happens, and none does more than it may. The tests in
//! `src/base/host/tests/contract` show that it works like a real one without faults.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{Disk, File, Open, Runtime, Space, select};
use milena_world::{DiskControl, DiskEffect, DiskFault, DiskOp, Node, Ratio, run};

const SECOND: Duration = Duration::from_secs(1);
const EIO: Option<i32> = Some(5);
const ENOSPC: Option<i32> = Some(28);

/// A process that has mounted an empty disk.
struct Rig {
    node: Node,
    runtime: Runtime,
    control: DiskControl,
    disk: Arc<dyn Disk>,
}

impl Rig {
    /// Creates a file with a durable name.
    async fn create(&self, path: &str) -> Arc<dyn File> {
        let file = self.disk.open(path, Open::New).await.unwrap();
        self.disk.sync_dir("").await.unwrap();
        file
    }

    /// Starts the next process, which mounts the disk.
    async fn restart(&self) -> Arc<dyn Disk> {
        self.node.restart();
        let runtime = self.node.runtime().unwrap();
        runtime.storage.mount("d").await.unwrap()
    }

    fn inject_once(&self, op: DiskOp, effect: DiskEffect) {
        self.control.inject(DiskFault::once(op, effect));
    }
}

fn simulate<T: Send + 'static>(seed: u64, test: impl AsyncFnOnce(Rig) -> T + Send + 'static) -> T {
    let result = run(seed, SECOND * 600, async |world| {
        let node = world.node("a");
        node.boot_idle();
        let runtime = node.runtime().unwrap();
        let rig = Rig {
            control: node.disk("d"),
            disk: runtime.storage.mount("d").await.unwrap(),
            node,
            runtime,
        };
        test(rig).await
    });
    result.expect()
}

/// The different results of `test` with so many `seeds`.
fn outcomes<T: Ord + Send + 'static>(
    seeds: u64,
    test: impl AsyncFnOnce(Rig) -> T + Copy + Send + 'static,
) -> BTreeSet<T> {
    (0..seeds).map(|seed| simulate(seed, test)).collect()
}

async fn write(file: &Arc<dyn File>, offset: u64, byte: u8, len: usize) -> io::Result<()> {
    file.write_at(offset, &[vec![byte; len].into()]).await
}

async fn read(file: &Arc<dyn File>, len: usize) -> io::Result<Vec<u8>> {
    let mut content = vec![0; len];
    file.read_exact_at(0, &mut content).await?;
    Ok(content)
}

fn errno<T>(result: io::Result<T>) -> Option<i32> {
    result.err()?.raw_os_error()
}

fn count(content: &[u8], byte: u8) -> usize {
    content.iter().filter(|other| **other == byte).count()
}

#[test]
fn a_power_loss_affects_unsynced_data_only() {
    let kept_bytes = async |rig: Rig| {
        let file = rig.create("f").await;
        write(&file, 0, 1, 1024).await.unwrap();
        rig.disk.sync(&file).await.unwrap();
        write(&file, 1024, 2, 2048).await.unwrap();

        rig.node.power_loss();
        let stats = rig.control.stats();
        assert_eq!((stats.crashes, stats.crashes_with_unsynced_writes), (1, 1));
        let after = rig.control.contents("f").unwrap();
        assert_eq!(after[..1024], [1; 1024], "synced bytes survive");
        count(&after, 2)
    };

    let (mut kept, mut lost, mut torn) = (0, 0, 0);
    for seed in 0..120 {
        match simulate(seed, kept_bytes) {
            0 => lost += 1,
            2048 => kept += 1,
            count => {
                assert_eq!(count % 512, 0, "sectors are whole");
                torn += 1;
            }
        }
    }

    assert!(
        kept > 5 && lost > 5 && torn > 5,
        "kept {kept} lost {lost} torn {torn}"
    );
}

#[test]
fn no_piece_of_a_write_survives_without_the_earlier_ones_in_its_sector() {
    let kept_bytes = outcomes(120, async |rig: Rig| {
        let file = rig.create("f").await;
        let pieces = [vec![1; 16].into(), vec![2; 100].into()];
        file.write_at(0, &pieces).await.unwrap();

        rig.node.power_loss();
        let after = rig.control.contents("f").unwrap();
        (count(&after, 1), count(&after, 2))
    });

    assert_eq!(kept_bytes, BTreeSet::from([(0, 0), (16, 0), (16, 100)]));
}

#[test]
fn a_kill_loses_no_written_data_and_ends_the_mount() {
    simulate(1, async |rig| {
        let file = rig.disk.open("f", Open::New).await.unwrap();
        write(&file, 0, 7, 3000).await.unwrap();
        assert!(rig.runtime.storage.peek("d").await.unwrap().is_some());
        rig.node.kill();

        let file = rig.restart().await.open("f", Open::Read).await.unwrap();
        assert_eq!(read(&file, 3000).await.unwrap(), [7; 3000]);
        assert_eq!(rig.control.stats().crashes, 0);
    });
}

#[test]
fn a_kill_may_cut_a_pending_write() {
    let lengths = outcomes(20, async |rig| {
        let file = rig.create("f").await;
        rig.inject_once(DiskOp::Write, DiskEffect::Slow(SECOND));
        let writing = async move { write(&file, 0, 7, 1000).await.unwrap() };
        rig.node.spawn("writer", writing);

        rig.runtime.sleep(SECOND / 2).await;
        rig.node.kill();
        rig.control.contents("f").unwrap().len()
    });

    assert!(
        lengths.len() > 10 && lengths.iter().all(|len| *len <= 1000),
        "{lengths:?}"
    );
}

/// KAFKA-3968: a segment's bytes are synced, but not its name.
#[test]
fn a_synced_file_in_an_unsynced_directory_may_vanish() {
    let seen = outcomes(20, async |rig| {
        let file = rig.disk.open("f", Open::New).await.unwrap();
        write(&file, 0, 3, 4096).await.unwrap();
        rig.disk.sync(&file).await.unwrap();

        rig.node.power_loss();
        rig.control.contents("f")
    });

    // Synced bytes survive if the name does.
    assert_eq!(seen, [None, Some(vec![3; 4096])].into());
}

#[test]
fn a_prefix_of_unsynced_names_survives_and_a_rename_is_atomic() {
    let seen = outcomes(60, async |rig| {
        rig.create("tmp").await;
        rig.disk.rename("tmp", "real").await.unwrap();
        rig.disk.create_dir("dir").await.unwrap();
        rig.disk.open("dir/inner", Open::New).await.unwrap();
        rig.node.power_loss();

        let disk = rig.restart().await;
        let mut entries = disk.list("").await.unwrap();
        entries.extend(disk.list("dir").await.unwrap_or_default());
        Vec::from_iter(entries.into_iter().map(|entry| entry.name)).join(" ")
    });

    let expected = ["dir real", "dir real inner", "real", "tmp"];
    assert_eq!(Vec::from_iter(seen), expected);
}

#[test]
fn a_synced_directory_keeps_new_and_removed_names() {
    outcomes(20, async |rig| {
        let disk = &rig.disk;
        disk.create_dir("t-0").await.unwrap();
        let file = rig.create("t-0/a").await;
        write(&file, 0, 5, 600).await.unwrap();
        disk.open("t-0/b", Open::New).await.unwrap();
        disk.sync(&file).await.unwrap();
        disk.sync_dir("t-0").await.unwrap();
        disk.remove("t-0/b").await.unwrap();
        disk.sync_dir("t-0").await.unwrap();

        rig.node.power_loss();
        assert_eq!(rig.control.files(), ["t-0/a"]);
        assert_eq!(rig.control.contents("t-0/a").unwrap(), [5; 600]);
    });
}

#[test]
fn a_failed_sync_drops_dirty_pages_and_the_next_one_succeeds() {
    let is_gone = async |rig: Rig| {
        let Rig { control, disk, .. } = &rig;
        control.inject(DiskFault::once(DiskOp::Sync, DiskEffect::Eio).under("f"));
        let file = rig.create("f").await;
        let other = rig.create("g").await;
        write(&file, 0, 3, 512).await.unwrap();

        let results = disk.sync_many(&[other, file.clone()]).await;
        let errors = Vec::from_iter(results.into_iter().map(errno));
        assert_eq!(errors, [None, EIO], "each file has its own result");
        disk.sync(&file).await.expect("the pages are clean now");
        let content = read(&file, 512).await.unwrap();
        assert_eq!(content, [3; 512], "still readable from the cache");

        rig.node.power_loss();
        let is_gone = control.contents("f").unwrap().is_empty();
        assert_eq!(is_gone, control.stats().dropped_dirty == 1);
        is_gone
    };

    let gone = (0..20).filter(|seed| simulate(*seed, is_gone)).count();
    assert!((3..18).contains(&gone), "{gone}");
}

#[test]
fn a_sync_covers_writes_before_it_only() {
    simulate(3, async |rig| {
        rig.inject_once(DiskOp::Sync, DiskEffect::Slow(SECOND));
        let file = rig.create("f").await;
        write(&file, 0, 1, 512).await.unwrap();
        let late = async {
            rig.runtime.sleep(SECOND / 2).await;
            write(&file, 512, 2, 512).await.unwrap();
            std::future::pending::<()>().await;
        };
        select! {
            synced = rig.disk.sync(&file) => synced.unwrap(),
            () = late => {}
        }

        assert_eq!(rig.control.contents("f").unwrap().len(), 1024);
        assert_eq!(rig.control.durable("f").unwrap(), [1; 512]);
    });
}

#[test]
fn a_full_disk_may_write_a_part() {
    simulate(1, async |rig| {
        let Rig { control, disk, .. } = &rig;
        control.set_capacity(Some(1000));
        control.inject(DiskFault::once(DiskOp::Write, DiskEffect::Enospc).under("one"));
        let one = rig.create("one").await;
        assert_eq!(errno(write(&one, 0, 1, 10).await), ENOSPC);

        one.set_len(0).await.unwrap();
        let file = rig.create("f").await;
        write(&file, 0, 1, 900).await.unwrap();
        assert_eq!(disk.space().await.unwrap().free, 100);
        assert_eq!(errno(write(&file, 900, 1, 900).await), ENOSPC);

        let len = file.len().await.unwrap();
        assert!((900..=1000).contains(&len), "{len}");
        let overwritten = write(&file, 0, 2, 900).await;
        overwritten.expect("existing bytes can be overwritten");
        disk.remove("f").await.unwrap();
        let free = disk.space().await.unwrap().free;
        assert!(free <= 100, "an open file keeps its space");

        drop(file);
        disk.sync_dir("").await.unwrap();
        let Space { free, total } = disk.space().await.unwrap();
        assert_eq!((free, total), (1000, 1000));
        assert_eq!(control.stats().enospc, 2);
    });
}

#[test]
fn reads_may_be_short_or_fail_and_bits_may_flip() {
    simulate(1, async |rig| {
        let control = &rig.control;
        control.write_durable("x/f", &[1; 900]);
        control.inject(DiskFault::rate(DiskOp::Read, DiskEffect::Short, Ratio::ONE));
        assert!(control.flip_bit("x/f", 3));

        let file = rig.disk.open("x/f", Open::Write).await.unwrap();
        assert!(file.read_at(0, &mut [0; 900]).await.unwrap() < 900);
        assert_eq!(read(&file, 900).await.unwrap()[..2], [1 ^ 8, 1]);

        rig.inject_once(DiskOp::Read, DiskEffect::Eio);
        assert_eq!(errno(read(&file, 900).await), EIO);
        rig.inject_once(DiskOp::Write, DiskEffect::Eio);
        assert_eq!(errno(write(&file, 0, 1, 1).await), EIO);

        let stats = control.stats();
        assert!(stats.short_reads > 1);
        assert_eq!(
            (stats.rotten_bits, stats.eio_reads, stats.eio_writes),
            (1, 1, 1)
        );
    });
}

#[test]
fn a_misdirected_write_shows_after_the_cache_is_evicted() {
    simulate(5, async |rig| {
        let control = &rig.control;
        control.write_durable("victim", &[9; 4096]);
        rig.inject_once(DiskOp::Write, DiskEffect::Misdirect);
        let file = rig.create("f").await;
        write(&file, 0, 1, 512).await.unwrap();
        rig.disk.sync(&file).await.unwrap();
        assert_eq!(control.contents("f").unwrap(), [1; 512]);
        assert_eq!(control.contents("victim").unwrap(), [9; 4096]);

        control.evict_cache();
        assert_ne!(control.contents("f").unwrap(), [1; 512]);
        assert_eq!(count(&control.contents("victim").unwrap(), 1), 512);
        assert_eq!(control.stats().misdirected, 1);
    });
}

#[test]
fn a_stalled_disk_finishes_no_operation() {
    simulate(1, async |rig| {
        rig.control.stall();
        let mut listing = rig.disk.list("");
        let early = rig.runtime.timeout(SECOND * 30, &mut listing).await;
        assert!(early.is_err());

        rig.control.unstall();
        listing.await.unwrap();
        assert!(rig.control.stats().stalled >= 1);
    });
}

#[test]
fn a_removed_file_stays_readable_while_it_is_open() {
    simulate(1, async |rig| {
        let disk = &rig.disk;
        let file = rig.create("f").await;
        write(&file, 0, 1, 100).await.unwrap();
        disk.remove("f").await.unwrap();
        disk.sync_dir("").await.unwrap();
        read(&file, 100).await.unwrap();
        assert_eq!(rig.create("f").await.len().await.unwrap(), 0);

        disk.create_dir("dir").await.unwrap();
        disk.rename("f", "dir/f").await.unwrap();
        let refusal = async |to| disk.rename("dir", to).await.unwrap_err().kind();
        assert_eq!(refusal("dir/in").await, ErrorKind::InvalidInput);
        assert_eq!(refusal("dir2/x").await, ErrorKind::NotFound);
        disk.rename("dir", "dir2").await.unwrap();
        assert_eq!(disk.list("dir2").await.unwrap().len(), 1);
    });
}

#[test]
fn a_replaced_disk_is_empty_and_old_handles_fail() {
    simulate(1, async |rig| {
        rig.control.write_durable("f", b"old");
        let file = rig.disk.open("f", Open::Read).await.unwrap();
        rig.control.replace();
        assert_eq!(errno(read(&file, 3).await), EIO);

        let new = rig.runtime.storage.mount("d").await.unwrap();
        assert!(new.list("").await.unwrap().is_empty());
        assert!(rig.control.files().is_empty());
    });
}

#[test]
fn a_cancelled_operation_is_counted() {
    simulate(1, async |rig| {
        let file = rig.create("f").await;
        rig.inject_once(DiskOp::Write, DiskEffect::Slow(SECOND * 5));
        let writing = write(&file, 0, 1, 10);
        assert!(rig.runtime.timeout(SECOND, writing).await.is_err());
        assert_eq!(rig.control.stats().abandoned, 1);
    });
}
