//! Tests of the bounded set on a simulated disk, whose machine counts descriptors.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_metrics::Report;
use milena_open_files::{OpenFiles, Settings};
use milena_runtime::{Disk, File, Lane, Open, Runtime, Sendable, io};
use milena_world::{CrashDisk, DiskControl, DiskEffect, DiskFault, DiskOp, Node, World, block_on};

/// The size of the set.
const FILES: usize = 8;

/// A machine with one log directory, which has the partitions `a-0` and `b-0`.
#[derive(Clone)]
struct Machine {
    world: World,
    node: Node,
    control: DiskControl,
    files: OpenFiles,
    runtime: Runtime,
    disk: Arc<dyn Disk>,
}

impl Machine {
    fn new(seed: u64) -> Machine {
        let world = World::shuffled(seed);
        let node = world.node("node");
        node.boot_idle();

        let settings = Settings {
            max_files: Some(FILES),
            directories: 1,
            metadata_log: "metadata",
        };
        let files = OpenFiles::new(&node.runtime().unwrap(), settings);
        let runtime = files.runtime();
        let disk = block_on(runtime.storage.mount("/data")).unwrap();
        for directory in ["a-0", "b-0", "metadata"] {
            block_on(disk.create_dir(directory)).unwrap();
        }
        block_on(disk.sync_dir("")).unwrap();

        Machine {
            control: node.disk("/data"),
            world,
            node,
            files,
            runtime,
            disk,
        }
    }

    /// A new file with `text`, which is not synced.
    async fn create(&self, path: &str, text: &str) -> Arc<dyn File> {
        let file = self.disk.open(path, Open::New).await.unwrap();
        let content = [Bytes::from(text.to_owned())];
        file.write_at(0, &content).await.unwrap();
        file
    }

    /// `count` new files in `directory`, each with its path as content.
    async fn create_many(&self, directory: &str, count: usize) -> Vec<Arc<dyn File>> {
        let mut files = Vec::new();
        for number in 0..count {
            let path = format!("{directory}/{number}");
            files.push(self.create(&path, &path).await);
        }
        files
    }

    /// Uses other files until the set has closed all that it may close.
    async fn crowd_out(&self) {
        let mut others = Vec::new();
        for number in 0..4 * FILES {
            let path = format!("b-0/other-{number}");
            others.push(self.disk.open(&path, Open::Write).await.unwrap());
        }
    }

    fn metric(&self, name: &str) -> f64 {
        let mut report = Report::default();
        self.files.report_metrics(&mut report);
        report.sum(name, &[]).unwrap()
    }
}

async fn text(file: &Arc<dyn File>) -> io::Result<String> {
    let mut bytes = vec![0; file.len().await? as usize];
    file.read_exact_at(0, &mut bytes).await?;
    Ok(String::from_utf8(bytes).unwrap())
}

fn is_closed(file: &Arc<dyn File>) -> bool {
    matches!(file.sendable(), Sendable::Closed(_))
}

#[test]
fn one_sync_covers_many_more_files_than_are_open() {
    let machine = Machine::new(1);
    block_on(async {
        let files = machine.create_many("a-0", 100).await;
        assert!(machine.node.descriptors() <= FILES);

        let results = machine.disk.sync_many(&files).await;
        assert!(results.iter().all(Result::is_ok));
        assert_eq!(machine.metric("milena_log_file_reopens_total"), 0.0);

        machine.disk.sync_dir("a-0").await.unwrap();
        for (number, file) in files.iter().enumerate() {
            let path = format!("a-0/{number}");
            assert_eq!(machine.control.durable(&path).unwrap(), path.as_bytes());
            assert_eq!(text(file).await.unwrap(), path);
        }
        assert!(machine.metric("milena_log_file_reopens_total") >= 90.0);
    });
}

#[test]
fn the_error_of_a_sync_before_a_close_reaches_the_next_sync() {
    let machine = Machine::new(2);
    block_on(async {
        let file = machine.create("a-0/log", "records").await;
        let fault = DiskFault::once(DiskOp::Sync, DiskEffect::Eio);
        machine.control.inject(fault.clone());
        machine.crowd_out().await;

        assert!(!machine.control.holds(&fault), "the file was synced");
        machine.disk.sync(&file).await.unwrap_err();
    });
}

#[test]
fn a_closed_file_is_synced_for_the_writes_of_another_handle() {
    let machine = Machine::new(3);
    block_on(async {
        let file = machine.create("a-0/log", "old").await;
        machine.disk.sync_dir("a-0").await.unwrap();
        machine.crowd_out().await;

        let other = machine.disk.open("a-0/log", Open::Write).await.unwrap();
        other.write_at(0, &["new".into()]).await.unwrap();
        machine.disk.sync(&file).await.unwrap();
        assert_eq!(machine.control.durable("a-0/log").unwrap(), b"new");
    });
}

#[test]
fn a_closed_file_is_found_after_renames_and_never_at_its_old_path() {
    let machine = Machine::new(4);
    block_on(async {
        let file = machine.create("a-0/log", "first").await;
        machine.crowd_out().await;
        machine.disk.rename("a-0/log", "a-0/old").await.unwrap();
        machine.disk.rename("a-0", "a-0-delete").await.unwrap();

        machine.disk.create_dir("a-0").await.unwrap();
        machine.create("a-0/log", "second").await;
        machine.create("a-0/old", "third").await;
        assert!(is_closed(&file));
        assert_eq!(text(&file).await.unwrap(), "first");
    });
}

#[test]
fn the_handle_of_a_vanished_file_never_reaches_a_new_file_of_its_name() {
    let machine = Machine::new(8);
    block_on(async {
        let old = machine.create("a-0/log", "old").await;
        machine.crowd_out().await;
        CrashDisk::of(&machine.world, "node").vanish("a-0/log");
        let new = machine.create("a-0/log", "new").await;

        old.write_at(0, &["bad".into()]).await.unwrap_err();
        text(&old).await.unwrap_err();
        assert_eq!(text(&new).await.unwrap(), "new");
    });
}

#[test]
fn replaced_files_stay_readable_up_to_a_quarter_of_the_set() {
    let machine = Machine::new(5);
    block_on(async {
        let old = machine.create_many("a-0", 6).await;
        machine.crowd_out().await;
        for number in 0..old.len() {
            machine.create("a-0/swap", "another file").await;
            let path = format!("a-0/{number}");
            machine.disk.rename("a-0/swap", &path).await.unwrap();
        }
        machine.crowd_out().await;

        for file in &old[..4] {
            let error = text(file).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::StaleNetworkFileHandle);
        }
        assert_eq!(text(&old[4]).await.unwrap(), "a-0/4");
        assert_eq!(text(&old[5]).await.unwrap(), "a-0/5");

        // a commit may still have them
        let results = machine.disk.sync_many(&old).await;
        assert!(results.iter().all(Result::is_ok));
    });
}

#[test]
fn the_metadata_log_goes_on_while_the_set_waits_for_a_sync() {
    let machine = Machine::new(6);
    block_on(async {
        let _dirty = machine.create_many("a-0", FILES).await;
        let hour = DiskEffect::Slow(Duration::from_secs(3600));
        let slow = DiskFault::once(DiskOp::Sync, hour).under("a-0");
        machine.control.inject(slow);

        let second = Duration::from_secs(1);
        let another = machine.disk.open("b-0/log", Open::Write);
        assert!(machine.runtime.timeout(second, another).await.is_err());

        for path in ["metadata/log", "checkpoint"] {
            let file = machine.create(path, "state").await;
            machine.disk.sync(&file).await.unwrap();
        }
        assert!(machine.world.now() < 2 * second);
    });
}

#[test]
fn without_descriptors_an_operation_closes_files_or_waits_but_does_not_fail() {
    let machine = Machine::new(7);
    block_on(async {
        let files = machine.create_many("a-0", FILES).await;
        machine.node.limit_descriptors(Some(3));
        machine.create("metadata/log", "state").await;
        assert!(machine.metric("milena_descriptor_shortages_total") > 0.0);

        machine.node.limit_descriptors(Some(0));
        let waiting = machine.clone();
        let listing = machine.runtime.spawn(Lane::Data, "list", async move {
            assert_eq!(waiting.disk.list("a-0").await.unwrap().len(), FILES);
        });
        machine.world.sleep(Duration::from_secs(5)).await;

        machine.node.limit_descriptors(None);
        assert!(listing.join().await);
        assert_eq!(text(&files[0]).await.unwrap(), "a-0/0");
    });
}

/// Replaces, writes, syncs and reads the files of one task, which shares their directory with others.
async fn work_on_own_files(machine: Machine, task: usize) {
    let mut files: Vec<(String, Arc<dyn File>, String)> = Vec::new();
    for step in 0..60 {
        let content = format!("{task} {step:02}");
        let index = machine.runtime.random_below(6) as usize;
        let Some((path, file, expected)) = files.get_mut(index) else {
            let path = format!("a-0/{task}-{step}");
            let file = machine.create(&path, &content).await;
            machine.disk.sync_dir("a-0").await.unwrap();
            files.push((path, file, content));
            continue;
        };

        match machine.runtime.random_below(4) {
            0 => {
                let pieces = [Bytes::from(content.clone())];
                file.write_at(0, &pieces).await.unwrap();
                *expected = content;
            }
            1 => {
                machine.disk.sync(file).await.unwrap();
                assert_eq!(machine.control.durable(path).unwrap(), expected.as_bytes());
            }
            2 => {
                let swap = format!("{path}.swap");
                let old = std::mem::replace(file, machine.create(&swap, &content).await);
                let before = std::mem::replace(expected, content);

                // a reader of the old file races with the rename
                let reader = machine.runtime.spawn(Lane::Data, "reader", async move {
                    if let Ok(read) = text(&old).await {
                        assert_eq!(read, before);
                    }
                });
                machine.disk.rename(&swap, path).await.unwrap();
                machine.disk.sync_dir("a-0").await.unwrap();
                reader.join().await;
            }
            _ => assert_eq!(text(file).await.unwrap(), *expected),
        }
    }
}

#[test]
fn tasks_that_compete_for_the_set_see_their_own_bytes_and_all_finish() {
    for seed in 0..20 {
        let machine = Machine::new(seed);
        let mut tasks = Vec::new();
        for task in 0..2 * FILES {
            let work = work_on_own_files(machine.clone(), task);
            tasks.push(machine.runtime.spawn(Lane::Data, "worker", work));
        }

        for task in tasks {
            assert!(block_on(task.join()), "seed {seed}");
        }

        // The set may still be syncing a file that it had chosen to close.
        block_on(machine.runtime.sleep(Duration::from_secs(1)));
        assert_eq!(machine.node.descriptors(), 0, "seed {seed}");
    }
}
