//! The disks of nodes. `seam.rs` implements the runtime's disk on a volume. This file has the
//! controls for tests and faults.

mod image;
mod seam;

use std::future::poll_fn;
use std::task::{Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::{Entry, EntryKind, Open};

pub(crate) use seam::{SimFile, without_lock};

use crate::entropy::{Salt, Stream};
use crate::executor::now_ns;
use crate::fact::{DiskChange, WorldFact};
use crate::state::State;
use crate::state::strike::{DiskHarm, changed_files};
use crate::state::threads::Cause;
use crate::trace::digest;
use crate::volume::device::{Device, DiskPrices, DiskUsage};
use crate::volume::faults::{DiskFault, DiskOp, DiskProfile, DiskStats, Loss};
use crate::volume::model::Volume;
use crate::world::World;

/// Controls one disk of a node. The disk exists from the first call on; production code finds it
/// with `Storage::mount`.
#[derive(Clone)]
pub struct DiskControl {
    world: World,
    node: usize,
    path: String,
}

impl State {
    /// The volume at `path` of `node`, created if needed.
    pub(crate) fn volume_made(&mut self, node: usize, path: &str) -> &mut Volume {
        if !self.nodes[node].volumes.contains_key(path) {
            let generation = self.serial();
            self.nodes[node]
                .volumes
                .insert(path.to_owned(), Volume::new(generation));
        }
        self.nodes[node].volumes.get_mut(path).expect("just made")
    }

    /// The path that a mount of `path` finds: the disk, or the empty directory if the disk is not
    /// mounted.
    fn found_at(&mut self, node: usize, path: &str) -> String {
        let volume = self.volume_made(node, path);
        if !volume.unmounted {
            return path.to_owned();
        }
        volume.stats.unmounted += 1;
        self.strike_disk(node, path, DiskHarm::Unmounted);
        format!("{path} without its disk")
    }

    /// Every disk of `node` loses unsynced data.
    pub(crate) fn crash_disks(&mut self, node: usize) {
        let mut random = self.stream(Salt::Crash, node).clone();
        let mut seen = Vec::new();
        let mut lost = Vec::new();
        for (disk, volume) in &mut self.nodes[node].volumes {
            let before = volume.files();
            volume.crash(&mut random);
            lost.push((disk.clone(), changed_files(before, volume)));

            let stats = &volume.stats;
            seen.extend([
                stats.kept_writes,
                stats.lost_writes,
                stats.torn_writes,
                stats.kept_names,
                stats.lost_names,
            ]);
        }

        for (disk, paths) in lost {
            for path in paths {
                self.strike_disk(node, &disk, DiskHarm::LostUnsynced(path));
            }
        }

        *self.stream(Salt::Crash, node) = random;
        self.note(node, "crash", &seen, || {
            format!("kept, lost, torn, names kept, names lost so far: {seen:?}")
        });
    }
}

impl DiskControl {
    pub(crate) fn new(world: World, node: usize, path: &str) -> DiskControl {
        DiskControl {
            world,
            node,
            path: path.to_owned(),
        }
    }

    /// Changes the volume, with the node's stream of faults, and notes that in the trace.
    fn with<T>(
        &self,
        kind: &'static str,
        detail: &str,
        act: impl FnOnce(&mut Volume, &mut Stream) -> T,
    ) -> T {
        let mut state = self.world.lock();
        let mut random = state.stream(Salt::Faults, self.node).clone();
        let value = act(state.volume_made(self.node, &self.path), &mut random);
        *state.stream(Salt::Faults, self.node) = random;

        let text = format!("{} {detail}", self.path);
        state.note(self.node, kind, &[digest(text.as_bytes())], || text);
        value
    }

    /// Describes the change that was noted last.
    fn describe(&self, change: impl FnOnce() -> DiskChange) {
        self.world
            .describe(|| WorldFact::DiskChanged(self.path.clone(), change()));
    }

    fn strike(&self, harm: DiskHarm) {
        self.world.lock().strike_disk(self.node, &self.path, harm);
    }

    /// Records that the file at `path`, which a fault has changed or removed, held something that no
    /// other file says. The disk cannot know that.
    pub fn note_destroyed(&self, path: &str) {
        self.strike(DiskHarm::Corrupted(path.to_owned()));
    }

    /// Reads the volume without a note in the trace.
    fn look<T>(&self, act: impl FnOnce(&Volume) -> T) -> T {
        act(self.world.lock().volume_made(self.node, &self.path))
    }

    /// Adds a fault.
    pub fn inject(&self, fault: DiskFault) {
        let text = format!("{fault:?}");
        let change = DiskChange::Faulty(fault.op, fault.effect);
        self.with("disk-fault", &text, |volume, _| volume.faults.inject(fault));
        self.describe(|| change);
    }

    /// Removes one fault that equals `fault`, if there is one.
    pub fn withdraw(&self, fault: &DiskFault) {
        let text = format!("{fault:?}");
        self.with("disk-ease", &text, |volume, _| {
            volume.faults.withdraw(fault)
        });
    }

    /// Counts an event that the disk itself does not notice.
    pub fn count(&self, count: impl FnOnce(&mut DiskStats)) {
        count(&mut self.world.lock().volume_made(self.node, &self.path).stats);
    }

    /// Removes all waiting faults. Their past effects stay.
    pub fn clear_faults(&self) {
        self.with("disk-heal", "", |volume, _| volume.faults.clear());
    }

    /// Sets the duration of operations.
    pub fn set_profile(&self, profile: DiskProfile) {
        let text = format!("{profile:?}");
        self.with("disk-speed", &text, |volume, _| volume.profile = profile);
    }

    /// From now on, syncs wait for a device with these prices, and then for the
    /// time that the profile gives them. They also block a task that has a thread of its own.
    ///
    /// # Panics
    /// If a limit is zero.
    pub fn set_prices(&self, prices: DiskPrices) {
        let text = format!("{prices:?}");
        let device = Some(Device::new(prices));
        self.with("disk-speed", &text, |volume, _| volume.device = device);
    }

    /// The device finishes the requests that it has, and then does nothing for `span`. Unlike in a
    /// [stall](DiskControl::stall), the page cache keeps working.
    ///
    /// # Panics
    /// If the disk has no prices.
    pub fn pause(&self, span: Duration) {
        self.with("disk-stall", &format!("for {span:?}"), |volume, _| {
            let device = volume.device.as_mut().expect("only a priced disk pauses");
            device.pause(now_ns(), span);
        });
    }

    /// The work of the device; none if the disk has no prices.
    pub fn usage(&self) -> DiskUsage {
        let usage = self.look(|volume| Some(volume.device.as_ref()?.usage));
        usage.unwrap_or_default()
    }

    /// Sets the capacity in bytes, or removes the limit. Existing files stay.
    pub fn set_capacity(&self, capacity: Option<u64>) {
        let text = format!("{capacity:?}");
        self.with("disk-size", &text, |volume, _| volume.capacity = capacity);
        if capacity.is_some() {
            self.describe(|| DiskChange::Limited);
        }
    }

    /// No operation ends from now on, until [`DiskControl::unstall`] or the end of the process.
    pub fn stall(&self) {
        self.with("disk-stall", "", |volume, _| volume.stalled = true);
        self.describe(|| DiskChange::Stalled);
    }

    /// Sets what the next power losses do; `None` for random.
    pub fn set_loss(&self, loss: Option<Loss>) {
        let text = format!("{loss:?}");
        self.with("disk-loss", &text, |volume, _| volume.loss = loss);
    }

    /// Lets operations end again.
    pub fn unstall(&self) {
        let waiting = self.with("disk-go", "", |volume, _| {
            volume.stalled = false;
            std::mem::take(&mut volume.waiting)
        });
        self.describe(|| DiskChange::Unstalled);
        self.release(waiting);
    }

    /// Lets the tasks and the threads go on that have waited for this disk.
    fn release(&self, waiting: Vec<Waker>) {
        let cause = Cause::Disk(self.path.clone());
        self.world.lock().nodes[self.node].threads.release(&cause);
        waiting.into_iter().for_each(Waker::wake);
    }

    /// Flips bit `bit` of the file at `path`; false if there is none.
    pub fn flip_bit(&self, path: &str, bit: u64) -> bool {
        let text = format!("{path} bit {bit}");
        let is_flipped = self.with("disk-rot", &text, |volume, _| {
            volume
                .resolve(path)
                .is_ok_and(|ino| volume.flip_bit(ino, bit))
        });
        if is_flipped {
            self.note_destroyed(path);
            self.describe(|| DiskChange::Corrupted(path.to_owned()));
        }
        is_flipped
    }

    /// Flips a random bit of the file at `path` and returns it, if there is one.
    pub fn flip_random_bit(&self, path: &str) -> Option<u64> {
        let flipped = self.with("disk-rot", path, |volume, random| {
            let ino = volume.resolve(path).ok()?;
            let bits = volume.file(ino)?.cache.len() as u64 * 8;
            if bits == 0 {
                return None;
            }

            let bit = random.below(bits);
            volume.flip_bit(ino, bit).then_some(bit)
        });
        if flipped.is_some() {
            self.note_destroyed(path);
            self.describe(|| DiskChange::Corrupted(path.to_owned()));
        }
        flipped
    }

    /// The kernel evicts clean pages, which shows what failed syncs and misdirected writes did.
    pub fn evict_cache(&self) {
        self.with("disk-evict", "", |volume, _| volume.evict());
    }

    /// Waits until names in the root became durable by more syncs than `seen`. Returns how many
    /// more.
    pub async fn root_synced(&self, seen: u64) -> u64 {
        poll_fn(|cx| {
            let mut state = self.world.lock();
            let volume = state.volume_made(self.node, &self.path);
            if volume.root_syncs > seen {
                return Poll::Ready(volume.root_syncs);
            }

            volume.root_watchers.push(cx.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// Whether `fault` still waits for an operation.
    pub fn holds(&self, fault: &DiskFault) -> bool {
        self.look(|volume| volume.faults.holds(fault))
    }

    /// Waits until this many more operations `op` began.
    pub async fn operated(&self, op: DiskOp, times: u64) {
        let mut goal = None;
        poll_fn(|cx| {
            let mut state = self.world.lock();
            let volume = state.volume_made(self.node, &self.path);
            let begun = volume.begun_ops[op as usize];
            if begun >= *goal.get_or_insert(begun + times) {
                return Poll::Ready(());
            }

            volume.op_watchers.push(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// From now on a mount finds an empty directory. Open handles keep working.
    pub fn unmount(&self) {
        self.with("disk-away", "", |volume, _| volume.unmounted = true);
        self.describe(|| DiskChange::Unmounted);
    }

    /// The disk can be mounted again.
    pub fn mount(&self) {
        self.with("disk-back", "", |volume, _| volume.unmounted = false);
    }

    /// Replaces the disk by an empty one. Handles to the old disk fail with EIO; its faults, speed
    /// and capacity are gone. Its prices stay.
    pub fn replace(&self) {
        let mut state = self.world.lock();
        let generation = state.serial();
        let old = state.volume_made(self.node, &self.path);
        let stats = old.stats.clone();
        let waiting = std::mem::take(&mut old.waiting);
        let prices = old.device.as_ref().map(|device| device.prices);
        *old = Volume::new(generation);
        old.device = prices.map(Device::new);
        old.stats = stats;
        old.stats.replaced += 1;

        let text = self.path.clone();
        state.note(self.node, "disk-new", &[generation], || text);
        drop(state);
        self.describe(|| DiskChange::Replaced);
        self.strike(DiskHarm::Replaced);
        self.release(waiting);
    }

    /// Creates a durable file with its directories, for example of a data directory from another
    /// release.
    ///
    /// # Panics
    /// When the path names a directory, or goes through a file.
    pub fn write_durable(&self, path: &str, content: &[u8]) {
        self.with("disk-plant", path, |volume, _| {
            for (end, _) in path.match_indices('/') {
                // an existing directory is fine
                let _ = volume.create_dir(&path[..end]);
            }

            let ino = volume
                .open(path, Open::Write)
                .expect("a planted file has a path for a file");
            volume.set_len(ino, 0).expect("an open file can be cut");
            volume
                .write(ino, 0, &Bytes::copy_from_slice(content), None)
                .expect("a planted file fits the disk");
            volume.synced(ino, u64::MAX);

            let dir_ends = path.match_indices('/').map(|(end, _)| end);
            for end in std::iter::once(0).chain(dir_ends) {
                let dir = volume.resolve(&path[..end]).expect("made above");
                volume.dir_synced(dir, u64::MAX);
            }

            volume.created = true;
            volume.close(ino);
        });
        self.describe(|| DiskChange::Overwritten(path.to_owned()));
        self.strike(DiskHarm::Altered(path.to_owned()));
    }

    /// Removes the file at `path` and syncs its directory; false if there is none.
    pub fn remove_durable(&self, path: &str) -> bool {
        let is_removed = self.with("disk-remove", path, |volume, _| {
            if volume.remove(path).is_err() {
                return false;
            }

            let (dir, _) = path.rsplit_once('/').unwrap_or_default();
            let dir = volume.resolve(dir).expect("the file was in it");
            volume.dir_synced(dir, u64::MAX);
            true
        });
        if is_removed {
            self.strike(DiskHarm::Altered(path.to_owned()));
            self.describe(|| DiskChange::Removed(path.to_owned()));
        }
        is_removed
    }

    /// Removes the directory `dir` with its files, durably. Returns their paths and contents.
    pub fn take_folder(&self, dir: &str) -> Vec<(String, Vec<u8>)> {
        let prefix = format!("{dir}/");
        let mut taken = Vec::new();
        for path in self.files() {
            if path.starts_with(&prefix) {
                let contents = self.contents(&path).expect("it is a file");
                self.remove_durable(&path);
                taken.push((path, contents));
            }
        }

        self.with("disk-remove", dir, |volume, _| {
            let (parent, _) = dir.rsplit_once('/').unwrap_or_default();
            if volume.remove_dir(dir).is_ok() {
                let parent = volume.resolve(parent).expect("the directory was in it");
                volume.dir_synced(parent, u64::MAX);
            }
        });
        taken
    }

    /// Whether `bytes` more fit.
    pub fn has_room_for(&self, bytes: u64) -> bool {
        self.look(|volume| volume.free().is_none_or(|free| free >= bytes))
    }

    /// The file at `path` as readers see it.
    pub fn contents(&self, path: &str) -> Option<Vec<u8>> {
        self.look(|volume| {
            let ino = volume.resolve(path).ok()?;
            Some(volume.file(ino)?.cache.clone())
        })
    }

    /// The length up to which space is reserved for the file at `path`.
    pub fn reserved(&self, path: &str) -> Option<u64> {
        self.look(|volume| Some(volume.file(volume.resolve(path).ok()?)?.reserved))
    }

    /// The durable bytes of the file at `path`.
    pub fn durable(&self, path: &str) -> Option<Vec<u8>> {
        self.look(|volume| {
            let ino = volume.resolve(path).ok()?;
            Some(volume.file(ino)?.durable.clone())
        })
    }

    /// The paths of all files, sorted.
    pub fn files(&self) -> Vec<String> {
        let mut entries = self.entries();
        entries.retain(|entry| entry.kind != EntryKind::Directory);
        entries.into_iter().map(|entry| entry.name).collect()
    }

    /// All files and directories, each with its path as its name.
    pub(crate) fn entries(&self) -> Vec<Entry> {
        fn walk(volume: &Volume, prefix: &str, found: &mut Vec<Entry>) {
            for Entry { name, kind } in volume.list(prefix).unwrap_or_default() {
                let name = format!("{prefix}{name}");
                if kind == EntryKind::Directory {
                    walk(volume, &format!("{name}/"), found);
                }
                found.push(Entry { name, kind });
            }
        }

        let mut found = Vec::new();
        self.look(|volume| walk(volume, "", &mut found));
        found
    }

    /// Whether directory `dir` exists and is not empty.
    pub fn is_populated(&self, dir: &str) -> bool {
        self.look(|volume| volume.list(dir).is_ok_and(|entries| !entries.is_empty()))
    }

    /// Bytes held.
    pub fn used(&self) -> u64 {
        self.look(Volume::used)
    }

    /// What happened to the disk.
    pub fn stats(&self) -> DiskStats {
        self.look(|volume| volume.stats.clone())
    }
}
