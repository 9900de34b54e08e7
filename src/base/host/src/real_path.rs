//! Finds the place that a path leads to, checks it against [`PathRules`], and opens exactly that
//! place.
//!
//! The three steps belong together. A path is resolved once, to one without links and `..`. That
//! path is checked, and then opened name by name without following any link. If someone puts a link
//! into it after the check, the open fails.

use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use milena_runtime::{ForbiddenPath, Open, PathRules};
use rustix::fs::{Mode, OFlags, mkdirat, openat};
use rustix::io::Errno;

use crate::system;

/// Linux's limits for one path: MAXSYMLINKS and PATH_MAX.
const LINKS_MAX: usize = 40;
const PATH_BYTES_MAX: usize = 4096;

/// Here macOS has files under their descriptors and inodes. These are no links, so the rules would
/// not see the directory that such a file is really in.
const MAC_ALIASES: [&str; 2] = ["/dev/fd", "/.vol"];

/// Why a path cannot be used.
pub(crate) enum PathError {
    Forbidden(ForbiddenPath),
    System(io::Error),
}

impl From<io::Error> for PathError {
    fn from(error: io::Error) -> PathError {
        PathError::System(error)
    }
}

impl From<Errno> for PathError {
    fn from(error: Errno) -> PathError {
        PathError::System(error.into())
    }
}

/// An absolute path without links and `..` that the rules permit. Its last names need not exist.
pub(crate) struct RealPath<'r> {
    path: PathBuf,
    rules: &'r PathRules,
}

impl<'r> RealPath<'r> {
    /// The place that `path` leads to.
    pub fn of(path: &Path, rules: &'r PathRules) -> Result<RealPath<'r>, PathError> {
        RealPath::checked(resolve(path)?, rules)
    }

    /// The entry that `path` names in its directory, to rename or remove it. If it is a link, the
    /// rules must permit both the link and its target.
    pub fn of_entry(path: &Path, rules: &'r PathRules) -> Result<RealPath<'r>, PathError> {
        RealPath::of(path, rules)?;
        let (Some(directory), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(Errno::INVAL.into());
        };

        let mut resolved = resolve(directory)?;
        resolved.path.push(name);
        RealPath::checked(resolved, rules)
    }

    fn checked(resolved: Resolved, rules: &'r PathRules) -> Result<RealPath<'r>, PathError> {
        // A link in a denied directory is denied too. Those in `/proc` lead to every open file of
        // the node.
        let Resolved { path, links } = resolved;
        let is_denied = |place: &PathBuf| is_within(place, &rules.denied);
        let is_alias =
            cfg!(target_os = "macos") && is_within(&path, &MAC_ALIASES.map(str::to_owned));
        if links.iter().any(is_denied) || is_denied(&path) || is_alias {
            return Err(PathError::Forbidden(ForbiddenPath::Denied));
        }

        if let Some(allowed) = &rules.allowed
            && !is_within(&path, &allowed.paths)
        {
            let reason = ForbiddenPath::NotAllowed(allowed.key.clone());
            return Err(PathError::Forbidden(reason));
        }

        Ok(RealPath { path, rules })
    }

    pub fn as_path(&self) -> &Path {
        &self.path
    }

    /// Opens a regular file.
    pub fn open(&self, how: Open) -> Result<fs::File, PathError> {
        let access = match how {
            Open::Read => OFlags::RDONLY,
            Open::Write => OFlags::RDWR | OFlags::CREATE,
            Open::New => OFlags::RDWR | OFlags::CREATE | OFlags::EXCL,
        };
        // without NONBLOCK, opening a pipe would wait for a writer
        let flags = access | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
        let (directory, name) = self.parent()?;
        let file = fs::File::from(openat(directory, name, flags, Mode::from_raw_mode(0o666))?);

        let metadata = file.metadata()?;
        if metadata.is_dir() {
            return Err(Errno::ISDIR.into());
        }
        if !metadata.is_file() {
            return Err(
                io::Error::new(io::ErrorKind::InvalidData, "it is not a regular file").into(),
            );
        }

        // A hard link may have taken the name since the check, and `/proc` may be mounted elsewhere
        // too.
        let is_denied = self.rules.denied.iter().any(|entry| {
            fs::metadata(entry).is_ok_and(|denied| identity(&denied) == identity(&metadata))
        });
        if is_denied || system::is_in_procfs(&file)? {
            return Err(PathError::Forbidden(ForbiddenPath::Denied));
        }
        Ok(file)
    }

    /// The open directory that holds the last name, and that name.
    pub fn parent(&self) -> io::Result<(OwnedFd, &OsStr)> {
        let (Some(parent), Some(name)) = (self.path.parent(), self.path.file_name()) else {
            return Err(Errno::ISDIR.into());
        };

        let mut directory = open_root()?;
        for step in parent.iter().skip(1) {
            directory = open_directory(&directory, step)?;
        }
        Ok((directory, name))
    }

    /// Creates the directory and its missing parents, and syncs every parent that got a new entry.
    pub fn create_directories(&self) -> io::Result<()> {
        let mut directory = open_root()?;
        for step in self.path.iter().skip(1) {
            if matches!(open_directory(&directory, step), Err(Errno::NOENT)) {
                match mkdirat(&directory, step, Mode::from_raw_mode(0o777)) {
                    Ok(()) | Err(Errno::EXIST) => {}
                    Err(error) => return Err(error.into()),
                }

                // A descriptor that was opened only for lookups cannot be synced.
                let flags = OFlags::RDONLY | OFlags::CLOEXEC;
                let readable = openat(&directory, ".", flags, Mode::empty())?;
                system::sync_all(readable)?;
            }

            directory = open_directory(&directory, step)?;
        }

        Ok(())
    }
}

/// Whether `place`, whose directories are no links, is one of `entries` or below one.
fn is_within(place: &Path, entries: &[String]) -> bool {
    // Comparing identities, not names, also recognises hard links, bind mounts and names in another
    // case.
    let mut on_the_way = Vec::new();
    for ancestor in place.ancestors() {
        if let Ok(metadata) = fs::symlink_metadata(ancestor) {
            on_the_way.push(identity(&metadata));
        }
    }

    // An entry is looked up each time, since it may be replaced, as a renewed key store is.
    entries
        .iter()
        .filter(|entry| !entry.is_empty())
        .any(|entry| match fs::metadata(entry) {
            Ok(metadata) => on_the_way.contains(&identity(&metadata)),
            Err(_) => {
                resolve(Path::new(entry)).is_ok_and(|missing| place.starts_with(missing.path))
            }
        })
}

/// The device and the inode.
type Identity = (u64, u64);

fn identity(metadata: &Metadata) -> Identity {
    (metadata.dev(), metadata.ino())
}

fn directory_flags() -> OFlags {
    system::current().lookup_access() | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC
}

fn open_root() -> Result<OwnedFd, Errno> {
    rustix::fs::open("/", directory_flags(), Mode::empty())
}

fn open_directory(parent: &OwnedFd, name: &OsStr) -> Result<OwnedFd, Errno> {
    openat(parent, name, directory_flags(), Mode::empty())
}

/// Where a path leads.
struct Resolved {
    path: PathBuf,
    /// The places of the links on the way.
    links: Vec<PathBuf>,
}

/// Like realpath(3), but what does not exist stays as it is written. So a file that is about to be
/// created has a place too, also at the end of a link.
fn resolve(path: &Path) -> io::Result<Resolved> {
    if path.as_os_str().len() > PATH_BYTES_MAX {
        return Err(Errno::NAMETOOLONG.into());
    }

    let mut real = if path.is_absolute() {
        PathBuf::new()
    } else {
        std::env::current_dir()?
    };
    let mut remaining = steps_in_reverse(path);
    let mut links = Vec::new();
    while let Some(step) = remaining.pop() {
        if step == ".." {
            real.pop();
            continue;
        }

        // the step `/` of an absolute path replaces all that came before it
        real.push(step);
        if let Ok(target) = fs::read_link(&real) {
            links.push(real.clone());
            if links.len() > LINKS_MAX {
                return Err(Errno::LOOP.into());
            }
            real.pop();
            remaining.extend(steps_in_reverse(&target));
        }
    }

    Ok(Resolved { path: real, links })
}

/// The steps of `path` without `.`, as a stack with the first step on top.
fn steps_in_reverse(path: &Path) -> Vec<OsString> {
    let steps = path.components().filter(|step| *step != Component::CurDir);
    steps
        .rev()
        .map(|step| step.as_os_str().to_owned())
        .collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_link_that_appears_after_the_check_is_not_followed() {
        let root = std::env::temp_dir().join(format!("milena-real-path-{}", std::process::id()));
        fs::create_dir_all(root.join("own")).unwrap();
        fs::write(root.join("own/key"), "secret").unwrap();
        let rules = PathRules {
            allowed: None,
            denied: vec![root.join("own").display().to_string()],
        };
        let checked = |name: &str| RealPath::of(&root.join(name), &rules).ok().unwrap();

        let as_file = checked("file");
        let as_directory = checked("directory/key");
        let to_create = checked("directory/new");
        symlink("own/key", root.join("file")).unwrap();
        symlink("own", root.join("directory")).unwrap();

        assert!(as_file.open(Open::Read).is_err());
        assert!(as_directory.open(Open::Write).is_err());
        assert!(to_create.create_directories().is_err());
        assert!(!root.join("own/new").exists());
        fs::remove_dir_all(root).unwrap();
    }
}
