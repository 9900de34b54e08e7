//! Compiles the programs. On Linux, `milena` is static. It is linked with musl, whose resolver reads
//! `/etc/hosts` and asks DNS without loading any library, so names work on every Linux system.
//!
//! `cargo-zigbuild` does what the system's C compiler cannot: it builds for the other processor, and
//! links with an older glibc than the system has.

use std::path::PathBuf;
use std::process::Command;

use super::build::Build;
use super::platform::{Platform, System};
use super::system::output;

/// The features of the simulator in packages. It serves clusters, which have no companions.
pub const SIMULATOR_FEATURES: [&str; 2] = ["--no-default-features", "--features=command-line"];

/// The glibc of Debian 10 and Red Hat Enterprise Linux 8, from 2018.
const OLDEST_GLIBC: &str = "2.28";
/// The first macOS with pwritev(2), and the first for ARM.
pub const OLDEST_MACOS: &str = "11.0";

const INSTALL_ZIG: &str = "pip install --requirement deploy/build-requirements.txt";

/// The compiler of C, and the linker.
#[derive(Clone, Copy)]
enum Tools {
    System,
    Zig,
}

/// Compiles `milena`, and returns its path.
pub fn compile(build: &Build) -> Result<PathBuf, String> {
    let target = build.platform.target();
    let tools = if build.platform.system == System::Linux && !build.platform.is_native() {
        Tools::Zig
    } else {
        Tools::System
    };

    output(cargo_build(build, tools, &target, &[])?.args(["-p", "milena", "--bin", "milena"]))?;
    Ok(build.root.join(format!("target/{target}/release/milena")))
}

/// Compiles `milena-sim`, and returns its path. It cannot be static: madsim replaces functions of
/// the C library, and asks the dynamic linker for the originals.
pub fn compile_simulator(build: &Build) -> Result<PathBuf, String> {
    let target = build.platform.simulator_target();
    let flags = ["--cfg=madsim"];
    let mut cargo = if build.platform.system == System::Linux && has("cargo-zigbuild") {
        cargo_build(
            build,
            Tools::Zig,
            &format!("{target}.{OLDEST_GLIBC}"),
            &flags,
        )?
    } else {
        cargo_build(build, Tools::System, &target, &flags)?
    };

    output(
        cargo
            .args(["-p", "milena-sim", "--bin", "sim"])
            .args(SIMULATOR_FEATURES)
            // The simulator catches the panics of its nodes.
            .env("CARGO_PROFILE_RELEASE_PANIC", "unwind"),
    )?;
    Ok(build.root.join(format!("target/{target}/release/sim")))
}

/// A build for `target` that gives the same bytes anywhere, with further `flags` of the compiler.
fn cargo_build(
    build: &Build,
    tools: Tools,
    target: &str,
    flags: &[&str],
) -> Result<Command, String> {
    // Panics and assertions name source files, which must not depend on where they were built.
    let renamed = [
        format!("{}=/cargo", cargo_home()?.display()),
        format!("{}=/milena", build.root.display()),
    ];
    let c_flags = renamed
        .each_ref()
        .map(|pair| format!("-ffile-prefix-map={pair}"));
    let mut rust_flags = Vec::from(renamed.map(|pair| format!("--remap-path-prefix={pair}")));
    rust_flags.extend(flags.iter().map(ToString::to_string));

    let action = match tools {
        Tools::System => "build",
        Tools::Zig => "zigbuild",
    };
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .args([action, "--release", "--locked", "--target", target])
        .arg("--target-dir")
        .arg(build.root.join("target"))
        .current_dir(&build.root)
        .env("CARGO_ENCODED_RUSTFLAGS", rust_flags.join("\x1f"))
        .env("CFLAGS", c_flags.join(" "))
        .env("MACOSX_DEPLOYMENT_TARGET", OLDEST_MACOS)
        // mimalloc contains `__DATE__`. A constant keeps it equal in a reused target directory.
        .env("SOURCE_DATE_EPOCH", "1");
    Ok(cargo)
}

/// Fails with the command that installs what is missing to compile for `platform`.
pub fn check_tools(platform: Platform) -> Result<(), String> {
    if platform.system != Platform::native()?.system {
        return Err(format!(
            "the programs for {platform} must be compiled on that system"
        ));
    }

    crate::cargo::require_target(&platform.target())?;
    crate::cargo::require_target(&platform.simulator_target())?;
    if platform.system == System::Mac {
        return Ok(());
    }

    let require = |program: &str, install: &str| {
        if has(program) {
            return Ok(());
        }
        Err(format!("{program} is missing: {install}"))
    };
    require("musl-gcc", "apt-get install musl-tools")?;

    if !platform.is_native() {
        require("cargo-zigbuild", INSTALL_ZIG)?;
        require(
            &platform.processor.emulator(),
            "apt-get install qemu-user-static",
        )?;
    } else if !has("cargo-zigbuild") {
        eprintln!(
            "warning: milena-sim will need the glibc of this machine. For glibc {OLDEST_GLIBC}: {INSTALL_ZIG}"
        );
    }
    Ok(())
}

fn has(program: &str) -> bool {
    output(Command::new(program).arg("--version")).is_ok()
}

fn cargo_home() -> Result<PathBuf, String> {
    let configured = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    configured
        .or_else(|| Some(std::env::home_dir()?.join(".cargo")))
        .ok_or_else(|| "neither CARGO_HOME nor HOME is set".to_owned())
}
