//! What becomes durable: by a sync, a failed sync, or a crash that loses unsynced data. The rules
//! are those of a journalled file system on Linux.

use std::collections::{BTreeMap, BTreeSet};
use std::task::Waker;

use bytes::Bytes;

use super::faults::Loss;
use super::model::{Change, Dirty, Ino, Inode, NameChange, NameOp, ROOT, SECTOR, Volume, put};
use crate::entropy::{Ratio, Stream};

/// What a crash does to unsynced writes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Survival {
    /// All are lost.
    Nothing,
    /// Those before some moment survive.
    Prefix(u64),
    /// Each file has its own fate, since the kernel writes back file by file.
    Scatter,
}

/// What a crash does to the unsynced writes of one file.
#[derive(Clone, Copy)]
enum FileSurvival {
    /// All are lost.
    Nothing,
    /// All survive.
    All,
    /// Each write is lost, survives, or is torn at a sector boundary.
    Scatter,
}

impl Volume {
    /// A sync of `ino` succeeded: writes before `upto` are durable.
    pub(crate) fn synced(&mut self, ino: Ino, upto: u64) {
        for dirty in self.take_dirty(ino, upto) {
            self.make_durable(ino, dirty.change);
        }
    }

    /// A sync of `ino` failed: each write before `upto` is now durable or never will be, because
    /// its pages are marked clean. They stay readable in the page cache, and the next sync
    /// succeeds.
    pub(crate) fn sync_failed(&mut self, ino: Ino, upto: u64, random: &mut Stream) {
        for dirty in self.take_dirty(ino, upto) {
            if random.chance(Ratio::new(1, 2)) {
                self.make_durable(ino, dirty.change);
            } else {
                self.stats.dropped_dirty += 1;
            }
        }
    }

    /// Removes and returns the unsynced changes of `ino` before `upto`.
    pub(crate) fn take_dirty(&mut self, ino: Ino, upto: u64) -> Vec<Dirty> {
        let Some(file) = self.file_mut(ino) else {
            return Vec::new();
        };
        let split = file.dirty.partition_point(|dirty| dirty.seq < upto);
        let later = file.dirty.split_off(split);
        std::mem::replace(&mut file.dirty, later)
    }

    fn make_durable(&mut self, ino: Ino, change: Change) {
        match change {
            Change::Write {
                data,
                lands: Some((victim, at)),
                ..
            } => {
                self.stats.misdirected += 1;
                if let Some(file) = self.file_mut(victim) {
                    // sectors beyond the end of a file do not belong to it
                    let len = data.len().min(file.durable.len().saturating_sub(at));
                    if len > 0 {
                        file.durable[at..at + len].copy_from_slice(&data[..len]);
                    }
                }
            }
            Change::Write {
                at,
                data,
                lands: None,
            } => {
                if let Some(file) = self.file_mut(ino) {
                    put(&mut file.durable, at, &data);
                }
            }
            Change::Len(len) => {
                if let Some(file) = self.file_mut(ino) {
                    file.durable.resize(len, 0);
                }
            }
        }
    }

    /// The names in directory `dir` that changed before `upto` are durable. Since the journal is
    /// ordered, so are earlier changes in directories that share a rename with `dir`.
    pub(crate) fn dir_synced(&mut self, dir: Ino, upto: u64) {
        let mut tied = BTreeSet::from([dir]);
        let mut covered = BTreeSet::new();
        for op in self.name_ops.iter().rev().filter(|op| op.seq < upto) {
            let dirs = op.change.dirs();
            if dirs.iter().any(|dir| tied.contains(dir)) {
                tied.extend(dirs);
                covered.insert(op.seq);
            }
        }

        if dir == ROOT && !covered.is_empty() {
            self.root_syncs += 1;
            self.root_watchers.drain(..).for_each(Waker::wake);
        }

        self.make_names_durable(|op_seq| covered.contains(&op_seq));
        self.sweep();
    }

    /// Makes the pending changes of names that `covered` selects durable, in their order.
    pub(crate) fn make_names_durable(&mut self, covered: impl Fn(u64) -> bool) {
        let (now, later): (Vec<NameOp>, _) = std::mem::take(&mut self.name_ops)
            .into_iter()
            .partition(|op| covered(op.seq));
        self.name_ops = later;

        for op in now {
            match op.change {
                NameChange::Link { dir, name, ino } => {
                    self.durable_mut(dir).insert(name, ino);
                }
                NameChange::Unlink { dir, name } => {
                    self.durable_mut(dir).remove(&name);
                }
                NameChange::Rename { from, to, ino } => {
                    self.durable_mut(from.0).remove(&from.1);
                    self.durable_mut(to.0).insert(to.1, ino);
                }
            }
        }
    }

    fn durable_mut(&mut self, ino: Ino) -> &mut BTreeMap<String, Ino> {
        match self.inodes.get_mut(&ino) {
            Some(Inode::Dir(dir)) => &mut dir.durable,
            _ => unreachable!("a directory with pending changes of names is kept"),
        }
    }

    /// The process died and its kernel lives. Locks and handles are gone, the page cache stays, and
    /// each pending write may be done in part. Returns how many bytes of them were written.
    pub(crate) fn process_died(&mut self, random: &mut Stream) -> u64 {
        let mut written = 0;
        for begun in std::mem::take(&mut self.begun).into_values() {
            let total: usize = begun.pieces.iter().map(|piece| piece.len()).sum();
            let mut left = random.between(0, total as u64) as usize;
            if left > 0 && left < total {
                self.stats.cut_writes += 1;
            }

            let mut at = begun.at;
            for piece in begun.pieces {
                let part = piece.slice(..piece.len().min(left));
                left -= part.len();
                written += part.len() as u64;
                if self.write(begun.ino, at, &part, None).is_err() {
                    break; // the disk is full: the rest was not written either
                }
                self.join_first_sector(begun.ino, begun.at);
                at += part.len() as u64;
            }
        }

        self.mounted = None;
        self.waiting.clear();

        for inode in self.inodes.values_mut() {
            if let Inode::File(file) = inode {
                file.opens = 0;
            }
        }

        self.sweep();
        written
    }

    /// The machine lost power. The page cache is gone, and unsynced data survives or not at random.
    /// The process has died before.
    pub(crate) fn crash(&mut self, random: &mut Stream) {
        self.stats.crashes += 1;
        self.crash_files(random);
        self.crash_unordered_names(random);
        self.crash_names(random);

        for inode in self.inodes.values_mut() {
            match inode {
                Inode::File(file) => {
                    file.cache = file.durable.clone();
                    file.dirty_pages.clear();
                }
                Inode::Dir(dir) => dir.live = dir.durable.clone(),
            }
        }
        self.sweep_after_crash();
    }

    fn crash_files(&mut self, random: &mut Stream) {
        let mut unsynced: Vec<(Ino, Dirty)> = Vec::new();
        let inos: Vec<Ino> = self.inodes.keys().copied().collect();
        for ino in inos {
            for dirty in self.take_dirty(ino, u64::MAX) {
                unsynced.push((ino, dirty));
            }
        }
        unsynced.sort_by_key(|(_, dirty)| dirty.seq);

        let (Some((_, oldest)), Some((_, newest))) = (unsynced.first(), unsynced.last()) else {
            return;
        };

        self.stats.crashes_with_unsynced_writes += 1;
        let drawn = match random.below(6) {
            0 => Survival::Nothing,
            1 => Survival::Prefix(random.between(oldest.seq, newest.seq + 1)),
            _ => Survival::Scatter,
        };
        let survival = match self.loss {
            None => drawn,
            Some(Loss::All) => Survival::Nothing,
            Some(Loss::Torn) => Survival::Scatter,
            Some(Loss::Nothing) => Survival::Prefix(u64::MAX),
        };

        let mut by_file: BTreeMap<Ino, FileSurvival> = BTreeMap::new();
        for (ino, Dirty { seq, change }) in unsynced {
            let fate = match survival {
                Survival::Prefix(before) if seq < before => FileSurvival::All,
                Survival::Prefix(_) | Survival::Nothing => FileSurvival::Nothing,
                Survival::Scatter => *by_file
                    .entry(ino)
                    .or_insert_with(|| self.file_survival(random)),
            };
            match fate {
                FileSurvival::Nothing => self.stats.lost_writes += 1,
                FileSurvival::All => {
                    self.stats.kept_writes += 1;
                    self.make_durable(ino, change);
                }
                FileSurvival::Scatter => self.scatter(ino, change, random),
            }
        }
    }

    /// Some files survive completely and others not at all. If each write had its own fate, two
    /// files that refer to each other would hardly ever differ as a whole.
    fn file_survival(&self, random: &mut Stream) -> FileSurvival {
        if self.loss.is_some() {
            return FileSurvival::Scatter;
        }

        match random.below(6) {
            0 => FileSurvival::Nothing,
            1 | 2 => FileSurvival::All,
            _ => FileSurvival::Scatter,
        }
    }

    /// The fate of one unsynced change: lost, kept, or (for a write) torn at a sector boundary.
    fn scatter(&mut self, ino: Ino, change: Change, random: &mut Stream) {
        match (random.below(3), change) {
            (0, _) => self.stats.lost_writes += 1,
            (
                2,
                Change::Write {
                    at,
                    data,
                    lands: None,
                },
            ) => self.tear(ino, at, &data, random),
            (_, change) => {
                self.stats.kept_writes += 1;
                self.make_durable(ino, change);
            }
        }
    }

    /// Keeps or loses each sector of an unsynced write by itself.
    fn tear(&mut self, ino: Ino, at: usize, data: &Bytes, random: &mut Stream) {
        let mut kept = 0;
        let mut done = 0;
        while done < data.len() {
            let len = (SECTOR - (at + done) % SECTOR).min(data.len() - done);
            if random.chance(Ratio::new(1, 2)) {
                let sector = Change::Write {
                    at: at + done,
                    data: data.slice(done..done + len),
                    lands: None,
                };
                self.make_durable(ino, sector);
                kept += len;
            }
            done += len;
        }

        match kept {
            0 => self.stats.lost_writes += 1,
            n if n == data.len() => self.stats.kept_writes += 1,
            _ => self.stats.torn_writes += 1,
        }
    }

    /// A prefix of each directory's unsynced changes survives. A rename between two directories
    /// survives in both or in none.
    fn crash_names(&mut self, random: &mut Stream) {
        if self.name_ops.is_empty() {
            return;
        }

        self.stats.crashes_with_unsynced_names += 1;
        let mut left: BTreeMap<Ino, u64> = BTreeMap::new();
        for op in &self.name_ops {
            for dir in BTreeSet::from(op.change.dirs()) {
                *left.entry(dir).or_default() += 1;
            }
        }

        // From here on, `left` says how many more changes of each directory survive.
        for count in left.values_mut() {
            // a journal is usually committed as a whole
            let survival = self.loss.is_none().then(|| random.below(4));
            let kept = match survival {
                Some(0) => 0,
                Some(1) => *count,
                _ => random.between(0, *count),
            };
            *count = match self.loss {
                Some(Loss::All) => 0,
                Some(Loss::Nothing) => *count,
                _ => kept,
            };
        }

        let mut kept = BTreeSet::new();
        for op in &self.name_ops {
            let dirs = BTreeSet::from(op.change.dirs());
            if dirs.iter().all(|dir| left[dir] > 0) {
                kept.insert(op.seq);
                for dir in &dirs {
                    *left.get_mut(dir).expect("counted above") -= 1;
                }
            } else {
                // later changes in these directories must not survive without this one
                for dir in dirs {
                    left.insert(dir, 0);
                }
            }
        }

        self.stats.kept_names += kept.len() as u64;
        self.stats.lost_names += (self.name_ops.len() - kept.len()) as u64;
        self.make_names_durable(|seq| kept.contains(&seq));
        self.name_ops.clear();
    }

    /// The kernel evicts clean pages, so that reads see the durable bytes, with everything that was
    /// dropped, misdirected or corrupted. Files with unsynced writes stay cached.
    pub(crate) fn evict(&mut self) {
        for inode in self.inodes.values_mut() {
            if let Inode::File(file) = inode
                && file.dirty.is_empty()
            {
                file.cache = file.durable.clone();
            }
        }
    }

    /// Flips bit `bit` of file `ino`, on the disk and in the cache. False if there is none.
    pub(crate) fn flip_bit(&mut self, ino: Ino, bit: u64) -> bool {
        let Some(file) = self.file_mut(ino) else {
            return false;
        };

        let mut flipped = false;
        for bytes in [&mut file.cache, &mut file.durable] {
            if let Some(byte) = bytes.get_mut((bit / 8) as usize) {
                *byte ^= 1 << (bit % 8);
                flipped = true;
            }
        }

        self.stats.rotten_bits += u64::from(flipped);
        flipped
    }

    /// Where a misdirected write goes: a sector of a file.
    pub(crate) fn victim(&self, random: &mut Stream) -> Option<(Ino, usize)> {
        let mut files = Vec::new();
        for (&ino, inode) in &self.inodes {
            if let Inode::File(file) = inode
                && !file.durable.is_empty()
            {
                files.push((ino, file.durable.len()));
            }
        }
        if files.is_empty() {
            return None;
        }

        let (ino, len) = files[random.below(files.len() as u64) as usize];
        assert_ne!(ino, ROOT, "the root is a directory");
        let sector = random.below(len.div_ceil(SECTOR) as u64) as usize;
        Some((ino, sector * SECTOR))
    }
}
