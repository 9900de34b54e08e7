//! The durable content of a disk: what would be left if the power failed now and everything
//! unsynced were lost. It never includes the page cache.

use super::DiskControl;
use crate::volume::model::{Ino, Inode, ROOT, Volume};

impl Volume {
    fn durable_ino(&self, path: &str) -> Option<Ino> {
        let mut ino = ROOT;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            let Inode::Dir(dir) = self.inodes.get(&ino)? else {
                return None;
            };
            ino = *dir.durable.get(name)?;
        }
        Some(ino)
    }
}

impl DiskControl {
    /// The durable names in directory `dir`, sorted; none if the directory itself is not durable.
    pub fn durable_names(&self, dir: &str) -> Vec<String> {
        self.look(|volume| {
            let ino = volume.durable_ino(dir);
            match ino.and_then(|ino| volume.inodes.get(&ino)) {
                Some(Inode::Dir(dir)) => dir.durable.keys().cloned().collect(),
                _ => Vec::new(),
            }
        })
    }

    /// Calls `look` with the durable bytes of the file at `path`, if its path is durable.
    pub fn with_durable<T>(&self, path: &str, look: impl FnOnce(&[u8]) -> T) -> Option<T> {
        self.look(|volume| {
            let file = volume.file(volume.durable_ino(path)?)?;
            Some(look(&file.durable))
        })
    }
}
