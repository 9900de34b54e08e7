//! A tree of files in memory, and its archive. Nothing of the building machine gets into that: no
//! order of a directory, no umask, no user and no clock.

use std::collections::BTreeMap;
use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha256};
use tar::{EntryType, Header};

/// Entries by their paths, which have no leading slash. A directory sorts before its entries.
#[derive(Clone, Default)]
pub struct Tree {
    entries: BTreeMap<String, Entry>,
}

#[derive(Clone)]
struct Entry {
    content: Content,
    mode: u32,
    /// The number of the user. The group is always root's.
    owner: u64,
}

#[derive(Clone)]
enum Content {
    Directory,
    File(Vec<u8>),
    Link(String),
}

impl Tree {
    /// Adds a file that all can read.
    pub fn file(&mut self, path: &str, bytes: impl Into<Vec<u8>>) {
        self.add(path, Content::File(bytes.into()), 0o644);
    }

    /// Adds a file that all can run.
    pub fn program(&mut self, path: &str, bytes: Vec<u8>) {
        self.add(path, Content::File(bytes), 0o755);
    }

    /// Adds a symbolic link.
    pub fn link(&mut self, path: &str, target: &str) {
        self.add(path, Content::Link(target.to_owned()), 0o777);
    }

    pub fn directory(&mut self, path: &str, mode: u32) {
        self.add(path, Content::Directory, mode);
    }

    pub fn contains(&self, path: &str) -> bool {
        self.entries.contains_key(path)
    }

    /// Lets `owner` and root's group change the directory `top` and everything below it.
    pub fn give(&mut self, top: &str, owner: u64) {
        if !self.contains(top) {
            self.directory(top, 0o755);
        }

        for (path, entry) in &mut self.entries {
            if below(path, top).is_some() {
                entry.owner = owner;
                entry.mode |= 0o020;
            }
        }
    }

    /// What is below `from`, as a tree of the one directory `to`.
    pub fn moved(&self, from: &str, to: &str) -> Tree {
        let mut entries = BTreeMap::new();
        for (path, entry) in &self.entries {
            if let Some(rest) = below(path, from) {
                entries.insert(format!("{to}{rest}"), entry.clone());
            }
        }
        Tree { entries }
    }

    /// Adds the entries of `other`.
    pub fn merge(&mut self, other: Tree) {
        self.entries.extend(other.entries);
    }

    /// The path, the mode and the content of each file.
    pub fn files(&self) -> impl Iterator<Item = (&str, u32, &[u8])> {
        let entries = self.entries.iter();
        entries.filter_map(|(path, entry)| match &entry.content {
            Content::File(bytes) => Some((path.as_str(), entry.mode, bytes.as_slice())),
            Content::Directory | Content::Link(_) => None,
        })
    }

    /// The bytes of all files.
    pub fn size(&self) -> usize {
        self.files().map(|(_, _, bytes)| bytes.len()).sum()
    }

    /// The archive, in which every entry has `time`.
    pub fn tar(&self, time: u64) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (path, entry) in &self.entries {
            let mut header = Header::new_gnu();
            header.set_mode(entry.mode);
            header.set_uid(entry.owner);
            header.set_gid(0);
            header.set_mtime(time);
            header.set_size(0);

            let appended = match &entry.content {
                Content::Directory => {
                    header.set_entry_type(EntryType::Directory);
                    archive.append_data(&mut header, format!("{path}/"), std::io::empty())
                }
                Content::File(bytes) => {
                    header.set_entry_type(EntryType::Regular);
                    header.set_size(bytes.len() as u64);
                    archive.append_data(&mut header, path, bytes.as_slice())
                }
                Content::Link(target) => {
                    header.set_entry_type(EntryType::Symlink);
                    archive.append_link(&mut header, path, target)
                }
            };
            appended.expect("the paths are relative");
        }
        archive.into_inner().expect("memory can be written")
    }

    fn add(&mut self, path: &str, content: Content, mode: u32) {
        if let Some((parent, _)) = path.rsplit_once('/')
            && !self.contains(parent)
        {
            self.directory(parent, 0o755);
        }

        let entry = Entry {
            content,
            mode,
            owner: 0,
        };
        self.entries.insert(path.to_owned(), entry);
    }
}

/// The rest of `path` if it is `top` or lies below it: empty, or with a leading slash.
fn below<'a>(path: &'a str, top: &str) -> Option<&'a str> {
    path.strip_prefix(top)
        .filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// `bytes` compressed, without a name or a time.
pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).expect("memory can be written");
    encoder.finish().expect("memory can be written")
}

/// The hash of `bytes` in hexadecimal digits.
pub fn sha256(bytes: &[u8]) -> String {
    let hash = Sha256::digest(bytes);
    hash.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archive_has_parents_first_and_gives_away_only_the_named_directory() {
        let mut tree = Tree::default();
        tree.file("etc/kafka-other", "b");
        tree.program("etc/kafka/run", b"a".to_vec());
        tree.give("etc/kafka", 1000);

        let bytes = tree.tar(7);
        let mut listing = Vec::new();
        for entry in tar::Archive::new(bytes.as_slice()).entries().unwrap() {
            let header = entry.unwrap().header().clone();
            let path = header.path().unwrap().display().to_string();
            let mode = header.mode().unwrap();
            let owner = header.uid().unwrap();
            assert_eq!(header.mtime().unwrap(), 7);
            listing.push(format!("{path} {mode:o} {owner}"));
        }

        assert_eq!(
            listing,
            [
                "etc/ 755 0",
                "etc/kafka/ 775 1000",
                "etc/kafka-other 644 0",
                "etc/kafka/run 775 1000"
            ]
        );
    }
}
