//! A machine with one disk, for tests of code that must survive crashes. It lives in a shuffled
//! world ([`World::shuffled`]), and starts a new process when the test uses it after a crash.

use std::sync::Arc;

use milena_runtime::{Disk, Open, Runtime};

use crate::disk::{DiskControl, without_lock};
use crate::entropy::Ratio;
use crate::node::Node;
use crate::port::Port;
use crate::volume::faults::{DiskEffect, DiskFault, DiskOp, DiskProfile, Loss, Script};
use crate::volume::model::{FileData, NameOrder, Volume};
use crate::world::World;

const PATH: &str = "/data";

/// The machine and its disk at `/data`. Clones stand for the same machine.
#[derive(Clone)]
pub struct CrashDisk {
    /// The world of the machine.
    pub world: World,
    /// The machine.
    pub node: Node,
    /// Further controls of the disk.
    pub control: DiskControl,
}

impl CrashDisk {
    /// A machine in a world of its own, whose disk operations take no time.
    pub fn new(seed: u64) -> CrashDisk {
        let disk = CrashDisk::of(&World::shuffled(seed), "node");
        disk.control.set_profile(DiskProfile {
            read_ns: (0, 0),
            write_ns: (0, 0),
            sync_ns: (0, 0),
            name_ns: (0, 0),
            sync_bytes_per_second: None,
        });

        disk
    }

    /// The machine `name` of `world`, whose disk operations take their usual time.
    pub fn of(world: &World, name: &str) -> CrashDisk {
        let node = world.node(name);
        let control = node.disk(PATH);
        let disk = CrashDisk {
            world: world.clone(),
            node,
            control,
        };
        disk.volume(|volume| volume.script = Some(Script::default()));
        disk
    }

    /// The runtime of the current process.
    pub fn runtime(&self) -> Runtime {
        Port::runtime(&self.world, self.node.index(), self.process())
    }

    /// The disk as the current process sees it. It takes no lock, so a test may mount it any number
    /// of times.
    pub fn mount(&self) -> Arc<dyn Disk> {
        let port = Port {
            world: self.world.clone(),
            node: self.node.index(),
            incarnation: self.process(),
        };
        without_lock(port, PATH, self.volume(|volume| volume.generation))
    }

    /// The number of the current process's tasks that have not ended.
    pub fn tasks(&self) -> usize {
        self.world.lock().nodes[self.node.index()].tasks.len()
    }

    /// Kills the process. The page cache survives.
    pub fn kill(&self) {
        self.node.kill();
    }

    /// Cuts the power. Each unsynced write is kept, lost or torn, and each directory has a journal
    /// or none.
    pub fn power_loss(&self) {
        self.cut_power(Loss::Torn, NameOrder::Any);
    }

    /// Like `power_loss`, but keeps those unsynced changes of names whose bit is set in
    /// `survivors`, the oldest in the lowest bit.
    pub fn power_loss_keeping(&self, survivors: u64) {
        self.cut_power(Loss::Torn, NameOrder::Chosen(survivors));
    }

    /// Cuts the power and loses everything that is not synced.
    pub fn power_loss_losing_all(&self) {
        self.cut_power(Loss::All, NameOrder::Journal);
    }

    /// From now on, reads return fewer bytes than requested.
    pub fn short_reads(&self) {
        self.control
            .inject(DiskFault::rate(DiskOp::Read, DiskEffect::Short, Ratio::ONE));
    }

    /// After `count` more operations, one fails with EIO. A write is partly done. A sync, which
    /// counts once for each file, drops all unsynced data of the file, but that data stays
    /// readable.
    pub fn fail_in(&self, count: u64) {
        self.script(|script| script.fail_in = Some(count));
    }

    /// After `count` more writes or new files the disk is full, until `heal`. A write is partly
    /// done.
    pub fn full_in(&self, count: u64) {
        self.script(|script| script.full_in = Some(count));
    }

    /// Cancels the planned failure and the full disk. Returns how many operations failed because of
    /// them.
    pub fn heal(&self) -> u64 {
        self.script(|script| {
            script.fail_in = None;
            script.full_in = None;
            std::mem::take(&mut script.failures)
        })
    }

    /// After `count` more operations, the cache drops all clean pages.
    pub fn evict_in(&self, count: u64) {
        self.script(|script| script.evict_in = Some(count));
    }

    /// Cancels the planned eviction. Returns whether it was still to come.
    pub fn heal_evict(&self) -> bool {
        self.script(|script| script.evict_in.take().is_some())
    }

    /// Changes the content of a file, durably. Its name stays as durable as it was.
    pub fn tamper(&self, path: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let Some(mut content) = self.contents(path) else {
            panic!("no file {path}")
        };

        change(&mut content);
        self.volume(|volume| {
            let ino = volume.resolve(path).expect("read above");
            let file = volume.file_mut(ino).expect("read above");
            *file = FileData {
                cache: content.clone(),
                durable: content,
                opens: file.opens,
                ..FileData::default()
            };
        });
    }

    /// Creates or overwrites a file, durably. Unlike [`DiskControl::write_durable`], it syncs no
    /// other name.
    pub fn plant(&self, path: &str, content: &[u8]) {
        self.change_names_durably(|volume| {
            let ino = volume
                .open(path, Open::Write)
                .expect("a planted file has a directory");
            volume.close(ino);
        });
        self.tamper(path, |bytes| *bytes = content.to_vec());
    }

    /// Removes a file or an empty directory, durably.
    pub fn vanish(&self, path: &str) {
        self.change_names_durably(|volume| {
            let removed = volume.remove(path).or_else(|_| volume.remove_dir(path));
            assert!(removed.is_ok(), "{path}: {removed:?}");
        });
    }

    /// The content of a file, as readers see it.
    pub fn contents(&self, path: &str) -> Option<Vec<u8>> {
        self.control.contents(path)
    }

    /// The paths of all files and directories, sorted.
    pub fn paths(&self) -> Vec<String> {
        let entries = self.control.entries().into_iter();
        let mut paths = Vec::from_iter(entries.map(|entry| entry.name));
        paths.sort();
        paths
    }

    /// The number of changes of names that no sync of a directory has covered.
    pub fn unsynced_names(&self) -> usize {
        self.volume(|volume| volume.name_ops.len())
    }

    /// The number of files in each sync so far.
    pub fn sync_calls(&self) -> Vec<usize> {
        self.script(|script| script.sync_calls.clone())
    }

    /// The directories synced so far.
    pub fn synced_dirs(&self) -> Vec<String> {
        self.script(|script| script.synced_dirs.clone())
    }

    /// The number of bytes read so far.
    pub fn bytes_read(&self) -> u64 {
        self.script(|script| script.bytes_read)
    }

    /// The number of the current process, which is started if none runs.
    fn process(&self) -> u64 {
        if self.node.is_up() {
            self.node.incarnation()
        } else {
            self.node.start_process()
        }
    }

    fn cut_power(&self, loss: Loss, name_order: NameOrder) {
        self.volume(|volume| {
            volume.loss = Some(loss);
            volume.name_order = name_order;
        });
        self.node.power_loss();
    }

    fn change_names_durably(&self, change: impl FnOnce(&mut Volume)) {
        self.volume(|volume| {
            let first = volume.next_seq();
            change(volume);
            volume.make_names_durable(|seq| seq >= first);
        });
    }

    fn volume<T>(&self, act: impl FnOnce(&mut Volume) -> T) -> T {
        act(self.world.lock().volume_made(self.node.index(), PATH))
    }

    fn script<T>(&self, act: impl FnOnce(&mut Script) -> T) -> T {
        self.volume(|volume| act(volume.script.get_or_insert_default()))
    }
}
