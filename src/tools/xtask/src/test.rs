//! `cargo xtask test`: installs the programs that the tests need, and runs all tests.

use std::process::{Command, Stdio};

/// The programs that the tests need, each with its Debian package.
const PROGRAMS: [(&str, &str); 2] = [("kcat", "kcat"), ("openssl", "openssl")];

/// Runs all tests of the workspace with `cargo`. The error names missing programs or says that a
/// test failed.
pub fn run(mut cargo: Command) -> Result<(), String> {
    install()?;

    // The tests of real processes mostly wait, so more of them run at a time than there are cores.
    if std::env::var_os("RUST_TEST_THREADS").is_none() {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        cargo.env("RUST_TEST_THREADS", (cores + 2).to_string());
    }

    let status = cargo
        .args(["test", "--workspace", "--no-fail-fast"])
        .status();
    match status {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("cargo test --workspace: {status}")),
        Err(error) => Err(format!("cargo: {error}")),
    }
}

/// Installs missing programs with apt-get, if the system has it.
pub fn install() -> Result<(), String> {
    let missing: Vec<(&str, &str)> = PROGRAMS
        .into_iter()
        .filter(|(program, _)| !is_there(program))
        .collect();
    if missing.is_empty() {
        return Ok(());
    }

    let packages: Vec<&str> = missing.iter().map(|(_, package)| *package).collect();
    let by_hand = format!(
        "the tests need {}: install it with your system's package manager",
        packages.join(", ")
    );
    if !is_there("apt-get") {
        return Err(by_hand);
    }

    println!("installing {}", packages.join(", "));
    let install = [&["apt-get", "install", "-y", "-qq"], packages.as_slice()].concat();
    for command in [&["apt-get", "update", "-qq"], install.as_slice()] {
        // root needs no sudo, and containers do not have it
        let is_root = Command::new("id")
            .arg("-u")
            .output()
            .is_ok_and(|id| id.stdout.trim_ascii() == b"0");
        let command = if is_root {
            command.to_vec()
        } else {
            [&["sudo"], command].concat()
        };
        let status = Command::new(command[0])
            .args(&command[1..])
            .env("DEBIAN_FRONTEND", "noninteractive")
            .status();
        if !status.is_ok_and(|status| status.success()) {
            return Err(by_hand);
        }
    }

    Ok(())
}

fn is_there(program: &str) -> bool {
    let found = Command::new("sh")
        .args(["-c", &format!("command -v {program}")])
        .stdout(Stdio::null())
        .status();
    found.is_ok_and(|status| status.success())
}
