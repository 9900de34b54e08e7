//! `cargo xtask codegen`: generates Rust code from Kafka's message definitions. `--check` writes
//! nothing and fails if the files in the repository differ from the generated ones.

mod document;
mod field;
mod field_lists;
mod message;
mod pair;
mod shape;
mod table;
mod text;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use milena_definitions::Message;
use text::snake_case;

/// Writes or compares `src/protocol/wire/src/generated`, `docs/reference/protocol.md`, and the
/// lists of fields for searches.
pub fn run(root: &Path, check: bool) -> Result<(), String> {
    let wire = root.join("src/protocol/wire");
    let messages = read_definitions(&wire.join("schema"))?;
    let files = formatted(root, generate(&messages))?;
    let target = wire.join("src/generated");
    let present = read_tree(&target)?;

    for (name, text) in [
        (
            "docs/reference/protocol.md",
            document::protocol(root, &messages)?,
        ),
        (field_lists::PATH, field_lists::file(&messages)),
    ] {
        let path = root.join(name);
        if fs::read_to_string(&path).is_ok_and(|present| present == text) {
            continue;
        }
        if check {
            return Err(format!("{name} is out of date: run `cargo xtask codegen`"));
        }
        write(&path, &text)?;
    }

    // Stale files are no longer generated, are missing, or differ.
    let mut stale: Vec<&PathBuf> = present
        .keys()
        .filter(|path| !files.contains_key(*path))
        .collect();
    for (path, text) in &files {
        if present.get(path) != Some(text) {
            stale.push(path);
        }
    }

    if check {
        return match stale.as_slice() {
            [] => Ok(()),
            [first, ..] => Err(format!(
                "{} files under {} differ from the generated ones, for example {}: run `cargo \
                 xtask codegen`",
                stale.len(),
                target.display(),
                first.display()
            )),
        };
    }

    for path in &stale {
        match files.get(*path) {
            Some(text) => write(&target.join(path), text)?,
            None => fs::remove_file(target.join(path)).map_err(|error| error.to_string())?,
        }
    }

    println!(
        "{} messages, {} files, {} of them changed",
        messages.len(),
        files.len(),
        stale.len()
    );
    Ok(())
}

/// All definitions in use with their files, in order of names.
fn read_definitions(schema: &Path) -> Result<Vec<(String, Message)>, String> {
    let mut messages = BTreeMap::new();
    for (path, text) in read_tree(schema)? {
        let source = path.display().to_string();
        let parsed =
            Message::parse(&text).map_err(|error| format!("{}: {error}", path.display()))?;
        let Some(message) = parsed else { continue };
        if let Some((other, _)) = messages.insert(snake_case(&message.name), (source, message)) {
            return Err(format!("{}: {other} also defines it", path.display()));
        }
    }

    Ok(messages.into_values().collect())
}

fn generate(messages: &[(String, Message)]) -> BTreeMap<PathBuf, String> {
    let mut files = BTreeMap::new();
    for (source, message) in messages {
        let path = format!("messages/{}.rs", snake_case(&message.name));
        files.insert(PathBuf::from(path), message::file(message, source));
    }

    let select = |folder: &str, role: &str| -> Vec<&Message> {
        messages
            .iter()
            .filter(|(source, message)| source.starts_with(folder) && message.role == role)
            .map(|(_, message)| message)
            .collect()
    };

    let modules = [
        "api_key",
        "every",
        "group_record",
        "messages",
        "metadata_record",
        "remote_log_record",
        "share_record",
        "transaction_record",
    ];
    let list: String = modules
        .iter()
        .map(|module| format!("pub mod {module};\n"))
        .collect();

    let mut add = |name: &str, text: String| files.insert(PathBuf::from(name), text);
    add(
        "mod.rs",
        table::header("What `cargo xtask codegen` makes of Kafka's definitions.") + &list,
    );
    add("messages/mod.rs", table::messages_mod(messages));
    add("every.rs", table::every_message(messages));
    add("api_key.rs", table::api_key(messages));

    let metadata = select("metadata/", "metadata");
    add(
        "metadata_record.rs",
        table::record_enum("MetadataRecord", "KRaft's metadata log", &metadata),
    );

    let remote = select("storage/", "metadata");
    let what = "the topic that keeps the metadata of tiered storage (KIP-405)";
    add(
        "remote_log_record.rs",
        table::record_enum("RemoteLogRecord", what, &remote),
    );

    for (name, topic, folder) in pair::COORDINATORS {
        let text = pair::record_enum(name, topic, &select(folder, "coordinator-key"));
        add(&format!("{}.rs", snake_case(name)), text);
    }

    files
}

/// Formats the files with rustfmt.
fn formatted(
    root: &Path,
    files: BTreeMap<PathBuf, String>,
) -> Result<BTreeMap<PathBuf, String>, String> {
    let scratch = root.join("target/codegen");
    if scratch.exists() {
        fs::remove_dir_all(&scratch).map_err(|error| error.to_string())?;
    }

    for (path, text) in &files {
        write(&scratch.join(path), text)?;
    }

    // After one pass, rustfmt would still change some deeply nested `match` arms.
    for _ in 0..2 {
        let status = Command::new("rustfmt")
            .args(["--edition", "2024"])
            .arg(scratch.join("mod.rs"))
            .status()
            .map_err(|error| format!("cannot run rustfmt: {error}"))?;
        if !status.success() {
            return Err(format!(
                "rustfmt cannot format the generated files; see {}",
                scratch.display()
            ));
        }
    }

    read_tree(&scratch)
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    let parent = path.parent().expect("a file has a parent directory");
    fs::create_dir_all(parent).map_err(|error| format!("{}: {error}", parent.display()))?;
    fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
}

/// The text of every file under `root`, by relative path. Empty if the directory does not exist.
fn read_tree(root: &Path) -> Result<BTreeMap<PathBuf, String>, String> {
    let mut files = BTreeMap::new();
    let mut folders = vec![root.to_path_buf()];
    while let Some(folder) = folders.pop() {
        if !folder.exists() {
            continue;
        }

        let describe = |error: std::io::Error| format!("{}: {error}", folder.display());
        for entry in fs::read_dir(&folder).map_err(describe)? {
            let path = entry.map_err(describe)?.path();
            if path.is_dir() {
                folders.push(path);
            } else {
                let text = fs::read_to_string(&path)
                    .map_err(|error| format!("{}: {error}", path.display()))?;
                let relative = path.strip_prefix(root).expect("the path is under the root");
                files.insert(relative.to_path_buf(), text);
            }
        }
    }

    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafkas_definitions_are_at_most_six_structs_deep() {
        let schema = concat!(env!("CARGO_MANIFEST_DIR"), "/../../protocol/wire/schema");
        let messages = read_definitions(std::path::Path::new(schema)).expect("definitions");
        let depths = messages
            .iter()
            .map(|(_, message)| message.depth().expect("bounded"));
        assert_eq!((messages.len(), depths.max()), (278, Some(6)));
    }
}
