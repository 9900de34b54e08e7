//! Implements the runtime's disk. Each operation takes its time, waits while the disk is stalled,
//! and then acts at one moment, if its process still runs and its disk is still there.

use std::any::Any;
use std::fmt;
use std::future::{Future, poll_fn};
use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use milena_runtime::{
    BoxFuture, Disk, DiskWork, Entry, File, FileWrite, MeteredCall, Open, Space, Storage,
    UNCACHED_BLOCK,
};
use milena_types::{Instant, Timestamp};

use crate::cost::count_read;
use crate::descriptor::Descriptor;
use crate::entropy::{Ratio, Salt, Stream};
use crate::executor::{Delay, now_ns};
use crate::fact::{DiskAction, DiskError, WorldFact};
use crate::own_thread;
use crate::port::Port;
use crate::state::State;
use crate::state::strike::DiskHarm;
use crate::state::threads::{Cause, Thread};
use crate::trace::{Data, digest, last_event};
use crate::volume::device::{self, DiskPrices, HOST_SYNCS_AT_ONCE};
use crate::volume::faults::{DiskOp, FaultEffects};
use crate::volume::model::{EBADF, EIO, ENOSPC, Ino, Inode, PendingWrite, Volume, errno};
use crate::volume::write_back::Request;

/// A disk as one process uses it.
#[derive(Clone)]
struct Access {
    port: Port,
    disk: String,
    generation: u64,
    work: DiskWork,
}

/// The parameters of a disk operation.
struct Operation<'a> {
    op: DiskOp,
    path: &'a str,
    /// Further parameters for the trace.
    numbers: [u64; 2],
    /// A write, which is cut if the process dies.
    begun: Option<PendingWrite>,
    /// Its fault effects, if they are known already.
    known_effects: Option<FaultEffects>,
    /// The files of a sync.
    files: &'a [Option<&'a SimFile>],
    /// The new path, if it is a rename.
    renamed_to: Option<&'a str>,
}

/// The first of the numbers of an operation on names, unless it is a rename.
const CREATE_DIR: u64 = 1;
const REMOVE: u64 = 2;
const REMOVE_DIR: u64 = 3;

impl<'a> Operation<'a> {
    fn new(op: DiskOp, path: &'a str, numbers: [u64; 2]) -> Operation<'a> {
        Operation {
            op,
            path,
            numbers,
            begun: None,
            known_effects: None,
            files: &[],
            renamed_to: None,
        }
    }

    fn action(&self) -> DiskAction {
        match (self.op, self.renamed_to) {
            (_, Some(to)) => DiskAction::Rename(to.to_owned()),
            (DiskOp::Write, _) => DiskAction::Write(self.numbers[0]),
            (DiskOp::Name, _) if self.numbers[0] == CREATE_DIR => DiskAction::CreateDirectory,
            (DiskOp::Name, _) => DiskAction::Remove,
            (op, _) => DiskAction::Other(op),
        }
    }

    /// What it asks of the device of a priced disk.
    fn requests(&self) -> Vec<Request> {
        match self.op {
            // The page cache takes its bytes, but the call can still block its thread.
            DiskOp::Write => vec![Request::Write(0)],
            DiskOp::Sync => {
                let files = self.files.iter().flatten();
                files.map(|file| Request::SyncFile(file.ino)).collect()
            }
            DiskOp::SyncDir => vec![Request::SyncDir],
            _ => Vec::new(),
        }
    }
}

/// What is decided when an operation begins.
struct Begun {
    effects: FaultEffects,
    /// The number of the volume's next change at that moment.
    next_seq: u64,
    /// How long the operation takes.
    wait_ns: u64,
    /// The key of its pending write, if it is a write.
    write: Option<u64>,
}

/// The state of an operation when it acts.
struct Call {
    effects: FaultEffects,
    /// The number of the next change when the operation began. A sync covers the changes before.
    began: u64,
    random: Stream,
    /// The failure of a part, which the result of the whole does not show.
    error: Option<DiskError>,
}

/// The result of an operation, and a number for the trace.
type Outcome<T> = (io::Result<T>, u64);

/// A result that only says whether it failed.
fn plain<T>(result: io::Result<T>) -> Outcome<T> {
    let number = u64::from(result.is_ok());
    (result, number)
}

impl State {
    fn block_on_disk(&mut self, thread: Thread, access: &Access) {
        let cause = Cause::Disk(access.disk.clone());
        self.nodes[access.port.node].threads.block(thread, cause);
    }

    /// The volume of `access`. Fails with EIO if its process has died or its disk was replaced.
    fn volume(&mut self, access: &Access) -> io::Result<&mut Volume> {
        let alive = self.alive(access.port.node, access.port.incarnation) && !self.over;
        let volume = self.nodes[access.port.node].volumes.get_mut(&access.disk);
        volume
            .filter(|volume| alive && volume.generation == access.generation)
            .ok_or_else(|| errno(EIO))
    }
}

/// An operation that has begun. It detects that its future is dropped before the end.
struct UnderWay<'a> {
    access: &'a Access,
    write: Option<u64>,
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        let mut state = self.access.port.world.lock();
        let node = self.access.port.node;
        let lands = state.stream(Salt::Crash, node).chance(Ratio::new(1, 2));
        let Ok(volume) = state.volume(self.access) else {
            return;
        };

        volume.stats.abandoned += 1;

        // the kernel finishes a write even if its future was dropped
        if let Some(begun) = self.write.and_then(|id| volume.begun.remove(&id))
            && lands
        {
            let mut at = begun.at;
            for piece in &begun.pieces {
                if volume.write(begun.ino, at, piece, None).is_err() {
                    break;
                }
                at += piece.len() as u64;
            }
        }

        state.note(node, "abandoned", &[u64::from(lands)], || {
            "a side effect's future was dropped".into()
        });
    }
}

impl Access {
    /// What the process of `port` finds at `path`.
    fn at(port: &Port, path: &str) -> Access {
        let mut state = port.world.lock();
        let disk = state.found_at(port.node, path);
        Access {
            port: port.clone(),
            generation: state.volume_made(port.node, &disk).generation,
            disk,
            work: DiskWork::new(|| Instant(now_ns())),
        }
    }

    /// For a call about a size, a time or a name, which takes no time while the disk works.
    /// `milena-host` leaves such a call to another thread, so a stalled disk stops only its caller.
    async fn until_it_answers(&self) {
        if self.port.world.lock().nodes[self.port.node].calls_block {
            let unstalled = Unstalled {
                access: self,
                blocks_own_thread: false,
                waited: false,
            };
            unstalled.await;
        }
    }

    /// Begins `operation`, waits for its time, and then lets `act` change the volume.
    async fn operate<T>(
        &self,
        operation: Operation<'_>,
        act: impl FnOnce(&mut Volume, &mut Call) -> Outcome<T>,
    ) -> io::Result<T> {
        let op = operation.op;
        let path = operation.path;

        let prices = self.prices();
        let calls_block = self.port.world.lock().nodes[self.port.node].calls_block;
        let at_once = usize::from(prices.map_or(HOST_SYNCS_AT_ONCE, |known| known.syncs_at_once));

        let mut requests = Vec::new();
        let mut blocks_thread = false;
        if prices.is_some() || calls_block {
            own_thread::until_free(&self.port.world).await;
            requests = operation.requests();
            // As in `milena-host`, which leaves directories and large groups to other threads.
            blocks_thread = op != DiskOp::SyncDir && (1..=at_once).contains(&requests.len());
        }

        let _call = self.meter(&operation);
        let begun = self.begin(operation)?;
        let event = last_event();

        // The guard runs only if this future is dropped while it waits.
        let has_side_effect = !matches!(
            op,
            DiskOp::Read | DiskOp::List | DiskOp::Open | DiskOp::Mount
        );
        let under_way = has_side_effect.then(|| UnderWay {
            access: self,
            write: begun.write,
        });

        let served_ns = match prices {
            Some(_) => self.submit(&requests, at_once).await?,
            None => now_ns(),
        };
        let end_ns = served_ns.saturating_add(begun.wait_ns);
        if blocks_thread {
            own_thread::block_until(&self.port.world, end_ns);
        }
        Delay::until(end_ns).await;
        let unstalled = Unstalled {
            access: self,
            blocks_own_thread: blocks_thread && calls_block,
            waited: false,
        };
        unstalled.await;
        std::mem::forget(under_way);

        let mut state = self.port.world.lock();
        let random = state.stream(Salt::Faults, self.port.node).clone();
        let mut call = Call {
            effects: begun.effects,
            began: begun.next_seq,
            random,
            error: None,
        };
        let volume = state.volume(self)?;
        if let Some(id) = begun.write {
            volume.begun.remove(&id);
        }

        let (result, number) = act(volume, &mut call);
        *state.stream(Salt::Faults, self.port.node) = call.random;

        state.strike_operation(self.port.node, &self.disk, path, &begun.effects);
        if matches!(&result, Err(error) if error.raw_os_error() == Some(ENOSPC)) {
            state.strike_disk(self.port.node, &self.disk, DiskHarm::NoSpace);
        }

        let error = result.as_ref().err().map(|error| error.kind());
        let kind = error.map_or(0, |error| error as u64 + 1);
        let hashed = [digest(path.as_bytes()), number, kind];
        state.note(self.port.node, "disk-done", &hashed, || match error {
            None => format!("{op:?} {path} gave {number:x}"),
            Some(error) => format!("{op:?} {path} failed: {error}"),
        });

        state.trace.caused_by(event);
        let error = error.map(DiskError::of).or(call.error);
        state.describe(|| WorldFact::DiskEnded(error));
        result
    }

    /// The bytes of reads do not count, since they cost the device nothing here.
    fn meter(&self, operation: &Operation<'_>) -> Option<MeteredCall> {
        let pieces = operation.begun.iter().flat_map(|write| &write.pieces);
        match operation.op {
            DiskOp::Read => Some(self.work.reads.begin(0)),
            DiskOp::Write => Some(self.work.writes.begin(pieces.map(Bytes::len).sum())),
            DiskOp::Sync => Some(self.work.syncs.begin(0)),
            _ => None,
        }
    }

    fn prices(&self) -> Option<DiskPrices> {
        let mut state = self.port.world.lock();
        let device = state.volume(self).ok()?.device.as_ref()?;
        Some(device.prices)
    }

    /// Gives `requests` to the device a few at a time, so that those of other tasks get in between.
    /// Returns when the last one will end.
    async fn submit(&self, requests: &[Request], at_once: usize) -> io::Result<u64> {
        let mut ends_ns = vec![0; at_once];
        for request in requests {
            let end_ns = ends_ns.iter_mut().min().expect("the limit is not zero");
            Delay::until(*end_ns).await;

            let mut state = self.port.world.lock();
            *end_ns = state.volume(self)?.submit(now_ns(), *request);
        }

        Ok(ends_ns.into_iter().fold(now_ns(), u64::max))
    }

    /// Draws the faults and the duration of `operation`, and notes its start in the trace.
    fn begin(&self, operation: Operation<'_>) -> io::Result<Begun> {
        let action = self.port.world.is_recorded().then(|| operation.action());
        let Operation {
            op,
            path,
            numbers,
            begun,
            known_effects,
            files,
            ..
        } = operation;

        let mut state = self.port.world.lock();
        let node = self.port.node;
        let id = state.serial();

        let mut random = state.stream(Salt::Faults, node).clone();
        let volume = state.volume(self)?;
        let effects = known_effects.unwrap_or_else(|| {
            let mut effects = volume.faults.effects(op, path, &mut random);
            let may_create = op == DiskOp::Open && numbers[0] != Open::Read as u64;
            volume.follow_script(op, path, may_create, &mut effects);
            effects
        });

        volume.begun_ops[op as usize] += 1;
        volume.op_watchers.drain(..).for_each(Waker::wake);

        let next_seq = volume.next_seq();
        let range = volume.profile.range(op);
        let flow_ns = volume.flow_ns(op);
        let pieces = begun.as_ref().map(|begun| begun.pieces.clone());
        let write = begun.map(|begun| {
            volume.begun.insert(id, begun);
            id
        });
        *state.stream(Salt::Faults, node) = random;

        let took_ns = state.draw_between(Salt::Disk, node, range);
        let wait_ns = took_ns
            .saturating_add(effects.slow_ns)
            .saturating_add(flow_ns);

        let hashed = [
            digest(path.as_bytes()),
            op as u64,
            numbers[0],
            numbers[1],
            effects.bits(),
        ];
        state.note(node, "disk", &hashed, || {
            format!("{op:?} {path} {} {:x}", numbers[0], numbers[1])
        });

        state.trace.carries(|| match pieces {
            Some(pieces) => Data::Bytes(pieces.concat().into()),
            None => {
                let paths = files.iter().flatten().map(|file| file.path.clone());
                Data::Files(paths.collect())
            }
        });
        if let Some(action) = action {
            state.describe(|| WorldFact::DiskBegan {
                disk: self.disk.clone(),
                path: path.to_owned(),
                action,
            });
        }

        Ok(Begun {
            effects,
            next_seq,
            wait_ns,
            write,
        })
    }
}

impl Volume {
    /// How long the device takes to write the data of a sync.
    fn flow_ns(&self, op: DiskOp) -> u64 {
        if op != DiskOp::Sync {
            return 0;
        }
        let Some(rate) = self.profile.sync_bytes_per_second else {
            return 0;
        };

        let dirty: usize = self.inodes.values().map(Inode::unsynced_bytes).sum();
        device::after(0, dirty as u64, rate.max(1))
    }
}

/// Ready when the disk is not stalled.
struct Unstalled<'a> {
    access: &'a Access,
    blocks_own_thread: bool,
    waited: bool,
}

impl Future for Unstalled<'_> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let first = !std::mem::replace(&mut self.waited, true);
        let mut state = self.access.port.world.lock();
        match state.volume(self.access) {
            Ok(volume) if volume.stalled => {
                volume.stats.stalled += u64::from(first);
                volume.waiting.push(cx.waker().clone());
                if self.blocks_own_thread {
                    // This has no effect on a task of a lane.
                    let (task, _) = state.running_task;
                    state.block_on_disk(Thread::Own(task), self.access);
                }
                Poll::Pending
            }
            _ => Poll::Ready(()),
        }
    }
}

/// A mounted log directory. Its lock is released with the last handle.
struct SimDisk {
    access: Arc<Access>,
    mount: u64,
}

/// The disk at `path` as the process of `port` sees it, without the lock that a mount takes.
pub(crate) fn without_lock(port: Port, path: &str, generation: u64) -> Arc<dyn Disk> {
    let access = Arc::new(Access {
        port,
        disk: path.to_owned(),
        generation,
        work: DiskWork::new(|| Instant(now_ns())),
    });
    // No real mount has this number.
    Arc::new(SimDisk { access, mount: 0 })
}

impl Drop for SimDisk {
    fn drop(&mut self) {
        let mut state = self.access.port.world.lock();
        if let Ok(volume) = state.volume(&self.access)
            && volume.mounted == Some(self.mount)
        {
            volume.mounted = None;
        }
    }
}

impl Storage for Port {
    fn mount<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Arc<dyn Disk>>> {
        Box::pin(async move {
            let access = Arc::new(Access::at(self, path));
            let mount = self.world.lock().serial();
            let operation = Operation::new(DiskOp::Mount, "", [digest(path.as_bytes()), mount]);
            let mounted = access.operate(operation, |volume, call| {
                if call.effects.eio {
                    volume.stats.eio_names += 1;
                    return plain(Err(errno(EIO)));
                }
                if volume.mounted.is_some() {
                    return plain(Err(io::ErrorKind::ResourceBusy.into()));
                }

                volume.mounted = Some(mount);
                volume.created = true;
                plain(Ok(()))
            });
            mounted.await?;

            Ok(Arc::new(SimDisk { access, mount }) as Arc<dyn Disk>)
        })
    }

    fn descriptor_limit(&self) -> Option<usize> {
        self.world.lock().nodes[self.node].descriptor_limit
    }

    fn peek<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Option<Vec<Entry>>>> {
        Box::pin(async move {
            let access = Access::at(self, path);
            access.until_it_answers().await;

            let world = self.world.lock();
            let volume = world.nodes[self.node]
                .volumes
                .get(&access.disk)
                .filter(|volume| volume.created);
            volume.map(|volume| volume.list("")).transpose()
        })
    }
}

impl SimDisk {
    /// An operation on names.
    fn names<'a, T: Send + 'a>(
        &'a self,
        op: DiskOp,
        path: &'a str,
        number: u64,
        act: impl FnOnce(&mut Volume, &mut Call) -> Outcome<T> + Send + 'a,
    ) -> BoxFuture<'a, io::Result<T>> {
        self.change_names(Operation::new(op, path, [number, 0]), act)
    }

    fn change_names<'a, T: Send + 'a>(
        &'a self,
        operation: Operation<'a>,
        act: impl FnOnce(&mut Volume, &mut Call) -> Outcome<T> + Send + 'a,
    ) -> BoxFuture<'a, io::Result<T>> {
        Box::pin(self.access.operate(operation, move |volume, call| {
            if call.effects.eio {
                volume.stats.eio_names += 1;
                return plain(Err(errno(EIO)));
            }
            if call.effects.enospc {
                volume.stats.enospc += 1;
                return plain(Err(errno(ENOSPC)));
            }
            act(volume, call)
        }))
    }

    /// An operation on names that opens the directory `path` while it runs.
    fn in_directory<'a, T: Send + 'a>(
        &'a self,
        op: DiskOp,
        path: &'a str,
        act: impl FnOnce(&mut Volume, &mut Call) -> Outcome<T> + Send + 'a,
    ) -> BoxFuture<'a, io::Result<T>> {
        Box::pin(async move {
            let _descriptor = self.access.port.take_descriptor()?;
            self.names(op, path, 0, act).await
        })
    }

    fn sync_one(
        volume: &mut Volume,
        call: &mut Call,
        file: &SimFile,
        effects: FaultEffects,
    ) -> io::Result<()> {
        volume.stats.syncs += 1;
        if effects.lie {
            volume.stats.lies += 1;
            return Ok(());
        }

        if effects.eio {
            volume.stats.eio_syncs += 1;
            if effects.drops_all {
                volume.stats.dropped_dirty += volume.take_dirty(file.ino, call.began).len() as u64;
            }
            volume.sync_failed(file.ino, call.began, &mut call.random);
            return Err(errno(EIO));
        }

        volume.synced(file.ino, call.began);
        Ok(())
    }

    /// `file` as a file of this disk; `None` if it belongs to another.
    fn own_file<'a>(&self, file: &'a dyn File) -> Option<&'a SimFile> {
        let file = file.as_any().downcast_ref::<SimFile>()?;
        let is_same_disk = file.access.disk == self.access.disk;
        let is_same_node = file.access.port.node == self.access.port.node;
        (is_same_disk && is_same_node).then_some(file)
    }

    /// The fault effects for each file of a sync, since a fault affects a file and not the group.
    fn effects_of_each(&self, targets: &[Option<&SimFile>]) -> Vec<FaultEffects> {
        let mut state = self.access.port.world.lock();
        let mut random = state.stream(Salt::Faults, self.access.port.node).clone();
        let mut effects_of_each = Vec::with_capacity(targets.len());
        for target in targets {
            let mut effects = FaultEffects::default();
            if let Some(file) = target
                && let Ok(volume) = state.volume(&self.access)
            {
                effects = volume.faults.effects(DiskOp::Sync, &file.path, &mut random);
                volume.follow_script(DiskOp::Sync, &file.path, false, &mut effects);

                let Access { port, disk, .. } = &*self.access;
                state.strike_operation(port.node, disk, &file.path, &effects);
                if effects.eio {
                    state.strike_disk(port.node, disk, DiskHarm::DroppedWrites(file.path.clone()));
                }
            }
            effects_of_each.push(effects);
        }
        *state.stream(Salt::Faults, self.access.port.node) = random;

        if let Ok(volume) = state.volume(&self.access)
            && let Some(script) = &mut volume.script
        {
            script.sync_calls.push(targets.len());
        }

        effects_of_each
    }

    async fn open_file(
        &self,
        path: &str,
        how: Open,
        is_writable: bool,
    ) -> io::Result<Arc<dyn File>> {
        let descriptor = self.access.port.take_descriptor()?;
        let open = self.names(DiskOp::Open, path, how as u64, move |volume, _| {
            let opened = volume.open(path, how);
            let number = *opened.as_ref().unwrap_or(&0);
            (opened, number)
        });
        let ino = open.await?;
        Ok(Arc::new(SimFile {
            access: self.access.clone(),
            ino,
            path: path.to_owned(),
            is_writable,
            deferred: Mutex::default(),
            _descriptor: descriptor,
        }))
    }
}

impl Disk for SimDisk {
    fn open<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, io::Result<Arc<dyn File>>> {
        Box::pin(self.open_file(path, how, how != Open::Read))
    }

    fn reopen<'a>(&'a self, path: &'a str, how: Open) -> BoxFuture<'a, io::Result<Arc<dyn File>>> {
        Box::pin(self.open_file(path, Open::Read, how != Open::Read))
    }

    fn create_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.names(DiskOp::Name, path, CREATE_DIR, move |volume, _| {
            plain(volume.create_dir(path))
        })
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<Entry>>> {
        self.in_directory(DiskOp::List, dir, move |volume, _| {
            let listed = volume.list(dir);
            let number = digest(format!("{listed:?}").as_bytes());
            (listed, number)
        })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let operation = Operation {
            renamed_to: Some(to),
            ..Operation::new(DiskOp::Name, from, [digest(to.as_bytes()), 0])
        };
        self.change_names(operation, move |volume, _| plain(volume.rename(from, to)))
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.names(DiskOp::Name, path, REMOVE, move |volume, _| {
            plain(volume.remove(path))
        })
    }

    fn remove_dir<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.names(DiskOp::Name, path, REMOVE_DIR, move |volume, _| {
            plain(volume.remove_dir(path))
        })
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.in_directory(DiskOp::SyncDir, dir, move |volume, call| {
            let ino = match volume.resolve(dir) {
                Ok(ino) => ino,
                Err(error) => return plain(Err(error)),
            };
            if volume.file(ino).is_some() {
                return plain(Err(io::ErrorKind::NotADirectory.into()));
            }

            volume.stats.dir_syncs += 1;
            if let Some(script) = &mut volume.script {
                script.synced_dirs.push(dir.to_owned());
            }

            volume.dir_synced(ino, call.began);
            plain(Ok(()))
        })
    }

    fn sync_many<'a>(&'a self, files: &'a [Arc<dyn File>]) -> BoxFuture<'a, Vec<io::Result<()>>> {
        Box::pin(async move {
            let targets: Vec<Option<&SimFile>> =
                files.iter().map(|file| self.own_file(&**file)).collect();
            let written = write_deferred(&targets).await;

            let inos: Vec<u8> = targets
                .iter()
                .flatten()
                .flat_map(|file| file.ino.to_le_bytes())
                .collect();
            let numbers = [files.len() as u64, digest(&inos)];

            // The group takes as long as its slowest file.
            let effects_of_each = self.effects_of_each(&targets);
            let slow_ns = effects_of_each
                .iter()
                .map(|effects| effects.slow_ns)
                .max()
                .unwrap_or(0);
            let known_effects = Some(FaultEffects {
                slow_ns,
                ..FaultEffects::default()
            });
            let operation = Operation {
                known_effects,
                files: &targets,
                ..Operation::new(DiskOp::Sync, "", numbers)
            };

            let synced = self.access.operate(operation, |volume, call| {
                let mut results = Vec::with_capacity(targets.len());
                // For the trace: a leading 1, then a bit for each file that was synced.
                let mut number: u64 = 1;
                for (target, effects) in targets.iter().zip(&effects_of_each) {
                    let result = match target {
                        Some(file) => SimDisk::sync_one(volume, call, file, *effects),
                        None => Err(io::ErrorKind::InvalidInput.into()),
                    };
                    if result.is_err() {
                        call.error = Some(DiskError::NotSynced);
                    }
                    number = number << 1 | u64::from(result.is_ok());
                    results.push(result);
                }
                (Ok(results), number)
            });
            let synced = synced
                .await
                .unwrap_or_else(|_| files.iter().map(|_| Err(errno(EIO))).collect());
            let results = written.into_iter().zip(synced);
            results
                .map(|(written, synced)| written.and(synced))
                .collect()
        })
    }

    fn space<'a>(&'a self) -> BoxFuture<'a, io::Result<Space>> {
        Box::pin(async move {
            self.access.until_it_answers().await;
            let mut state = self.access.port.world.lock();
            let space = state.volume(&self.access)?.space();
            state.note(self.access.port.node, "disk-free", &[space.free], || {
                space.free.to_string()
            });
            Ok(space)
        })
    }

    fn file_system<'a>(&'a self) -> BoxFuture<'a, Option<&'static str>> {
        Box::pin(async move {
            self.access.until_it_answers().await;
            None
        })
    }

    fn work(&self) -> Option<DiskWork> {
        Some(self.access.work.clone())
    }

    fn path(&self) -> &str {
        &self.access.disk
    }
}

/// An open file.
pub(crate) struct SimFile {
    access: Arc<Access>,
    ino: Ino,
    path: String,
    is_writable: bool,
    /// The write that the next sync of this handle makes, as on a real machine.
    deferred: Mutex<Option<FileWrite>>,
    _descriptor: Descriptor,
}

/// Makes the deferred writes of `files` side by side. Returns one result for each file.
async fn write_deferred(files: &[Option<&SimFile>]) -> Vec<io::Result<()>> {
    let mut results = Vec::new();
    let mut running = Vec::new();
    for (index, file) in files.iter().enumerate() {
        results.push(Ok(()));
        if let Some(file) = file
            && let Some(write) = file.deferred.lock().expect("no holder panics").take()
        {
            let bytes = Bytes::from(write.pieces.concat());
            running.push((
                index,
                Box::pin(async move { file.write_at(write.offset, &[bytes]).await }),
            ));
        }
    }

    poll_fn(|cx| {
        running.retain_mut(|(index, write)| {
            let polled = write.as_mut().poll(cx);
            polled.map(|result| results[*index] = result).is_pending()
        });
        if running.is_empty() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    })
    .await;
    results
}

impl fmt::Debug for SimFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SimFile({}/{})", self.access.disk, self.path)
    }
}

impl Drop for SimFile {
    fn drop(&mut self) {
        if let Ok(volume) = self.access.port.world.lock().volume(&self.access) {
            volume.close(self.ino);
        }
    }
}

impl SimFile {
    /// Blocks the running task's lane if sendfile(2) would, and says so. `milena-host` sends only
    /// what the page cache has, but a page can leave the cache between that check and the call.
    pub(crate) fn blocks_lane(&self, state: &mut State, waker: &Waker) -> bool {
        let node = self.access.port.node;
        let is_stalled = state
            .volume(&self.access)
            .is_ok_and(|volume| volume.stalled);
        if !is_stalled || !state.nodes[node].calls_block {
            return false;
        }

        let lane = state.running_lane;
        state.note(node, "lane-blocked", &[lane as u64], || format!("{lane:?}"));
        state.block_on_disk(Thread::Lane(lane), &self.access);
        state.nodes[node]
            .threads
            .must_wait(Thread::Lane(lane), waker)
    }

    /// Up to `max` bytes from `offset` on for sendfile(2): from the page cache, with the faults of
    /// reads.
    pub(crate) fn chunk(&self, state: &mut State, offset: u64, max: usize) -> io::Result<Bytes> {
        let node = self.access.port.node;
        let mut random = state.stream(Salt::Faults, node).clone();
        let volume = state.volume(&self.access)?;
        let effects = volume.faults.effects(DiskOp::Read, &self.path, &mut random);
        let result = self
            .read(volume, &effects, &mut random, offset, max)
            .map(Bytes::copy_from_slice);
        state.strike_operation(node, &self.access.disk, &self.path, &effects);
        *state.stream(Salt::Faults, node) = random;
        result
    }

    fn read<'v>(
        &self,
        volume: &'v mut Volume,
        effects: &FaultEffects,
        random: &mut Stream,
        offset: u64,
        max: usize,
    ) -> io::Result<&'v [u8]> {
        volume.stats.reads += 1;
        if effects.eio {
            volume.stats.eio_reads += 1;
            return Err(errno(EIO));
        }

        let len = volume.file(self.ino).ok_or_else(|| errno(EIO))?.cache.len();
        let from = usize::try_from(offset).unwrap_or(usize::MAX).min(len);
        let mut take = max.min(len - from);
        if effects.short && take > 1 {
            take = random.between(1, take as u64 - 1) as usize;
            volume.stats.short_reads += 1;
        }

        if let Some(script) = &mut volume.script {
            script.bytes_read += take as u64;
        }

        let file = volume.file(self.ino).ok_or_else(|| errno(EIO))?;
        Ok(&file.cache[from..from + take])
    }

    /// An operation on its length or its space. `numbers` are for the trace.
    fn resize<'a>(
        &'a self,
        numbers: [u64; 2],
        act: impl FnOnce(&mut Volume) -> io::Result<()> + Send + 'a,
    ) -> BoxFuture<'a, io::Result<()>> {
        let operation = Operation::new(DiskOp::SetLen, &self.path, numbers);
        Box::pin(self.access.operate(operation, move |volume, call| {
            if call.effects.eio {
                volume.stats.eio_writes += 1;
                return plain(Err(errno(EIO)));
            }
            if call.effects.enospc {
                volume.stats.enospc += 1;
                return plain(Err(errno(ENOSPC)));
            }
            plain(act(volume))
        }))
    }

    /// Writes all pieces, or a part of them if there is an error.
    fn write(
        &self,
        volume: &mut Volume,
        call: &mut Call,
        offset: u64,
        pieces: &[Bytes],
    ) -> io::Result<()> {
        volume.stats.writes += 1;
        let failure = match call.effects {
            FaultEffects { eio: true, .. } => Some(EIO),
            FaultEffects { enospc: true, .. } => Some(ENOSPC),
            _ => None,
        };

        let total: u64 = pieces.iter().map(|piece| piece.len() as u64).sum();
        let mut left = if failure.is_some() {
            call.random.between(0, total)
        } else {
            total
        };
        let lands = if call.effects.misdirect {
            volume.victim(&mut call.random)
        } else {
            None
        };

        // Clusters keep the pieces apart, because saved plans rely on a draw for each piece.
        let pieces = match volume.script {
            Some(_) => &[Bytes::from(pieces.concat())],
            None => pieces,
        };

        let mut at = offset;
        for piece in pieces {
            let allowed = usize::try_from(left).unwrap_or(usize::MAX);
            let part = piece.slice(..piece.len().min(allowed));
            if let Err(error) = self.write_piece(volume, &mut call.random, at, &part, lands) {
                volume.stats.enospc += u64::from(error.raw_os_error() == Some(ENOSPC));
                return Err(error);
            }
            volume.join_first_sector(self.ino, offset);

            left -= part.len() as u64;
            at += part.len() as u64;
        }

        match failure {
            Some(code) => {
                volume.stats.eio_writes += u64::from(code == EIO);
                volume.stats.enospc += u64::from(code == ENOSPC);
                Err(errno(code))
            }
            None => Ok(()),
        }
    }

    /// Writes one piece; on a full disk, the part that fits.
    fn write_piece(
        &self,
        volume: &mut Volume,
        random: &mut Stream,
        at: u64,
        piece: &Bytes,
        lands: Option<(Ino, usize)>,
    ) -> io::Result<()> {
        let written = volume.write(self.ino, at, piece, lands);
        if let (Err(error), Some(free)) = (&written, volume.free())
            && error.raw_os_error() == Some(ENOSPC)
        {
            let len = volume
                .file(self.ino)
                .map_or(0, |file| file.cache.len() as u64);
            let fits = (len + free).saturating_sub(at).min(piece.len() as u64);
            let part = piece.slice(..random.between(0, fits) as usize);
            volume.write(self.ino, at, &part, None)?;
        }

        written
    }
}

impl File for SimFile {
    fn read_at<'a>(
        &'a self,
        offset: u64,
        buffer: &'a mut [u8],
    ) -> BoxFuture<'a, io::Result<usize>> {
        if i64::try_from(offset).is_err() {
            return Box::pin(async { Err(io::ErrorKind::InvalidInput.into()) });
        }

        let operation = Operation::new(DiskOp::Read, &self.path, [offset, buffer.len() as u64]);
        let reading = self.access.operate(operation, move |volume, call| {
            let max = buffer.len();
            match self.read(volume, &call.effects, &mut call.random, offset, max) {
                Ok(read) => {
                    buffer[..read.len()].copy_from_slice(read);
                    (Ok(read.len()), digest(read))
                }
                Err(error) => (Err(error), 0),
            }
        });
        Box::pin(async { reading.await.inspect(|bytes| count_read(*bytes)) })
    }

    fn write_at<'a>(&'a self, offset: u64, pieces: &'a [Bytes]) -> BoxFuture<'a, io::Result<()>> {
        if !self.is_writable {
            return Box::pin(async { Err(errno(EBADF)) });
        }

        let content = pieces
            .iter()
            .fold(0, |sum, piece| crate::trace::mix(sum, digest(piece)));
        let begun = Some(PendingWrite {
            ino: self.ino,
            at: offset,
            pieces: pieces.to_vec(),
        });
        let operation = Operation {
            begun,
            ..Operation::new(DiskOp::Write, &self.path, [offset, content])
        };
        Box::pin(self.access.operate(operation, move |volume, call| {
            plain(self.write(volume, call, offset, pieces))
        }))
    }

    fn write_with_sync<'a>(&'a self, write: FileWrite) -> BoxFuture<'a, io::Result<()>> {
        let len: u64 = write.pieces.iter().map(|piece| piece.len() as u64).sum();
        let is_aligned =
            write.offset.is_multiple_of(UNCACHED_BLOCK) && len.is_multiple_of(UNCACHED_BLOCK);
        assert!(
            is_aligned || !write.is_uncached,
            "a write past the cache has whole blocks"
        );

        let earlier = self
            .deferred
            .lock()
            .expect("no holder panics")
            .replace(write);
        assert!(earlier.is_none(), "a sync follows each such write");
        Box::pin(async { Ok(()) })
    }

    fn reserve<'a>(&'a self, range: Range<u64>) -> BoxFuture<'a, io::Result<()>> {
        self.resize([range.end, 1], move |volume| {
            volume.reserve(self.ino, range.end)
        })
    }

    fn set_len<'a>(&'a self, len: u64) -> BoxFuture<'a, io::Result<()>> {
        if !self.is_writable {
            return Box::pin(async { Err(errno(EBADF)) });
        }

        self.resize([len, 0], move |volume| volume.set_len(self.ino, len))
    }

    fn len<'a>(&'a self) -> BoxFuture<'a, io::Result<u64>> {
        Box::pin(async move {
            self.access.until_it_answers().await;
            let mut state = self.access.port.world.lock();
            let volume = state.volume(&self.access)?;
            if volume.is_failure_due() {
                return Err(errno(EIO));
            }

            let len = volume.file(self.ino).ok_or_else(|| errno(EIO))?.cache.len() as u64;
            state.note(self.access.port.node, "disk-len", &[len], || {
                format!("{} {len}", self.path)
            });
            Ok(len)
        })
    }

    fn modified<'a>(&'a self) -> BoxFuture<'a, io::Result<Option<Timestamp>>> {
        Box::pin(async move {
            self.access.until_it_answers().await;
            Ok(None)
        })
    }

    fn set_modified<'a>(&'a self, _: Timestamp) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            self.access.until_it_answers().await;
            Ok(())
        })
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}
