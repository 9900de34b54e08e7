//! The Debian package: the binary with a systemd unit, a user and a configuration. The files are in
//! `deploy/debian`, and the format is that of deb(5).

use super::build::{Build, VERSION};
use super::tree::{Tree, gzip};

const CONFIGURATION: &str = "etc/milena/server.properties";

/// The package that installs `files` and the service. `glibc` is what the binary needs, if it is
/// not static.
pub fn pack(build: &Build, mut files: Tree, glibc: Option<u32>) -> Result<Vec<u8>, String> {
    let source = |name: &str| build.file(&format!("deploy/debian/{name}"));

    files.file(CONFIGURATION, source("server.properties")?);
    files.file(
        "usr/lib/systemd/system/milena.service",
        source("milena.service")?,
    );

    let mut fields = String::from_utf8_lossy(&source("control")?).into_owned();
    if let Some(minor) = glibc {
        let with_libraries = format!("\nDepends: libc6 (>= 2.{minor}), libgcc-s1 | libgcc1, ");
        fields = fields.replace("\nDepends: ", &with_libraries);
    }
    fields += &format!(
        "Version: {VERSION}\nArchitecture: {}\nInstalled-Size: {}\n",
        build.platform.processor.architecture(),
        files.size().div_ceil(1024),
    );

    let mut control = Tree::default();
    control.file("control", fields);
    control.file("conffiles", format!("/{CONFIGURATION}\n"));
    for script in ["postinst", "prerm", "postrm"] {
        control.program(script, source(script)?);
    }

    let members = [
        ("debian-binary", b"2.0\n".to_vec()),
        ("control.tar.gz", gzip(&control.tar(build.time))),
        ("data.tar.gz", gzip(&files.tar(build.time))),
    ];
    Ok(ar(&members, build.time))
}

/// An `ar` archive. Each member has a header of padded text, and starts at an even position.
fn ar(members: &[(&str, Vec<u8>)], time: u64) -> Vec<u8> {
    const OWNER_GROUP_AND_MODE: &str = "0     0     100644  ";

    let mut archive = b"!<arch>\n".to_vec();
    for (name, bytes) in members {
        let size = bytes.len();
        let header = format!("{name:<16}{time:<12}{OWNER_GROUP_AND_MODE}{size:<10}`\n");
        archive.extend(header.as_bytes());
        archive.extend(bytes);
        if size % 2 == 1 {
            archive.push(b'\n');
        }
    }
    archive
}
