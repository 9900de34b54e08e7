//! An operator moves folders after a kill, while the last acknowledged records are in the journal only.

use std::fs;
use std::path::{Path, PathBuf};

use milena_log::journal::JOURNAL;
use milena_log::names::HIGH_WATERMARKS;

use super::{TOPIC, refusal, start, topic};
use crate::support::cluster::wait_for;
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

        // Only the checkpoint tells a log that is away from one that was deleted.
        wait_for("the checkpoint names the log", || {
            let checkpoint = fs::read_to_string(home.join(HIGH_WATERMARKS)).ok()?;
            checkpoint.contains(TOPIC).then_some(())
        });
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

    let server = node.start();
    server.terminate();
    let (_, log) = server.ended();
    assert_contains(&log, "its folder was in no log directory");

    let shelter = names_in(&node.home).find(|name| name.ends_with("-stray") && *name != older_copy);
    let files = entries(node.home.join(shelter.unwrap()));
    let kept = String::from_utf8_lossy(&fs::read(&files[0]).unwrap()).into_owned();
    assert_contains(&kept, node.written.lines().last().unwrap());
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
