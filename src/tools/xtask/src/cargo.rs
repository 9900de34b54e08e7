//! Starts cargo from a program that cargo has started.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

/// [`plain`] or [`with_clippy`]. The two do not share the builds of our own crates.
pub type Cargo = fn(&Path) -> Command;

/// Cargo in `root`, for a build of the whole workspace.
pub fn plain(root: &Path) -> Command {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut cargo = command(root, cargo);

    // For all test programs, the compiler's caches take 5 GB, and slow the first build down.
    if std::env::var_os("CARGO_INCREMENTAL").is_none() {
        cargo.env("CARGO_INCREMENTAL", "0");
    }
    cargo
}

/// Cargo with clippy's driver as the compiler of the workspace. The driver is rustc with more
/// lints, so one pass builds and lints. A separate `cargo clippy` would check all code and all
/// dependencies a second time.
pub fn with_clippy(root: &Path) -> Command {
    let mut cargo = plain(root);
    cargo
        .env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver")
        .env("CLIPPY_ARGS", "-Dwarnings");
    cargo
}

/// A program that may start cargo, without the variables in which `cargo run` describes this
/// crate. The build script of `ring` watches them. If they differ from the last build, cargo
/// compiles `ring` again, and every crate that depends on it.
pub fn command(root: &Path, program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root);

    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
    command
}

/// Fails unless Rust's library for `target` is installed.
pub fn require_target(target: &str) -> Result<(), String> {
    let printed = Command::new("rustc")
        .args(["--print=target-libdir", "--target", target])
        .output()
        .map_err(|error| format!("rustc: {error}"))?;

    let library = String::from_utf8_lossy(&printed.stdout);
    if !Path::new(library.trim()).is_dir() {
        return Err(format!(
            "Rust's library for {target} is missing: rustup target add {target}"
        ));
    }
    Ok(())
}
