//! Lists Kafka's definitions of messages, each with its folder and its text.

#![allow(clippy::disallowed_macros, reason = "cargo reads what a script prints")]
#![allow(clippy::disallowed_methods, reason = "a script reads the source tree")]

use std::path::Path;
use std::{env, fs, io};

/// Cargo runs this script in the directory of the crate.
const SCHEMA: &str = "../wire/schema";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={SCHEMA}");

    // They are two lists, so that a program holds only the one that it uses.
    let mut of_apis = Vec::new();
    let mut stored = Vec::new();
    for folder in fs::read_dir(SCHEMA)? {
        let folder = folder?;
        if !folder.path().is_dir() {
            continue;
        }

        for file in fs::read_dir(folder.path())? {
            let path = file?.path();
            let name = path.to_string_lossy();
            let Some(name) = name.strip_suffix(".json") else {
                continue;
            };

            let entry = format!(
                "({:?}, {:?})",
                folder.file_name(),
                fs::read_to_string(&path)?
            );
            if name.ends_with("Request") || name.ends_with("Response") {
                of_apis.push(entry);
            } else {
                stored.push(entry);
            }
        }
    }

    let out = env::var_os("OUT_DIR").expect("cargo sets it");
    for (file, mut entries) in [("apis.rs", of_apis), ("stored.rs", stored)] {
        entries.sort();
        fs::write(
            Path::new(&out).join(file),
            format!("&[{}]", entries.join(",\n")),
        )?;
    }
    Ok(())
}
