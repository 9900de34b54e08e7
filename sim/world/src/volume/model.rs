//! A disk as a value: files with a page cache and durable bytes, directories with current and
//! durable names. It has no time and no faults. `crash.rs` decides what becomes durable.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::task::Waker;

use bytes::Bytes;
use milena_runtime::{Entry, EntryKind, Open, Space};

use super::device::Device;
use super::faults::{DiskOp, DiskProfile, DiskStats, Faults, Loss, Script};

/// What a device writes atomically: a torn write keeps or loses whole sectors.
pub const SECTOR: usize = 512;
/// The largest file. A wild offset fails as on a real disk instead of using up the simulator's
/// memory.
pub const FILE_MAX: u64 = 1 << 30;
/// The free space that a disk without a limit reports.
pub const FREE_UNLIMITED: u64 = 1 << 40;

/// The unit in which the page cache is written to the device.
pub(crate) const PAGE: u64 = 4096;
/// The longest name of a file or directory, in bytes.
const NAME_MAX: usize = 255;

pub(crate) type Ino = u64;
pub(crate) const ROOT: Ino = 1;

pub(crate) const EIO: i32 = 5;
pub(crate) const EBADF: i32 = 9;
pub(crate) const EFBIG: i32 = 27;
pub(crate) const ENOSPC: i32 = 28;

pub(crate) fn errno(code: i32) -> io::Error {
    io::Error::from_raw_os_error(code)
}

#[derive(Default)]
pub(crate) struct FileData {
    /// What reads see.
    pub(crate) cache: Vec<u8>,
    /// What is durable.
    pub(crate) durable: Vec<u8>,
    /// The changes that are not durable yet, oldest first.
    pub(crate) dirty: Vec<Dirty>,
    /// On a priced disk, the pages that the device has yet to write.
    pub(crate) dirty_pages: BTreeSet<u64>,
    /// Open handles of living processes.
    pub(crate) opens: u32,
    /// The length up to which space is set aside for it.
    pub(crate) reserved: u64,
}

impl FileData {
    /// The space that it takes.
    fn allocated(&self) -> u64 {
        self.reserved.max(self.cache.len() as u64)
    }
}

pub(crate) struct Dirty {
    pub(crate) seq: u64,
    pub(crate) change: Change,
}

pub(crate) enum Change {
    /// `data` at `at`; `lands` is the real place if the write was misdirected.
    Write {
        at: usize,
        data: Bytes,
        lands: Option<(Ino, usize)>,
    },
    Len(usize),
}

#[derive(Default)]
pub(crate) struct DirData {
    pub(crate) live: BTreeMap<String, Ino>,
    pub(crate) durable: BTreeMap<String, Ino>,
}

pub(crate) enum Inode {
    File(FileData),
    Dir(DirData),
}

/// A change of names that is not durable yet.
pub(crate) struct NameOp {
    pub(crate) seq: u64,
    pub(crate) change: NameChange,
}

pub(crate) enum NameChange {
    Link {
        dir: Ino,
        name: String,
        ino: Ino,
    },
    Unlink {
        dir: Ino,
        name: String,
    },
    Rename {
        from: (Ino, String),
        to: (Ino, String),
        ino: Ino,
    },
}

impl NameChange {
    /// The directories that it changes; the same twice if there is one.
    pub(crate) fn dirs(&self) -> [Ino; 2] {
        match self {
            NameChange::Link { dir, .. } | NameChange::Unlink { dir, .. } => [*dir; 2],
            NameChange::Rename { from, to, .. } => [from.0, to.0],
        }
    }
}

/// Which unsynced changes of names survive a power loss.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NameOrder {
    /// The oldest ones of each directory.
    Journal,
    /// In each directory either the oldest ones, or any.
    Any,
    /// Those whose bit is set. The oldest change has the lowest bit.
    Chosen(u64),
}

/// A write that is not in the page cache yet.
pub(crate) struct PendingWrite {
    pub(crate) ino: Ino,
    pub(crate) at: u64,
    pub(crate) pieces: Vec<Bytes>,
}

/// One disk of a node.
pub(crate) struct Volume {
    pub(crate) inodes: BTreeMap<Ino, Inode>,
    /// The changes of names that are not durable yet, oldest first.
    pub(crate) name_ops: Vec<NameOp>,
    /// The writes that have begun and not ended.
    pub(crate) begun: BTreeMap<u64, PendingWrite>,
    pub(crate) faults: Faults,
    pub(crate) profile: DiskProfile,
    /// Only a priced disk has one.
    pub(crate) device: Option<Device>,
    pub(crate) stats: DiskStats,
    /// The capacity in bytes.
    pub(crate) capacity: Option<u64>,
    /// Operations wait while this is true.
    pub(crate) stalled: bool,
    /// What a power loss does, if that is not random.
    pub(crate) loss: Option<Loss>,
    pub(crate) name_order: NameOrder,
    pub(crate) script: Option<Script>,
    /// The operations that wait for the end of a stall.
    pub(crate) waiting: Vec<Waker>,
    /// How many syncs made names in the root durable, and tasks that wait for the next.
    pub(crate) root_syncs: u64,
    pub(crate) root_watchers: Vec<Waker>,
    /// How many operations of each kind began, and tasks that wait for more.
    pub(crate) begun_ops: [u64; DiskOp::KINDS],
    pub(crate) op_watchers: Vec<Waker>,
    /// Whether production code has created the directory by mounting it.
    pub(crate) created: bool,
    /// The mount that holds the lock.
    pub(crate) mounted: Option<u64>,
    /// Whether a mount finds an empty directory instead of the disk.
    pub(crate) unmounted: bool,
    /// Changes when the disk is replaced.
    pub(crate) generation: u64,
    /// Inodes without a current name. Only these are ever freed.
    orphans: BTreeSet<Ino>,
    next_ino: Ino,
    next_seq: u64,
}

impl Volume {
    pub(crate) fn new(generation: u64) -> Volume {
        Volume {
            inodes: BTreeMap::from([(ROOT, Inode::Dir(DirData::default()))]),
            name_ops: Vec::new(),
            begun: BTreeMap::new(),
            faults: Faults::default(),
            profile: DiskProfile::default(),
            device: None,
            stats: DiskStats::default(),
            capacity: None,
            stalled: false,
            loss: None,
            name_order: NameOrder::Journal,
            script: None,
            waiting: Vec::new(),
            root_syncs: 0,
            root_watchers: Vec::new(),
            begun_ops: [0; DiskOp::KINDS],
            op_watchers: Vec::new(),
            created: false,
            mounted: None,
            unmounted: false,
            generation,
            orphans: BTreeSet::new(),
            next_ino: ROOT + 1,
            next_seq: 1,
        }
    }

    /// The number of the next change.
    pub(crate) fn next_seq(&self) -> u64 {
        self.next_seq
    }

    fn seq(&mut self) -> u64 {
        self.next_seq += 1;
        self.next_seq - 1
    }

    pub(crate) fn file(&self, ino: Ino) -> Option<&FileData> {
        match self.inodes.get(&ino) {
            Some(Inode::File(file)) => Some(file),
            _ => None,
        }
    }

    pub(crate) fn file_mut(&mut self, ino: Ino) -> Option<&mut FileData> {
        match self.inodes.get_mut(&ino) {
            Some(Inode::File(file)) => Some(file),
            _ => None,
        }
    }

    fn dir(&self, ino: Ino) -> io::Result<&DirData> {
        match self.inodes.get(&ino) {
            Some(Inode::Dir(dir)) => Ok(dir),
            Some(Inode::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    fn live_mut(&mut self, ino: Ino) -> &mut BTreeMap<String, Ino> {
        match self.inodes.get_mut(&ino) {
            Some(Inode::Dir(dir)) => &mut dir.live,
            _ => unreachable!("a directory was looked up before it is changed"),
        }
    }

    /// The inode that `name` currently has in directory `dir`.
    fn lookup(&self, dir: Ino, name: &str) -> io::Result<Ino> {
        let ino = self.dir(dir)?.live.get(name);
        ino.copied().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// All files by their paths, as readers see them.
    pub(crate) fn files(&self) -> BTreeMap<String, Vec<u8>> {
        let mut files = BTreeMap::new();
        let mut unvisited = vec![(String::new(), ROOT)];
        while let Some((prefix, dir)) = unvisited.pop() {
            for (name, ino) in self.dir(dir).iter().flat_map(|dir| &dir.live) {
                match self.file(*ino) {
                    Some(file) => drop(files.insert(format!("{prefix}{name}"), file.cache.clone())),
                    None => unvisited.push((format!("{prefix}{name}/"), *ino)),
                }
            }
        }
        files
    }

    /// The inode at `path`; `""` is the root.
    pub(crate) fn resolve(&self, path: &str) -> io::Result<Ino> {
        let mut ino = ROOT;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            ino = self.lookup(ino, name)?;
        }
        Ok(ino)
    }

    /// The directory of `path`, and its last name.
    fn parent<'a>(&self, path: &'a str) -> io::Result<(Ino, &'a str)> {
        let (dir, name) = path.rsplit_once('/').unwrap_or(("", path));
        let leads_outside = path.starts_with('/') || dir.split('/').any(|part| part == "..");
        if leads_outside || matches!(name, "" | "." | "..") || name.len() > NAME_MAX {
            return Err(io::ErrorKind::InvalidInput.into());
        }

        let dir = self.resolve(dir)?;
        self.dir(dir)?;
        Ok((dir, name))
    }

    fn change_names(&mut self, change: NameChange) {
        match &change {
            NameChange::Link { dir, name, ino } => {
                self.live_mut(*dir).insert(name.clone(), *ino);
            }
            NameChange::Unlink { dir, name } => {
                let gone = self.live_mut(*dir).remove(name);
                self.orphans.extend(gone);
            }
            NameChange::Rename { from, to, ino } => {
                self.live_mut(from.0).remove(&from.1);
                let replaced = self.live_mut(to.0).insert(to.1.clone(), *ino);
                self.orphans.extend(replaced);
            }
        }

        let seq = self.seq();
        self.name_ops.push(NameOp { seq, change });
    }

    fn create(&mut self, dir: Ino, name: &str, inode: Inode) -> Ino {
        let ino = self.next_ino;
        self.next_ino += 1;
        self.inodes.insert(ino, inode);
        self.change_names(NameChange::Link {
            dir,
            name: name.to_owned(),
            ino,
        });
        ino
    }

    /// Opens a file and counts the handle.
    pub(crate) fn open(&mut self, path: &str, how: Open) -> io::Result<Ino> {
        if path.is_empty() {
            return Err(io::ErrorKind::IsADirectory.into());
        }

        let (dir, name) = self.parent(path)?;
        let ino = match (self.dir(dir)?.live.get(name).copied(), how) {
            (Some(_), Open::New) => return Err(io::ErrorKind::AlreadyExists.into()),
            (Some(ino), _) => ino,
            (None, Open::Read) => return Err(io::ErrorKind::NotFound.into()),
            (None, Open::Write | Open::New) => {
                self.create(dir, name, Inode::File(FileData::default()))
            }
        };
        self.file_mut(ino).ok_or(io::ErrorKind::IsADirectory)?.opens += 1;
        Ok(ino)
    }

    /// Closes a handle.
    pub(crate) fn close(&mut self, ino: Ino) {
        if let Some(file) = self.file_mut(ino) {
            file.opens = file.opens.saturating_sub(1);
            if file.opens == 0 && self.orphans.contains(&ino) && !self.held().contains(&ino) {
                self.forget(ino);
            }
        }
    }

    pub(crate) fn create_dir(&mut self, path: &str) -> io::Result<()> {
        let (dir, name) = self.parent(path)?;
        if self.dir(dir)?.live.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.create(dir, name, Inode::Dir(DirData::default()));
        Ok(())
    }

    pub(crate) fn list(&self, path: &str) -> io::Result<Vec<Entry>> {
        let dir = self.dir(self.resolve(path)?)?;
        let mut entries = Vec::new();
        for (name, ino) in &dir.live {
            let kind = match self.file(*ino) {
                Some(_) => EntryKind::File,
                None => EntryKind::Directory,
            };
            entries.push(Entry {
                name: name.clone(),
                kind,
            });
        }
        Ok(entries)
    }

    pub(crate) fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        let (from_dir, from_name) = self.parent(from)?;
        let (to_dir, to_name) = self.parent(to)?;
        let ino = self.lookup(from_dir, from_name)?;

        let moves_dir = self.file(ino).is_none();
        let inside_from = format!("{}/", from.trim_end_matches('/'));
        if moves_dir && to.trim_end_matches('/').starts_with(&inside_from) {
            return Err(io::ErrorKind::InvalidInput.into());
        }

        match self.dir(to_dir)?.live.get(to_name).copied() {
            Some(there) if there == ino => return Ok(()),
            Some(there) => match (&self.inodes[&there], moves_dir) {
                (Inode::File(_), true) => return Err(io::ErrorKind::NotADirectory.into()),
                (Inode::Dir(_), false) => return Err(io::ErrorKind::IsADirectory.into()),
                (Inode::Dir(dir), true) if !dir.live.is_empty() => {
                    return Err(io::ErrorKind::DirectoryNotEmpty.into());
                }
                _ => {}
            },
            None => {}
        }

        let from = (from_dir, from_name.to_owned());
        let to = (to_dir, to_name.to_owned());
        self.change_names(NameChange::Rename { from, to, ino });
        Ok(())
    }

    pub(crate) fn remove(&mut self, path: &str) -> io::Result<()> {
        let (dir, name) = self.parent(path)?;
        let ino = self.lookup(dir, name)?;
        self.file(ino).ok_or(io::ErrorKind::IsADirectory)?;
        self.change_names(NameChange::Unlink {
            dir,
            name: name.to_owned(),
        });
        Ok(())
    }

    pub(crate) fn remove_dir(&mut self, path: &str) -> io::Result<()> {
        let (dir, name) = self.parent(path)?;
        let ino = self.lookup(dir, name)?;
        if !self.dir(ino)?.live.is_empty() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }

        self.change_names(NameChange::Unlink {
            dir,
            name: name.to_owned(),
        });
        Ok(())
    }

    /// Writes into the page cache. `lands` is the place on the disk if the write is misdirected.
    pub(crate) fn write(
        &mut self,
        ino: Ino,
        at: u64,
        data: &Bytes,
        lands: Option<(Ino, usize)>,
    ) -> io::Result<()> {
        let end = at
            .checked_add(data.len() as u64)
            .filter(|end| *end <= FILE_MAX)
            .ok_or_else(|| errno(EFBIG))?;

        let seq = self.seq();
        let len = self.file(ino).map_or(0, FileData::allocated);
        let grows = end.saturating_sub(len);
        if self.free().is_some_and(|free| grows > free) {
            return Err(errno(ENOSPC));
        }

        let is_priced = self.device.is_some();
        let file = self.file_mut(ino).ok_or_else(|| errno(EIO))?;
        if is_priced {
            file.dirty_pages.extend(pages_of(at..end));
        }

        let at = at as usize;
        put(&mut file.cache, at, data);

        file.dirty.push(Dirty {
            seq,
            change: Change::Write {
                at,
                data: data.clone(),
                lands,
            },
        });

        Ok(())
    }

    /// The last write to `ino` was one piece of a call that began at `call_at`. A device cannot keep
    /// that piece and lose an earlier one in the same sector, so the piece now includes those bytes.
    pub(crate) fn join_first_sector(&mut self, ino: Ino, call_at: u64) {
        let Some(file) = self.file_mut(ino) else {
            return;
        };
        let Some(Change::Write {
            at,
            data,
            lands: None,
        }) = file.dirty.last_mut().map(|dirty| &mut dirty.change)
        else {
            return;
        };

        let from = (*at - *at % SECTOR).max(call_at as usize);
        if from < *at && !data.is_empty() {
            *data = Bytes::copy_from_slice(&file.cache[from..*at + data.len()]);
            *at = from;
        }
    }

    pub(crate) fn reserve(&mut self, ino: Ino, end: u64) -> io::Result<()> {
        let free = self.free();
        let file = self.file_mut(ino).ok_or_else(|| errno(EIO))?;
        if free.is_some_and(|free| end.saturating_sub(file.allocated()) > free) {
            return Err(errno(ENOSPC));
        }

        file.reserved = file.reserved.max(end);
        Ok(())
    }

    pub(crate) fn set_len(&mut self, ino: Ino, len: u64) -> io::Result<()> {
        if len > FILE_MAX {
            return Err(errno(EFBIG));
        }

        let seq = self.seq();
        let file = self.file_mut(ino).ok_or_else(|| errno(EIO))?;
        file.cache.resize(len as usize, 0);
        file.reserved = 0;
        file.dirty_pages.retain(|page| page * PAGE < len);
        file.dirty.push(Dirty {
            seq,
            change: Change::Len(len as usize),
        });
        Ok(())
    }

    /// Bytes in use, including removed files that are still open.
    pub(crate) fn used(&self) -> u64 {
        let files = self.inodes.values().map(|inode| match inode {
            Inode::File(file) => file.allocated(),
            Inode::Dir(_) => 0,
        });
        files.sum()
    }

    /// Free bytes, if there is a limit.
    pub(crate) fn free(&self) -> Option<u64> {
        self.capacity
            .map(|capacity| capacity.saturating_sub(self.used()))
    }

    /// The space that a node sees.
    pub(crate) fn space(&self) -> Space {
        Space {
            free: self.free().unwrap_or(FREE_UNLIMITED),
            total: self.capacity.unwrap_or(FREE_UNLIMITED),
        }
    }

    /// Frees inodes without a name, a pending change or a handle.
    pub(crate) fn sweep(&mut self) {
        if self.orphans.is_empty() {
            return;
        }

        let held = self.held();
        let free: Vec<Ino> = self
            .orphans
            .iter()
            .copied()
            .filter(|ino| !held.contains(ino) && !self.is_open(*ino))
            .collect();

        // removing a directory may free others
        if free.iter().all(|ino| self.file(*ino).is_some()) {
            free.into_iter().for_each(|ino| self.forget(ino));
        } else {
            self.forget_unreachable();
            self.orphans.retain(|ino| self.inodes.contains_key(ino));
        }
    }

    fn forget(&mut self, ino: Ino) {
        self.orphans.remove(&ino);
        self.inodes.remove(&ino);
    }

    fn is_open(&self, ino: Ino) -> bool {
        self.file(ino).is_some_and(|file| file.opens > 0)
    }

    /// Inodes that a pending write or change of names refers to. One walk covers all, since there
    /// may be thousands of changes and as many removed files.
    fn held(&self) -> BTreeSet<Ino> {
        let mut held: BTreeSet<Ino> = self.begun.values().map(|begun| begun.ino).collect();
        for op in &self.name_ops {
            held.extend(op.change.dirs());

            // A change holds the inode that it gives a name, and the one whose durable name it
            // takes.
            let (named, taken) = match &op.change {
                NameChange::Link { ino, .. } => (Some(*ino), None),
                NameChange::Unlink { dir, name } => (None, Some((dir, name))),
                NameChange::Rename {
                    to: (dir, name),
                    ino,
                    ..
                } => (Some(*ino), Some((dir, name))),
            };
            held.extend(named);

            if let Some((dir, name)) = taken
                && let Some(Inode::Dir(dir)) = self.inodes.get(dir)
            {
                held.extend(dir.durable.get(name));
            }
        }

        held
    }

    /// After a power loss: current names are the durable ones, and any inode may have lost its
    /// name.
    pub(crate) fn sweep_after_crash(&mut self) {
        self.forget_unreachable();
        let live = self.named_inodes();
        self.orphans = self
            .inodes
            .keys()
            .copied()
            .filter(|ino| !live.contains(ino))
            .collect();
    }

    /// Inodes with a current name.
    fn named_inodes(&self) -> BTreeSet<Ino> {
        let mut reached = BTreeSet::from([ROOT]);
        let mut to_visit = vec![ROOT];
        while let Some(ino) = to_visit.pop() {
            let Some(Inode::Dir(dir)) = self.inodes.get(&ino) else {
                continue;
            };
            for &child in dir.live.values() {
                if reached.insert(child) {
                    to_visit.push(child);
                }
            }
        }

        reached
    }

    /// Frees every inode that no name, pending change or handle leads to.
    fn forget_unreachable(&mut self) {
        let mut to_visit = vec![ROOT];
        for op in &self.name_ops {
            if let NameChange::Link { ino, .. } | NameChange::Rename { ino, .. } = op.change {
                to_visit.push(ino);
            }
            // a directory may be removed durably before the names that were moved out of it
            to_visit.extend(op.change.dirs());
        }
        to_visit.extend(self.inodes.keys().filter(|ino| self.is_open(**ino)));
        to_visit.extend(self.begun.values().map(|begun| begun.ino));

        let mut reached = BTreeSet::new();
        while let Some(ino) = to_visit.pop() {
            // a directory with several pending changes appears here several times
            if reached.insert(ino)
                && let Some(Inode::Dir(dir)) = self.inodes.get(&ino)
            {
                let names = dir.live.values().chain(dir.durable.values());
                to_visit.extend(names.filter(|ino| !reached.contains(ino)).copied());
            }
        }

        self.inodes.retain(|ino, _| reached.contains(ino));
    }
}

/// The pages that these bytes of a file touch.
pub(crate) fn pages_of(bytes: Range<u64>) -> Range<u64> {
    if bytes.is_empty() {
        return 0..0;
    }
    bytes.start / PAGE..bytes.end.div_ceil(PAGE)
}

/// Writes `data` at `at`, with zeroes before it if the file was shorter.
pub(crate) fn put(into: &mut Vec<u8>, at: usize, data: &[u8]) {
    if data.is_empty() {
        return;
    }

    if into.len() < at + data.len() {
        into.resize(at + data.len(), 0);
    }
    into[at..at + data.len()].copy_from_slice(data);
}

impl Inode {
    /// How many bytes are not durable.
    pub(crate) fn unsynced_bytes(&self) -> usize {
        let Inode::File(file) = self else { return 0 };
        let lens = file.dirty.iter().map(|dirty| match &dirty.change {
            Change::Write { data, .. } => data.len(),
            Change::Len(_) => 0,
        });
        lens.sum()
    }
}
