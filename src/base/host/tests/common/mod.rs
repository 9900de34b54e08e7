//! Shared helpers of this crate's tests: temporary directories and test data.

#![allow(dead_code, reason = "each test file uses only a part")]

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use milena_host::{Host, HostOptions};
use milena_runtime::{Connection, Runtime};

/// A host with two data threads.
pub fn host() -> Host {
    Host::new(HostOptions {
        data_threads: Some(2),
    })
    .expect("threads are available")
}

/// Whether the host does without the calls that only Linux has.
pub fn is_portable() -> bool {
    !cfg!(target_os = "linux") || std::env::var("MILENA_PORTABLE").is_ok_and(|value| value == "1")
}

/// An empty directory, removed when this is dropped.
pub struct TempDir(PathBuf);

impl TempDir {
    pub fn new() -> TempDir {
        static COUNT: AtomicU64 = AtomicU64::new(0);

        let name = format!(
            "milena-host-{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        let path = std::env::temp_dir().join(name);
        std::fs::create_dir_all(&path).unwrap();
        TempDir(path)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// The path of `name` in the directory, for `Storage::mount`.
    pub fn at(&self, name: &str) -> String {
        self.0.join(name).to_str().unwrap().to_owned()
    }
}

impl Drop for TempDir {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Test data in which no sequence repeats, so that misplaced data is detected.
pub fn pattern(len: usize) -> Vec<u8> {
    (0..len as u64)
        .map(|at| (at.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56) as u8)
        .collect()
}

/// The two ends of a connection.
pub async fn pair(runtime: &Runtime) -> (Connection, Connection) {
    let mut listener = runtime.network.listen("127.0.0.1", 0).await.unwrap();
    let port = listener.local_addr().port();
    let ours = runtime.network.connect("127.0.0.1", port).await.unwrap();
    (ours, listener.accept().await.unwrap())
}
