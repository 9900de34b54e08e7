//! What this container has: its mounts, files, user and address.

use std::fs;
use std::net::ToSocketAddrs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use milena_config::{ConfigSources, ServerConfig};
use milena_terminal::input::sources::{self, LocalSources};
use rustix::fs::{Access, access};

use super::messages::Warning;

/// wurstmeister's volume, which is also the home of Debezium's image.
pub const SHARED_TOP: &str = "/kafka";
/// What the image has in `/kafka`, and so every new volume there: an empty directory and a link.
pub const DEBEZIUMS_DATA: &str = "/kafka/data";
pub const DEBEZIUMS_TOOLS: &str = "/kafka/bin";

/// How deep the image's empty directories lie in a new volume.
const EMPTY_DEPTH_MAX: u32 = 3;

/// The facts from which the data directory is chosen.
pub trait Files {
    fn mounts(&self) -> &[Mount];
    /// The paths in `directory` that are not hidden, in order.
    fn list(&self, directory: &str) -> Vec<String>;
    fn has_data(&self, directory: &str) -> bool;
    /// The id of the node whose data `directory` has.
    fn stored_id(&self, directory: &str) -> Option<String>;
    /// Whether `path` is a directory with no file in or below it, apart from hidden ones.
    fn is_empty(&self, path: &str) -> bool;
    fn is_link(&self, path: &str) -> bool;
    fn is_same(&self, one: &str, other: &str) -> bool;
}

pub struct Mount {
    pub path: String,
    /// The user has mounted it, it is writable, and it outlasts the container.
    pub can_keep_data: bool,
}

impl Mount {
    /// Reads a line of `/proc/self/mountinfo`.
    pub fn parse(line: &str) -> Option<Mount> {
        let (fields, file_system) = line.split_once(" - ")?;
        let [_, _, _, source, path, options, ..] = Vec::from_iter(fields.split(' '))[..] else {
            return None;
        };

        // Engines give the volumes that an image asks for a random name of 256 bits.
        let name = source.trim_end_matches("/_data").rsplit('/').next()?;
        let is_anonymous = name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_of_system = path == "/"
            || ["/dev", "/proc", "/sys", "/run"]
                .iter()
                .any(|top| Path::new(path).starts_with(top));
        let is_memory = file_system.starts_with("tmpfs ");

        Some(Mount {
            path: path.replace("\\040", " "),
            can_keep_data: options.starts_with("rw")
                && !is_anonymous
                && !is_of_system
                && !is_memory,
        })
    }
}

pub struct Container {
    mounts: Vec<Mount>,
}

impl Container {
    pub fn inspect() -> Container {
        let table = fs::read("/proc/self/mountinfo").unwrap_or_default();
        let mounts = String::from_utf8_lossy(&table)
            .lines()
            .filter_map(Mount::parse)
            .collect();
        Container { mounts }
    }

    fn has_no_file(&self, path: &str, depth: u32) -> bool {
        let is_blank = |entry: &String| {
            self.is_link(entry) || (depth > 0 && self.has_no_file(entry, depth - 1))
        };
        sources::is_directory(path) && self.list(path).iter().all(is_blank)
    }
}

impl Files for Container {
    fn mounts(&self) -> &[Mount] {
        &self.mounts
    }

    fn list(&self, directory: &str) -> Vec<String> {
        let mut paths = Vec::new();
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if !name.starts_with('.') {
                paths.push(format!("{directory}/{name}"));
            }
        }
        paths.sort();
        paths
    }

    fn has_data(&self, directory: &str) -> bool {
        sources::is_formatted(directory)
    }

    fn stored_id(&self, directory: &str) -> Option<String> {
        let stored = sources::read_settings(Some(&format!("{directory}/meta.properties"))).ok()?;
        let id = stored
            .into_iter()
            .rfind(|setting| setting.key == "node.id")?;
        Some(id.value)
    }

    fn is_empty(&self, path: &str) -> bool {
        self.has_no_file(path, EMPTY_DEPTH_MAX)
    }

    fn is_link(&self, path: &str) -> bool {
        Path::new(path).is_symlink()
    }

    fn is_same(&self, one: &str, other: &str) -> bool {
        let identity = |path: &str| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
        identity(one) == identity(other)
    }
}

pub fn user() -> u32 {
    rustix::process::getuid().as_raw()
}

pub fn host_name() -> String {
    let of_kernel = || fs::read_to_string("/proc/sys/kernel/hostname").ok();
    let name = LocalSources.variable("HOSTNAME").or_else(of_kernel);
    name.as_deref().unwrap_or("localhost").trim().to_owned()
}

/// The IPv4 address of `host`, or else its name.
pub fn address_of(host: &str) -> String {
    let mut addresses = (host, 0).to_socket_addrs().into_iter().flatten();
    match addresses.find(|address| address.is_ipv4()) {
        Some(address) => address.ip().to_string(),
        None => host.to_owned(),
    }
}

/// A volume that another image has written belongs to the user of that image.
pub fn check_owner(data: &str) -> Option<Warning> {
    let file = Path::new(data).join("meta.properties");
    let existing = file.ancestors().find(|path| path.exists())?;
    if existing == Path::new("/") || access(existing, Access::WRITE_OK).is_ok() {
        return None;
    }

    Some(Warning::OtherOwner {
        user: user(),
        path: existing.display().to_string(),
        owner: existing.metadata().ok()?.uid(),
    })
}

/// A node would take them for partitions if `/kafka` itself is its directory. Only an empty
/// directory and the image's own link go; the node names whatever stays.
pub fn remove_debeziums_entries(config: &ServerConfig) {
    let mut directories = config.log_dirs.iter().chain([&config.metadata_log_dir]);
    if !directories.any(|path| Path::new(path) == Path::new(SHARED_TOP)) {
        return;
    }

    // The link shows that the entries come from the image, so it goes last.
    if fs::read_link(DEBEZIUMS_TOOLS).is_ok_and(|target| target == Path::new("../opt/kafka/bin")) {
        let _ = fs::remove_dir(DEBEZIUMS_DATA);
        let _ = fs::remove_file(DEBEZIUMS_TOOLS);
    }
}
