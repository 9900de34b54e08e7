//! What the image takes from Debian's packages for its processor.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::build::Build;
use super::licenses::DOCUMENTS;
use super::platform::Processor;
use super::system::{empty_directory, names_in, output, read};
use super::tree::Tree;

const PACKAGES: [&str; 5] = [
    "bash-static",
    "busybox-static",
    "ca-certificates",
    "libc6",
    "libgcc-s1",
];

/// What a Rust program loads, also one that was linked when glibc still had separate libraries.
const LIBRARIES: [&str; 7] = [
    "libc.so.6",
    "libdl.so.2",
    "libgcc_s.so.1",
    "libm.so.6",
    "libpthread.so.0",
    "librt.so.1",
    "libutil.so.1",
];

/// Adds the shell and its tools, the libraries, the user, and the certificate authorities.
pub fn add(build: &Build, glibc: Option<u32>, files: &mut Tree) -> Result<(), String> {
    let debian = build.scratch.join("debian");
    let versions = unpack_packages(build, &debian)?;
    add_sources(&versions, &debian, files)?;
    if let Some(glibc) = glibc {
        add_libraries(build.platform.processor, glibc, &debian, files)?;
    }

    files.link("bin", "usr/bin");
    files.directory("tmp", 0o1777);
    for directory in ["dev", "proc", "sys", "usr/sbin"] {
        files.directory(directory, 0o755);
    }
    for name in ["passwd", "group"] {
        let content = build.file(&format!("deploy/image/{name}"))?;
        files.file(&format!("etc/{name}"), content);
    }

    files.program("usr/bin/bash", read(&locate(&debian, "bin/bash-static"))?);
    files.link("usr/bin/sh", "bash");

    let busybox = locate(&debian, "bin/busybox");
    files.program("usr/bin/busybox", read(&busybox)?);
    for tool in output(build.platform.command(&busybox).arg("--list"))?.lines() {
        let path = format!("usr/bin/{tool}");
        if !files.contains(&path) {
            files.link(&path, "busybox");
        }
    }

    let authorities = debian.join("usr/share/ca-certificates/mozilla");
    let mut bundle = Vec::new();
    for name in names_in(&authorities)? {
        bundle.extend(read(&authorities.join(name))?);
    }
    files.file("etc/ssl/certs/ca-certificates.crt", bundle);
    Ok(())
}

/// Adds the dynamic linker and [`LIBRARIES`], for programs that need `glibc`.
fn add_libraries(
    processor: Processor,
    glibc: u32,
    debian: &Path,
    files: &mut Tree,
) -> Result<(), String> {
    let directory = format!("lib/{}-linux-gnu", processor.name());
    let library = |name: &str| read(&locate(debian, &format!("{directory}/{name}")));

    let version = format!("GLIBC_2.{glibc}");
    if !String::from_utf8_lossy(&library("libc.so.6")?).contains(&version) {
        return Err(format!(
            "the programs need {version}, but the image would get the older glibc of this system"
        ));
    }

    for name in LIBRARIES {
        files.program(&format!("{directory}/{name}"), library(name)?);
    }

    let (place, linker) = match processor {
        Processor::X86 => ("lib64", "ld-linux-x86-64.so.2"),
        Processor::Arm => ("lib", "ld-linux-aarch64.so.1"),
    };
    files.program(&format!("{place}/{linker}"), library(linker)?);
    Ok(())
}

/// Debian 13 has moved `/bin` and `/lib` below `/usr`.
fn locate(debian: &Path, path: &str) -> PathBuf {
    let moved = debian.join("usr").join(path);
    if moved.exists() {
        moved
    } else {
        debian.join(path)
    }
}

/// Downloads [`PACKAGES`] into the scratch directory.
fn download_packages(build: &Build) -> Result<(), String> {
    let apt = |options: &[String]| {
        let mut command = Command::new("apt-get");
        command.arg("-qq").current_dir(&build.scratch);
        for option in options {
            command.args(["-o", option]);
        }
        command
    };
    let mut options = vec!["APT::Sandbox::User=root".to_owned()];

    // The system has no lists of packages for another processor, and only root could add them.
    if !build.platform.is_native() {
        let architecture = build.platform.processor.architecture();
        let lists = empty_directory(build.scratch.join("lists"))?;
        options.extend([
            format!("APT::Architecture={architecture}"),
            format!("APT::Architectures={architecture}"),
            format!("Dir::State::Lists={}", lists.display()),
            format!("Dir::Cache={}", build.scratch.display()),
            "Dir::State::Status=/dev/null".to_owned(),
        ]);
        // An unrelated source may be unreachable. If a needed one is, the download fails.
        let _ = output(apt(&options).arg("update"));
    }

    output(apt(&options).arg("download").args(PACKAGES)).map_err(|error| {
        format!(
            "{error}; the image needs Debian or Ubuntu after apt-get update, and Debian for \
                 another processor"
        )
    })?;
    Ok(())
}

/// Unpacks [`PACKAGES`] into `directory`, without installing anything. Returns the versions of each
/// and of its sources.
fn unpack_packages(build: &Build, directory: &Path) -> Result<String, String> {
    download_packages(build)?;

    let mut versions = String::new();
    for name in names_in(&build.scratch)? {
        if !name.ends_with(".deb") {
            continue;
        }

        let package = build.scratch.join(name);
        let dpkg = |action: &str| {
            let mut command = Command::new("dpkg-deb");
            command.arg(action).arg(&package);
            command
        };
        output(dpkg("--extract").arg(directory))?;
        versions += &output(dpkg("--field").args(["Package", "Version", "Source", "Built-Using"]))?;
        versions += "\n";
    }
    Ok(versions)
}

/// bash, BusyBox and the libraries are under the GPL or the LGPL, so the image has their licences
/// and names their sources.
fn add_sources(versions: &str, debian: &Path, files: &mut Tree) -> Result<(), String> {
    let sources = format!(
        "This image has unchanged files of the following packages of Debian or Ubuntu. The command\n\
         `apt-get source NAME=VERSION` fetches the source of each. Whoever distributes the image must\n\
         offer these sources with it.\n\n{versions}"
    );
    files.file(&format!("{DOCUMENTS}/SOURCES"), sources);

    for package in PACKAGES {
        // libgcc's package has only a link into another one, which every system has installed.
        let root = if package == "libgcc-s1" {
            Path::new("/")
        } else {
            debian
        };
        let copyright = read(&root.join(format!("usr/share/doc/{package}/copyright")))?;
        files.file(&format!("{DOCUMENTS}/licenses/{package}"), copyright);
    }
    for licence in ["GPL-2", "GPL-3", "LGPL-2.1", "MPL-2.0"] {
        let path = format!("usr/share/common-licenses/{licence}");
        files.file(&path, read(&Path::new("/").join(&path))?);
    }
    Ok(())
}
