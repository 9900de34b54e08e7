//! Data that earlier releases stored must open whole. Each folder in `tests/data/stored` is named
//! after the commit that wrote it, and holds archives of nodes, with what clients read from them.

mod aged;
mod platform;
mod queue;
mod tiered;

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::{Run, Scratch, Server, entries, foreign};

/// The folders that have the given archive.
fn releases(archive: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/data/stored");
    let mut releases = entries(&folder);
    releases.retain(|release| release.join(format!("{archive}.tar.zst")).exists());

    assert!(
        !releases.is_empty(),
        "{} holds the data of releases",
        folder.display()
    );
    releases
}

fn unpack(archive: &Path, target: &Path) {
    let packed = fs::File::open(archive).expect("the archive can be opened");
    let unpacked = zstd::Decoder::new(packed).expect("the archive is compressed with zstd");
    tar::Archive::new(unpacked)
        .unpack(target)
        .expect("the archive can be unpacked");
}

/// Partition, offset, key, value and headers of each record, in order.
fn records(address: &str, topic: &str) -> Vec<String> {
    let mut kcat = foreign("kcat", "kcat");
    kcat.args([
        "-b",
        address,
        "-C",
        "-t",
        topic,
        "-o",
        "beginning",
        "-e",
        "-q",
        "-f",
        "%p %o %k %s %h\n",
    ]);

    sorted(&kcat.succeed())
}

/// The lines, ordered by partition and offset.
fn sorted(dump: &str) -> Vec<String> {
    let place = |line: &String| {
        let mut numbers = line
            .split(' ')
            .map(|number| number.parse::<i64>().expect("a line starts with numbers"));
        (numbers.next(), numbers.next())
    };
    let mut lines: Vec<String> = dump.lines().map(str::to_owned).collect();
    lines.sort_by_key(place);
    lines
}

fn check(release: &Path, archive: &str) {
    let scratch = Scratch::new(&format!("stored-{archive}"));
    unpack(&release.join(format!("{archive}.tar.zst")), scratch.path());
    let server = Server::with(&scratch.path().join("node"), &["node.id=1"]);
    let shown = |path: &Path| fs::read_to_string(path).expect("the dump can be read");

    let mut topics = 0;
    for path in entries(release.join("dump")) {
        let topic = path
            .file_stem()
            .and_then(|name| name.to_str())
            .expect("a dump is named after its topic");
        let place = format!("{archive} of {}", path.display());

        match path.extension().and_then(|kind| kind.to_str()) {
            Some("txt") => {
                topics += 1;
                assert_eq!(
                    records(&server.address, topic),
                    sorted(&shown(&path)),
                    "{place}"
                );
            }
            _ => {
                let settings = server.command(&["topic", "settings", topic]).succeed();
                assert_eq!(settings, shown(&path), "{place}");
            }
        }
    }

    assert!(topics > 0, "{} holds records", release.display());
    assert!(server.stop().success(), "a clean shutdown has exit code 0");
}

#[test]
fn data_of_earlier_releases_opens_whole_after_a_clean_stop() {
    for release in releases("node") {
        check(&release, "node");
    }
}

#[test]
fn data_of_earlier_releases_opens_whole_after_a_kill() {
    for release in releases("killed") {
        check(&release, "killed");
    }
}

/// The node was killed while the last of 400 records in each partition stood only in its journal.
#[test]
fn records_in_the_tails_of_an_earlier_release_come_back() {
    for release in releases("tails") {
        let scratch = Scratch::new("stored-tails");
        unpack(&release.join("tails.tar.zst"), scratch.path());
        let server = Server::with(&scratch.path().join("node"), &["node.id=1"]);

        let mut written = Vec::new();
        for partition in 0..2 {
            for offset in 0..400 {
                let value = format!("order-{partition}-{:04}", offset + 1);
                written.push(format!("{partition} {offset}  {value} "));
            }
        }
        assert_eq!(records(&server.address, "orders"), written);
    }
}
