//! A priced disk takes the virtual time that follows from its prices.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::oneshot;
use milena_runtime::{Disk, File, Open, Runtime, select};
use milena_world::{DiskControl, DiskPrices, DiskProfile, World, run};

const PAGE: u64 = 4096;

#[test]
fn each_file_costs_a_sync_and_only_some_run_at_once() {
    for (queue_depth, expected_ms) in [(1, 160), (4, 40), (64, 20)] {
        let mut prices = only_syncs();
        prices.queue_depth = queue_depth;
        simulate(prices, move |rig| async move {
            assert_eq!(rig.ms(rig.disk.sync_many(&rig.files)).await, expected_ms);
            assert_eq!(rig.ms(rig.disk.sync_dir("")).await, 10);
            assert_eq!(rig.control.usage().syncs, 17);
        });
    }
}

#[test]
fn operations_are_rationed_and_a_large_write_is_several() {
    let mut prices = only_syncs();
    prices.operations_per_second = 100;
    simulate(prices, |rig| async move {
        assert_eq!(rig.ms(rig.disk.sync_many(&rig.files)).await, 160);

        rig.write(0, 1 << 20).await;
        assert_eq!(rig.ms(rig.sync(0)).await, 50);
    });
}

#[test]
fn a_dirty_page_is_paid_for_once_by_whatever_writes_it() {
    let mut prices = only_syncs();
    prices.bytes_per_second = 1_000 * PAGE;
    simulate(prices, |rig| async move {
        assert_eq!(rig.ms(rig.write(0, 4 * PAGE + 1)).await, 0);
        rig.write(0, PAGE).await;
        assert_eq!(rig.ms(rig.sync(1)).await, 10);
        assert_eq!(rig.ms(rig.sync(0)).await, 15);

        // A write that comes with a sync is paid for by the sync of its own file.
        rig.write(2, 5 * PAGE).await;
        let write = milena_runtime::FileWrite {
            offset: 0,
            pieces: vec![vec![1; 3 * PAGE as usize].into()],
            is_uncached: true,
        };
        rig.files[2].write_with_sync(write).await.unwrap();
        assert_eq!(rig.ms(rig.sync(1)).await, 10);
        assert_eq!(rig.control.durable("2"), Some(Vec::new()));
        assert_eq!(rig.ms(rig.sync(2)).await, 15);

        rig.write(4, 5 * PAGE).await;
        rig.files[4].set_len(1).await.unwrap();
        assert_eq!(rig.ms(rig.sync(4)).await, 11);
    });
}

#[test]
fn a_pause_delays_syncs_but_not_the_page_cache() {
    simulate(only_syncs(), |rig| async move {
        rig.control.pause(Duration::from_millis(100));
        assert_eq!(rig.ms(rig.write(0, PAGE)).await, 0);
        assert_eq!(rig.ms(rig.sync(0)).await, 110);
        assert_eq!(rig.ms(rig.sync(0)).await, 10);
    });
}

#[test]
fn a_task_with_its_own_thread_does_nothing_else_while_it_syncs_a_few_files() {
    simulate(only_syncs(), |rig| async move {
        assert!(rig.wakes_during_sync(1).await);
        assert_eq!(rig.ms(rig.sync_two_at_once()).await, 10);

        let (sender, done) = oneshot::channel();
        let tasks = rig.runtime.tasks.clone();
        let committer = async move {
            assert!(!rig.wakes_during_sync(1).await);
            assert!(rig.wakes_during_sync(16).await);
            assert_eq!(rig.ms(rig.sync_two_at_once()).await, 20);
            sender.send(()).unwrap();
        };
        tasks.spawn_for_syncs("committer", Box::pin(committer));
        done.await.unwrap();
    });
}

/// A sync takes 10 ms, and everything else is free.
fn only_syncs() -> DiskPrices {
    let mut prices = DiskPrices::NVME;
    prices.syncs_at_once = 8;
    prices.sync = Duration::from_millis(10);
    prices.operations_per_second = u64::MAX;
    prices.bytes_per_second = u64::MAX;
    prices
}

/// A priced disk with 16 empty files.
struct Rig {
    world: World,
    runtime: Runtime,
    control: DiskControl,
    disk: Arc<dyn Disk>,
    files: Vec<Arc<dyn File>>,
}

impl Rig {
    /// The virtual milliseconds that `work` takes, rounded.
    async fn ms(&self, work: impl Future) -> u128 {
        let start = self.world.now();
        work.await;
        ((self.world.now() - start).as_micros() + 500) / 1_000
    }

    async fn write(&self, file: usize, bytes: u64) {
        let pieces = [vec![1; bytes as usize].into()];
        self.files[file].write_at(0, &pieces).await.unwrap();
    }

    async fn sync(&self, file: usize) {
        self.disk.sync(&self.files[file]).await.unwrap();
    }

    async fn sync_two_at_once(&self) {
        let mut first = pin!(self.sync(0));
        let mut second = pin!(self.sync(1));
        select! {
            () = &mut first => second.await,
            () = &mut second => first.await,
        }
    }

    async fn wakes_during_sync(&self, files: usize) -> bool {
        let mut sync = self.disk.sync_many(&self.files[..files]);
        select! {
            _ = &mut sync => return false,
            () = self.world.sleep(Duration::from_millis(1)) => {}
        }
        sync.await;
        true
    }
}

fn simulate<Test>(prices: DiskPrices, test: impl FnOnce(Rig) -> Test + Send + 'static)
where
    Test: Future<Output = ()> + Send + 'static,
{
    let result = run(0, Duration::from_secs(60), move |world| async move {
        let node = world.node("a");
        let control = node.disk("d");
        control.set_prices(prices);
        control.set_profile(DiskProfile {
            sync_ns: (0, 0),
            ..DiskProfile::default()
        });

        node.boot_idle();
        let tested = node.run(|runtime| async move {
            let disk = runtime.storage.mount("d").await.unwrap();
            let mut files = Vec::new();
            for name in 0..16 {
                files.push(disk.open(&name.to_string(), Open::New).await.unwrap());
            }
            test(Rig {
                world,
                runtime,
                control,
                disk,
                files,
            })
            .await;
        });
        tested.await.unwrap();
    });
    result.expect();
}
