//! An operator moves folders after a kill, while the last acknowledged records are in the journal only.

use std::fs;
use std::path::{Path, PathBuf};

use milena_log::journal::JOURNAL;

use super::{TOPIC, refusal, start, topic};
use crate::support::journal::{freeze_with_entry, segment_of};
use crate::support::{Run, Scratch, Server, assert_contains, entries, names_in};

/// A killed node with two log directories.
struct Killed {
    _scratch: Scratch,
    first: PathBuf,
    second: PathBuf,
    /// The directory with the topic's log, and the other one.
    home: PathBuf,
    other: PathBuf,
    written: String,
}

fn log_name() -> String {
    format!("{TOPIC}-0")
}

fn served(server: &Server) -> String {
    let all = ["consume", TOPIC, "--from", "beginning", "--exit"];
    server.command(&all).succeed()
}

impl Killed {
    fn new(name: &str) -> Killed {
        let scratch = Scratch::new(name);
        let [first, second] = ["first", "second"].map(|name| scratch.path().join(name));
        let server = start(&[&first, &second]);
        topic(&server, &["create", "pad", "--partitions", "1"]);
        topic(&server, &["create", TOPIC, "--partitions", "1"]);

        let mut written = String::new();
        let mut write = || {
            let line = format!("record {}\n", written.lines().count());
            server
                .command(&["produce", TOPIC])
                .succeed_with(line.as_bytes());
            written.push_str(&line);
        };
        write();

        let (home, other) = if first.join(log_name()).exists() {
            (first.clone(), second.clone())
        } else {
            (second.clone(), first.clone())
        };

        let entry = freeze_with_entry(&server, &home, || (0..3).for_each(|_| write()));
        server.kill();

        // A busy log has these records in memory. Here the segment must be made to lack them.
        let segment = fs::File::options()
            .write(true)
            .open(segment_of(&home, &entry));
        let synced_len = u64::from(entry.place.position);
        segment.unwrap().set_len(synced_len).unwrap();

        Killed {
            _scratch: scratch,
            first,
            second,
            home,
            other,
            written,
        }
    }

    fn start(&self) -> Server {
        start(&[&self.first, &self.second])
    }
}

fn move_entry(name: &str, from: &Path, to: &Path) {
    fs::rename(from.join(name), to.join(name)).unwrap();
}

#[test]
fn a_folder_in_another_log_directory_gets_its_records() {
    let node = Killed::new("moved-folder");
    move_entry(&log_name(), &node.home, &node.other);

    assert_eq!(served(&node.start()), node.written);
}

#[test]
fn the_records_of_a_folder_that_is_away_are_kept_and_reported() {
    let node = Killed::new("folder-away");
    move_entry(&log_name(), &node.home, node.home.parent().unwrap());

    let older_copy = format!("{}.{:032x}-stray", log_name(), u128::MAX);
    fs::create_dir(node.home.join(&older_copy)).unwrap();

    assert_contains(&log_of(node.start()), "its folder was in no log directory");

    assert_contains(&kept_in(&node.home), node.written.lines().last().unwrap());
}

/// The text of the files that were set aside in `directory`.
fn kept_in(directory: &Path) -> String {
    let folders = entries(directory).into_iter().filter(|path| path.is_dir());
    let mut kept = String::new();
    for file in folders.flat_map(entries) {
        if file.extension().is_some_and(|kind| kind == "aside") {
            kept += &String::from_utf8_lossy(&fs::read(file).unwrap());
        }
    }
    kept
}

fn log_of(server: Server) -> String {
    server.terminate();
    server.ended().1
}

#[test]
fn the_records_of_files_that_were_taken_out_of_their_folder_are_kept() {
    for (name, ending) in [("emptied-folder", ""), ("segment-away", ".log")] {
        let node = Killed::new(name);
        let folder = node.home.join(log_name());
        for file in names_in(&folder).filter(|file| file.ends_with(ending)) {
            move_entry(&file, &folder, node.home.parent().unwrap());
        }

        assert_contains(&log_of(node.start()), "has lost the records");
        assert_contains(&kept_in(&node.home), node.written.lines().last().unwrap());
    }
}

#[test]
fn a_folder_that_has_left_a_retired_directory_is_reported_and_its_records_are_kept() {
    let node = Killed::new("retired-directory");
    assert_eq!(node.home, node.second, "the first one has the metadata log");
    move_entry(&log_name(), &node.home, &node.other);

    let server = start(&[&node.other]);
    assert_ne!(served(&server), node.written);
    assert_contains(&log_of(server), "in the journal of its old directory");

    let server = start(&[&node.other, &node.home]);
    assert_contains(&log_of(server), "has lost the records");
    assert_contains(&kept_in(&node.other), node.written.lines().last().unwrap());
}

#[test]
fn a_directory_without_its_hidden_files_is_refused_until_they_follow() {
    let node = Killed::new("hidden-files");
    let left_behind = node.home.with_extension("old");
    fs::create_dir(&left_behind).unwrap();
    for name in names_in(&node.home).filter(|name| name.starts_with('.')) {
        move_entry(&name, &node.home, &left_behind);
    }

    let said = refusal(&[&node.first, &node.second]);
    assert_contains(&said, "lacks its hidden files");

    move_entry(JOURNAL, &left_behind, &node.home);
    assert_eq!(served(&node.start()), node.written);
}
