//! Starts cargo from a program that cargo has started.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

/// Cargo in `root`.
pub fn plain(root: &Path) -> Command {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    command(root, cargo)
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
