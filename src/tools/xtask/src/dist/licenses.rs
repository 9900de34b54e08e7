//! The licences that must go with the programs: their own, and those of everything linked in.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::binary::SIMULATOR_FEATURES;
use super::build::Build;
use super::platform::System;
use super::programs::Programs;
use super::system::{names_in, output, read};
use super::tree::Tree;

/// The directory for them.
pub const DOCUMENTS: &str = "usr/share/doc/milena";

/// Adds the licences to `tree`.
pub fn add(build: &Build, programs: &Programs, tree: &mut Tree) -> Result<(), String> {
    tree.file(&format!("{DOCUMENTS}/copyright"), build.file("LICENSE")?);
    tree.file(&format!("{DOCUMENTS}/NOTICE"), build.file("NOTICE")?);

    if build.platform.system == System::Linux && programs.milena.glibc.is_none() {
        let musl = read(Path::new("/usr/share/doc/musl/copyright"))?;
        tree.file(&format!("{DOCUMENTS}/licenses/musl"), musl);
    }
    tree.file(&format!("{DOCUMENTS}/licenses/crates"), of_crates(build)?);
    Ok(())
}

/// A list of the crates in the programs, and then each text once, with the crates that have it.
fn of_crates(build: &Build) -> Result<String, String> {
    let cargo = |arguments: &[&str]| {
        output(
            Command::new(env!("CARGO"))
                .args(arguments)
                .arg("--locked")
                .current_dir(&build.root)
                .env("CARGO_ENCODED_RUSTFLAGS", "--cfg=madsim"),
        )
    };
    let target = build.platform.target();
    let simulator_target = build.platform.simulator_target();

    let tree = ["tree", "--edges=normal,no-proc-macro", "--prefix=none"];
    let of_milena = ["--package=milena", "--target", &target];
    let of_simulator = ["--package=milena-sim", "--target", &simulator_target];
    let linked = cargo(&[&tree[..], &of_milena].concat())?
        + &cargo(&[&tree[..], &of_simulator, &SIMULATOR_FEATURES].concat())?;
    let linked: BTreeSet<&str> = linked.lines().collect();

    let metadata = cargo(&[
        "metadata",
        "--format-version=1",
        &format!("--filter-platform={target}"),
        &format!("--filter-platform={simulator_target}"),
    ])?;
    let metadata: Value = serde_json::from_str(&metadata).map_err(|error| error.to_string())?;

    let mut list = String::new();
    let mut texts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let field = |name: &str| package[name].as_str().unwrap_or_default();

        // `cargo tree` writes a path after the name of a crate of ours, so those do not match.
        let name = format!("{} v{}", field("name"), field("version"));
        if !linked.contains(name.as_str()) {
            continue;
        }

        list += &format!("{name}: {}\n", field("license"));
        let directory = Path::new(field("manifest_path")).with_file_name("");
        for text in texts_in(&directory)? {
            texts.entry(text).or_default().push(name.clone());
        }
    }

    for (text, crates) in texts {
        list += &format!("\n==== {}\n\n{text}", crates.join(", "));
    }
    Ok(list)
}

/// The licence files of a crate, also those of the C libraries inside it.
fn texts_in(directory: &Path) -> Result<BTreeSet<String>, String> {
    let mut texts = BTreeSet::new();
    for name in names_in(directory)? {
        let path = directory.join(&name);
        let is_licence = ["LICENSE", "LICENCE", "COPYRIGHT", "NOTICE"]
            .iter()
            .any(|start| name.starts_with(start));

        if path.is_dir() {
            texts.extend(texts_in(&path)?);
        } else if is_licence {
            texts.insert(String::from_utf8_lossy(&read(&path)?).into_owned());
        }
    }
    Ok(texts)
}
