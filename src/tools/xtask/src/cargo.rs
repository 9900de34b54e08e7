//! Starts cargo from a program that cargo has started.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// What cargo says about the workspace.
pub struct Workspace {
    /// The folder of the builds.
    pub target: PathBuf,
    /// The packages that a plain `cargo test` tests.
    pub defaults: Vec<String>,
}

impl Workspace {
    pub fn read(root: &Path) -> Result<Workspace, String> {
        let json = output(plain(root).args(["metadata", "--no-deps", "--format-version=1"]))?;
        Workspace::parse(&json).ok_or_else(|| "cannot read cargo's metadata".to_owned())
    }

    fn parse(json: &str) -> Option<Workspace> {
        let metadata: Value = serde_json::from_str(json).ok()?;
        let target = metadata["target_directory"].as_str()?.into();
        let default_ids = metadata["workspace_default_members"].as_array()?;

        let mut defaults = Vec::new();
        for package in metadata["packages"].as_array()? {
            if default_ids.contains(&package["id"]) {
                defaults.push(package["name"].as_str()?.to_owned());
            }
        }
        Some(Workspace { target, defaults })
    }
}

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

/// Runs a program to its end. It must succeed.
pub fn run(command: &mut Command) -> Result<(), String> {
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("`{}` ended with {status}", line_of(command))),
        Err(error) => Err(format!("`{}`: {error}", line_of(command))),
    }
}

/// What a program prints. It must succeed.
pub fn output(command: &mut Command) -> Result<String, String> {
    let line = line_of(command);
    let ended = command
        .output()
        .map_err(|error| format!("`{line}`: {error}"))?;
    if !ended.status.success() {
        let complaint = String::from_utf8_lossy(&ended.stderr);
        return Err(format!("{complaint}`{line}` ended with {}", ended.status));
    }
    Ok(String::from_utf8_lossy(&ended.stdout).into_owned())
}

/// The tests that a `cargo test` would run.
pub fn test_names(mut command: Command) -> Result<Vec<String>, String> {
    let list = output(command.args(["--", "--list"]))?;
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    Ok(names.map(String::from).collect())
}

/// The command as one would type it to repeat it.
fn line_of(command: &Command) -> String {
    let mut words = Vec::new();
    for (name, value) in command.get_envs() {
        words.extend(value.map(|value| format!("{}={}", name.display(), value.display())));
    }
    words.push(command.get_program().display().to_string());
    words.extend(command.get_args().map(|word| word.display().to_string()));
    words.join(" ")
}

/// Fails unless Rust's library for `target` is installed.
pub fn require_target(target: &str) -> Result<(), String> {
    let library =
        output(Command::new("rustc").args(["--print=target-libdir", "--target", target]))?;
    if !Path::new(library.trim()).is_dir() {
        return Err(format!(
            "Rust's library for {target} is missing: rustup target add {target}"
        ));
    }
    Ok(())
}
