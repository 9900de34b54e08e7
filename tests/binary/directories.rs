//! Tests of several log directories with the real binary and real files: each has its own
//! checkpoints, new partitions go to the one with the fewest, an unusable directory is skipped, and
//! directories that do not belong together are rejected without changes.

mod by_hand;
mod moves;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::support::{
    ANY_PORT, NO_CONSOLE, PATIENCE, Run, Scratch, Server, assert_contains, contents, entries,
    free_port, kcat, milena, names_in, stdout, wait_until,
};

const TOPIC: &str = "letters";
const PARTITIONS: usize = 6;

/// The setting for these log directories. The first one has the metadata log.
fn log_dirs(folders: &[&Path]) -> String {
    let paths: Vec<&str> = folders
        .iter()
        .map(|path| path.to_str().expect("scratch paths are UTF-8"))
        .collect();
    format!("log.dirs={}", paths.join(","))
}

fn start(folders: &[&Path]) -> Server {
    Server::with(folders[0], &[&log_dirs(folders)])
}

fn serve(folders: &[&Path]) -> Command {
    let listen = format!("--listen=127.0.0.1:{}", free_port());
    milena(&["serve", NO_CONSOLE, &listen, "--set", &log_dirs(folders)])
}

/// The error of a rejected start, which must not change anything in the folders.
fn refusal(folders: &[&Path]) -> String {
    let before: Vec<_> = folders.iter().map(|folder| contents(folder)).collect();
    let said = serve(folders).refusal();

    for (folder, before) in folders.iter().zip(before) {
        assert_eq!(
            contents(folder),
            before,
            "{} was changed: {said}",
            folder.display()
        );
    }

    said
}

fn property(folder: &Path, key: &str) -> String {
    let text = fs::read_to_string(folder.join("meta.properties")).expect("it is formatted");
    let found = text
        .lines()
        .find_map(|line| line.strip_prefix(&format!("{key}=")));
    found.expect("the key is there").to_owned()
}

/// The partitions of the topic in `folder`.
fn partitions(folder: &Path) -> BTreeSet<usize> {
    let number = |name: String| name.strip_prefix(&format!("{TOPIC}-"))?.parse().ok();
    names_in(folder).filter_map(number).collect()
}

fn topic(server: &Server, arguments: &[&str]) -> String {
    server.command(&[&["topic"], arguments].concat()).succeed()
}

/// Writes a record to `partition`.
fn produce(server: &Server, partition: usize, text: &str) {
    assert!(
        is_taken(server, partition, text, PATIENCE),
        "partition {partition} accepts {text:?}"
    );
}

/// Whether `partition` is offline. Its errors are retriable, so the client waits until its timeout.
fn is_refused(server: &Server, partition: usize, text: &str) -> bool {
    !is_taken(server, partition, text, Duration::from_secs(3))
}

/// Creates the topic, with the record "before" in each partition.
fn fill(server: &Server) {
    topic(server, &["create", TOPIC, "--partitions", "6"]);
    for partition in 0..PARTITIONS {
        produce(server, partition, "before");
    }
}

fn assert_offline(server: &Server, partitions: &BTreeSet<usize>) {
    for partition in partitions {
        assert!(is_refused(server, *partition, "lost"), "{partition}");
    }
}

fn assert_only_these_went_on(server: &Server, partitions: &BTreeSet<usize>) {
    for partition in 0..PARTITIONS {
        let expected = if partitions.contains(&partition) {
            "before\nmeanwhile\n"
        } else {
            "before\n"
        };
        assert_eq!(consume(server, partition), expected, "{partition}");
    }
}

fn is_taken(server: &Server, partition: usize, text: &str, patience: Duration) -> bool {
    let timeout = format!("-Xmessage.timeout.ms={}", patience.as_millis());
    let mut producer = kcat(&server.address, &["-P", "-Xacks=all", &timeout]);
    producer.args(["-t", TOPIC, "-p", &partition.to_string()]);
    producer.outcome(text).is_ok()
}

fn consume(server: &Server, partition: usize) -> String {
    let read = ["-C", "-q", "-e", "-t", TOPIC, "-p", &partition.to_string()];
    stdout(&kcat(&server.address, &read).feed(""))
}

#[test]
fn new_partitions_go_to_the_directory_with_the_fewest_and_checkpoints_are_separate() {
    let one = Scratch::new("dirs-one");
    let two = Scratch::new("dirs-two");
    let folders = [one.path(), two.path()];
    let server = start(&folders);
    topic(&server, &["create", TOPIC, "--partitions", "6"]);
    for partition in 0..PARTITIONS {
        produce(&server, partition, &format!("to {partition}"));
    }

    assert!(server.stop().success());
    let held = folders.map(partitions);
    assert_eq!(held.each_ref().map(BTreeSet::len), [3, 3]);
    assert!(held[0].is_disjoint(&held[1]));
    assert_eq!(
        property(one.path(), "cluster.id"),
        property(two.path(), "cluster.id")
    );
    assert_eq!(
        property(one.path(), "node.id"),
        property(two.path(), "node.id")
    );
    assert_ne!(
        property(one.path(), "directory.id"),
        property(two.path(), "directory.id")
    );
    assert!(one.path().join("__cluster_metadata-0").exists());
    assert!(!two.path().join("__cluster_metadata-0").exists());

    for (folder, held) in folders.iter().zip(&held) {
        assert!(
            folder.join(".kafka_cleanshutdown").exists(),
            "each directory has the clean shutdown marker"
        );

        let written =
            fs::read_to_string(folder.join("replication-offset-checkpoint")).expect("it is there");
        let expected: String = held
            .iter()
            .map(|partition| format!("{TOPIC} {partition} 1\n"))
            .collect();
        assert_eq!(written, format!("0\n3\n{expected}"));
    }

    // change the order, but keep the directory of the metadata log
    let metadata = format!("metadata.log.dir={}", one.path().display());
    let swapped = log_dirs(&[two.path(), one.path()]);
    let server = Server::with(one.path(), &[&swapped, &metadata]);
    for partition in 0..PARTITIONS {
        assert_eq!(consume(&server, partition), format!("to {partition}\n"));
    }

    assert!(
        !two.path().join(".kafka_cleanshutdown").exists(),
        "the marker is removed at the start"
    );
    server.kill();
    assert!(
        folders
            .iter()
            .all(|folder| !folder.join(".kafka_cleanshutdown").exists())
    );
}

#[test]
fn a_separate_metadata_directory_has_no_partitions() {
    let metadata = Scratch::new("dirs-metadata");
    let data = Scratch::new("dirs-data");
    let set = format!("metadata.log.dir={}", metadata.path().display());
    let server = Server::with(data.path(), &[&set]);
    topic(&server, &["create", TOPIC, "--partitions", "2"]);
    produce(&server, 1, "hello");
    assert!(server.stop().success());
    assert_eq!(partitions(data.path()).len(), 2);
    assert!(partitions(metadata.path()).is_empty());
    assert!(metadata.path().join("__cluster_metadata-0").exists());
    assert!(!data.path().join("__cluster_metadata-0").exists());
}

#[test]
fn a_partition_behind_a_link_keeps_its_checkpoints_and_can_be_deleted() {
    let data = Scratch::new("dirs-link");
    let elsewhere = Scratch::new("dirs-behind");
    let server = Server::with(data.path(), &[]);
    topic(&server, &["create", TOPIC, "--partitions", "1"]);
    produce(&server, 0, "here");
    assert!(server.stop().success());

    let link = data.path().join(format!("{TOPIC}-0"));
    let behind = elsewhere.path().join("moved");
    fs::rename(&link, &behind).expect("both are ours");
    std::os::unix::fs::symlink(&behind, &link).expect("it can be made");

    let server = Server::with(data.path(), &["log.segment.delete.delay.ms=0"]);
    assert_eq!(consume(&server, 0), "here\n");

    let points = fs::read_to_string(data.path().join("recovery-point-offset-checkpoint"))
        .expect("it is there");
    assert!(
        points.contains(&format!("{TOPIC} 0 1")),
        "the recovery point is kept: {points}"
    );
    topic(&server, &["delete", TOPIC]);
    wait_until("the link is removed", || {
        !names_in(data.path()).any(|name| name.starts_with(TOPIC))
    });
    assert_eq!(
        fs::read_dir(&behind).expect("it still exists").count(),
        0,
        "the files behind it were removed"
    );
    assert!(server.stop().success());
}

#[test]
fn restored_files_of_a_deleted_topic_are_kept_and_linked_segments_are_served() {
    let data = Scratch::new("dirs-back");
    let elsewhere = Scratch::new("dirs-backup");
    let folder = data.path().join(format!("{TOPIC}-0"));
    let first = folder.join("00000000000000000000.log");
    let backup = elsewhere.path().join("00000000000000000000.log");
    let server = Server::with(data.path(), &[]);
    topic(&server, &["create", TOPIC, "--partitions", "1"]);
    produce(&server, 0, "here");
    assert!(server.stop().success());
    fs::copy(&first, &backup).expect("it can be copied");
    fs::remove_file(&first).expect("it is ours");
    std::os::unix::fs::symlink(&backup, &first).expect("it can be made");
    let whole = contents(&folder);
    let server = Server::with(data.path(), &["log.segment.delete.delay.ms=0"]);
    assert_eq!(consume(&server, 0), "here\n");
    topic(&server, &["delete", TOPIC]);
    assert!(server.stop().success());

    fs::create_dir(&folder).expect("its name is free");
    for (path, bytes) in whole {
        fs::write(path, bytes).expect("it can be written");
    }
    let server = Server::with(data.path(), &["log.segment.delete.delay.ms=0"]);
    assert!(!topic(&server, &["list"]).contains(TOPIC));
    server.terminate();
    let (_, said) = server.ended();
    assert_contains(&said, "delete it if you do not need it");
    let mut kept = entries(data.path());
    kept.retain(|path| path.to_string_lossy().ends_with("-stray"));
    assert_eq!(
        fs::read(kept[0].join("00000000000000000000.log")).ok(),
        fs::read(&backup).ok(),
        "{kept:?}"
    );
}

#[test]
fn an_unusable_directory_is_skipped_and_used_again_when_it_is_back() {
    let one = Scratch::new("dirs-works");
    let two = Scratch::new("dirs-broken");
    let folders = [one.path(), two.path()];
    let server = start(&folders);
    fill(&server);
    assert!(server.stop().success());
    let works = partitions(one.path());
    let broken = partitions(two.path());
    let away = one.path().with_extension("away");
    fs::rename(two.path(), &away).expect("a folder can be renamed");
    fs::write(two.path(), "no directory").expect("a file can be written");

    let server = start(&folders);
    for partition in &works {
        produce(&server, *partition, "meanwhile");
    }
    assert_offline(&server, &broken);
    assert_eq!(
        partitions(one.path()),
        works,
        "its partitions were not created in another directory"
    );
    assert!(server.stop().success());

    fs::remove_file(two.path()).expect("the file can be removed");
    fs::rename(&away, two.path()).expect("the folder can be put back");
    let server = start(&folders);
    assert_only_these_went_on(&server, &works);
    assert!(server.stop().success());
}

#[test]
fn a_second_copy_of_a_partition_is_set_aside_only_if_it_has_nothing_new() {
    let one = Scratch::new("dirs-right");
    let two = Scratch::new("dirs-copied");
    let folders = [one.path(), two.path()];
    let server = start(&folders);
    topic(&server, &["create", TOPIC, "--partitions", "2"]);

    let held = *partitions(one.path())
        .first()
        .expect("there is at least one");
    produce(&server, held, "first");
    assert!(server.stop().success());

    let name = format!("{TOPIC}-{held}");
    let copy = two.path().join(&name);
    fs::create_dir(&copy).expect("a folder can be made");

    for (file, content) in contents(&one.path().join(&name)) {
        let path = copy.join(file.file_name().expect("it is a file"));
        fs::write(path, content).expect("a file can be copied");
    }

    let server = start(&folders);
    produce(&server, held, "second");
    assert_eq!(consume(&server, held), "first\nsecond\n");
    assert!(server.stop().success());

    // Now the older copy takes the place that the metadata names.
    let mut paths = entries(two.path()).into_iter();
    let older = paths.find(|path| path.to_string_lossy().ends_with("-stray"));
    let named = one.path().join(&name);
    fs::rename(&named, &copy).expect("a folder can be moved");
    fs::rename(older.expect("the copy is kept"), &named).expect("a folder can be moved");

    let server = start(&folders);
    assert!(is_refused(&server, held, "where?"));
    server.terminate();
    let (_, said) = server.ended();
    let first = one.path().display();
    let second = two.path().display();
    let both = format!("it is in `{first}` and in `{second}`: move the wrong one away");
    assert_contains(&said, &both);
    fs::remove_dir_all(&named).expect("a folder can be removed");

    let server = start(&folders);
    assert_eq!(consume(&server, held), "first\nsecond\n");
    assert!(server.stop().success());
}

#[test]
fn an_unmounted_disk_is_skipped_and_a_new_one_must_be_formatted() {
    let one = Scratch::new("dirs-mounted");
    let two = Scratch::new("dirs-unmounted");
    let folders = [one.path(), two.path()];
    let server = start(&folders);
    fill(&server);
    assert!(server.stop().success());
    let mounted = partitions(one.path());
    let unmounted = partitions(two.path());
    assert_eq!((mounted.len(), unmounted.len()), (3, 3));
    let away = one.path().with_extension("away");
    fs::rename(two.path(), &away).expect("a folder can be renamed");
    fs::create_dir(two.path()).expect("a folder can be made");

    let server = start(&folders);
    for partition in &mounted {
        produce(&server, *partition, "meanwhile");
    }
    assert_offline(&server, &unmounted);
    assert_eq!(
        partitions(one.path()),
        mounted,
        "its partitions were not created in another directory"
    );
    assert!(!two.path().join("meta.properties").exists(), "nor there");
    server.terminate();
    let (status, said) = server.ended();
    let cluster = property(one.path(), "cluster.id");
    let advice = format!("--ignore-formatted --cluster-id={cluster}`");
    assert!(
        status.success() && said.contains("mount it") && said.contains(&advice),
        "{said}"
    );

    // mount the disk again
    fs::remove_dir_all(two.path()).expect("the folder can be removed");
    fs::rename(&away, two.path()).expect("the folder can be put back");
    let server = start(&folders);
    assert_only_these_went_on(&server, &mounted);
    assert!(server.stop().success());

    // replace the disk by a new one
    fs::remove_dir_all(two.path()).expect("the folder can be removed");
    let cluster = format!("--cluster-id={cluster}");
    let asked = [
        "format",
        "--ignore-formatted",
        &cluster,
        "--set",
        &log_dirs(&folders),
    ];
    let formatted = milena(&asked).feed("");
    let told = stdout(&formatted);
    assert!(
        formatted.status.success() && told.contains(&two.path().display().to_string()),
        "{formatted:?}"
    );
    let server = start(&folders);
    for partition in 0..PARTITIONS {
        produce(&server, partition, "after");
        let expected = if mounted.contains(&partition) {
            "before\nmeanwhile\nafter\n"
        } else {
            "after\n"
        };
        assert_eq!(
            consume(&server, partition),
            expected,
            "partition {partition}"
        );
    }
    assert!(server.stop().success());
}

/// Replaces a partition's folder by a file, so that its next segment cannot be created. Returns the
/// path and that of the moved folder.
fn break_partition(folder: &Path, partition: usize) -> (PathBuf, PathBuf) {
    let path = folder.join(format!("{TOPIC}-{partition}"));
    let away = folder.with_extension("away");
    fs::rename(&path, &away).expect("a folder can be renamed");
    fs::write(&path, "no directory").expect("a file can be written");
    (path, away)
}

fn mend_partition((path, away): &(PathBuf, PathBuf)) {
    fs::remove_file(path).expect("the file can be removed");
    fs::rename(away, path).expect("the folder can be put back");
}

/// Text that is so large that a segment cannot have two of them.
fn big() -> String {
    "x".repeat(700_000)
}

/// Starts a node with small segments and a topic in both folders, with one record per partition.
fn start_with_small_segments(folders: &[&Path]) -> Server {
    let more = [
        "--set",
        &log_dirs(folders),
        "--set",
        "log.segment.bytes=1048576",
    ];
    let server = Server::start(folders[0], ANY_PORT, &more);
    fill(&server);

    server
}

#[test]
fn a_directory_that_fails_at_run_time_goes_offline_alone() {
    let one = Scratch::new("dirs-goes-on");
    let two = Scratch::new("dirs-fails");
    let folders = [one.path(), two.path()];
    let server = start_with_small_segments(&folders);
    let works = partitions(one.path());
    let fails = partitions(two.path());
    assert_eq!((works.len(), fails.len()), (3, 3));
    let victim = *fails.first().expect("the directory has partitions");
    let broken = break_partition(two.path(), victim);

    produce(&server, victim, &big());
    assert!(
        is_refused(&server, victim, &big()),
        "the next segment cannot be created"
    );
    assert_offline(&server, &fails);
    for partition in &works {
        produce(&server, *partition, "meanwhile");
        assert_eq!(consume(&server, *partition), "before\nmeanwhile\n");
    }
    assert!(
        server.stop().success(),
        "a node with one usable directory stops cleanly"
    );
    let clean = folders.map(|folder| folder.join(".kafka_cleanshutdown").exists());
    assert_eq!(
        clean,
        [true, false],
        "only the usable directory has the marker"
    );

    mend_partition(&broken);
    let server = start(&folders);
    for partition in 0..PARTITIONS {
        let read = consume(&server, partition);
        match (works.contains(&partition), partition == victim) {
            (true, _) => assert_eq!(read, "before\nmeanwhile\n", "partition {partition}"),
            (_, true) => {
                assert_eq!(
                    read,
                    format!("before\n{}\n", big()),
                    "exactly the acknowledged records"
                )
            }
            _ => assert_eq!(read, "before\n", "partition {partition}"),
        }

        produce(&server, partition, "after");
    }
    assert!(server.stop().success());
}

#[test]
fn the_node_stops_with_a_reason_when_the_metadata_directory_fails() {
    let one = Scratch::new("dirs-ends");
    let two = Scratch::new("dirs-left");
    let folders = [one.path(), two.path()];
    let server = start_with_small_segments(&folders);
    let victim = *partitions(one.path()).first().expect("it has partitions");
    let broken = break_partition(one.path(), victim);
    produce(&server, victim, &big());
    assert!(
        is_refused(&server, victim, &big()),
        "the next segment cannot be created"
    );
    let (status, said) = server.ended();
    assert!(!status.success());
    let last = said.lines().last().expect("there is an error");
    let path = one.path().display();
    let begins = format!(
        "milena: the node failed: the log directory {path}, which holds the metadata log too, \
         failed: "
    );
    assert!(
        last.starts_with(&begins) && last.contains(&format!("{TOPIC}-{victim}")),
        "{said}"
    );

    mend_partition(&broken);
    let server = start(&folders);
    for partition in 0..PARTITIONS {
        assert!(
            consume(&server, partition).starts_with("before\n"),
            "partition {partition}"
        );
        produce(&server, partition, "after");
    }
    assert!(server.stop().success());
}

/// Unexpected entries are reported, so that an operator who restored a wrong backup notices it.
/// There is one line per file, whatever the number of partitions.
#[test]
fn unexpected_entries_are_reported_once_per_file() {
    const POINTS: &str = "recovery-point-offset-checkpoint";
    const WATERMARKS: &str = "replication-offset-checkpoint";
    let scratch = Scratch::new("dirs-strays");
    let folder = scratch.path();
    let said = || {
        let server = start(&[folder]);
        topic(&server, &["list"]);
        server.terminate();
        let (status, said) = server.ended();
        assert!(status.success(), "{said}");
        said
    };
    let server = start(&[folder]);
    topic(&server, &["create", TOPIC, "--partitions", "2"]);
    produce(&server, 1, "before");
    assert!(server.stop().success());
    let nothing = said();
    assert!(!nothing.contains("WARN"), "{nothing}");

    fs::write(folder.join("letters.txt"), "mine").expect("a file can be written");
    // a name like that of a partition's log
    let album = folder.join("photos-2024");
    fs::create_dir(&album).expect("a directory can be made");
    fs::write(album.join("prague.jpg"), "mine too").expect("a file can be written");
    fs::write(
        folder.join("00000000000000000000.log"),
        "not where it belongs",
    )
    .expect("a file can be written");
    for file in [POINTS, WATERMARKS] {
        let text = fs::read_to_string(folder.join(file)).expect("a clean stop wrote it");
        let ghosts: String = (0..7)
            .map(|partition| format!("ghost {partition} 9\n"))
            .collect();
        let (head, entries) = text.split_once('\n').expect("it has a version");
        let (count, entries) = entries.split_once('\n').expect("it has a count");
        let count = count.parse::<usize>().expect("it counts") + 7;
        fs::write(
            folder.join(file),
            format!("{head}\n{count}\n{entries}{ghosts}"),
        )
        .expect("it can be written");
    }
    let lines = |said: &str, what: &str| said.lines().filter(|line| line.contains(what)).count();
    let first = said();
    assert_eq!(lines(&first, "WARN"), 4, "{first}");
    assert_eq!(
        lines(
            &first,
            "`photos-2024` is not the directory of a log, and is ignored"
        ),
        1,
        "{first}"
    );
    assert_eq!(
        lines(&first, "`letters.txt`") + lines(&first, "`00000000000000000000.log`"),
        2,
        "in one line: {first}"
    );
    for file in [POINTS, WATERMARKS] {
        assert_eq!(
            lines(
                &first,
                &format!(
                    "`{file}` names logs that do not exist, and they were removed from it: \
                     `ghost-0`"
                )
            ),
            1,
            "{first}"
        );

        let text = fs::read_to_string(folder.join(file)).expect("a clean stop wrote it");
        assert!(
            !text.contains("ghost") && text.contains(&format!("{TOPIC} 1 1")),
            "{text}"
        );
    }
    assert_eq!(
        fs::read_to_string(folder.join("letters.txt")).expect("it is there"),
        "mine"
    );
    let second = said();
    assert_eq!(
        lines(&second, "WARN"),
        2,
        "removed entries are reported only once: {second}"
    );
    assert_eq!(
        fs::read_to_string(album.join("prague.jpg")).expect("it is there"),
        "mine too"
    );
}

#[test]
fn a_metadata_log_without_meta_properties_is_rejected_without_changes() {
    let scratch = Scratch::new("dirs-bare");
    let folder = scratch.path();
    let server = start(&[folder]);
    topic(&server, &["create", TOPIC, "--partitions", "1"]);
    assert!(server.stop().success());

    // remove the partition too, or the directory would be rejected as foreign
    fs::remove_dir_all(folder.join(format!("{TOPIC}-0"))).expect("a folder can be removed");
    for path in entries(folder) {
        if path.is_file() {
            fs::remove_file(path).expect("a file can be removed");
        }
    }

    let said = refusal(&[folder]);
    assert_contains(
        &said,
        "no `meta.properties`, but its metadata log holds records",
    );
}

#[test]
fn directories_that_do_not_belong_together_are_rejected_without_changes() {
    let scratch = ["dirs-a", "dirs-b", "dirs-c", "dirs-d", "dirs-copy"].map(Scratch::new);
    let [a, b, c, d, copy] = scratch.each_ref().map(Scratch::path);
    assert!(start(&[a, b]).stop().success());
    assert!(Server::with(c, &[]).stop().success());
    let said = refusal(&[a, c]);
    assert_contains(&said, "belongs to cluster");
    assert_contains(&said, &property(c, "cluster.id"));

    let text = fs::read_to_string(b.join("meta.properties")).expect("it is formatted");
    let other = text.replace("node.id=1", "node.id=8");
    assert_ne!(text, other, "the node's default id is 1");
    fs::write(d.join("meta.properties"), &other).expect("a file can be written");
    let said = refusal(&[a, d]);
    assert_contains(&said, "belongs to node 8, but this is node 1");

    let said = refusal(&[b, a]);
    assert_contains(&said, &format!("set metadata.log.dir={}", a.display()));

    fs::write(copy.join("meta.properties"), &text).expect("a file can be written");
    let said = refusal(&[a, b, copy]);
    assert_contains(&said, "same directory.id");
    assert_contains(&said, &property(b, "directory.id"));

    fs::write(d.join("meta.properties"), "version=1\nnode.id=one\n")
        .expect("a file can be written");
    let said = refusal(&[a, d]);
    assert_contains(&said, "node.id");

    fs::remove_file(d.join("meta.properties")).expect("a file can be removed");
    let said = refusal(&[d, b]);
    assert_contains(&said, "metadata log");
    assert_contains(&said, "metadata.log.dir");

    let server = Server::with(c, &[]);
    let said = refusal(&[a, c]);
    assert_contains(&said, "in use by another process");
    fs::remove_file(c.join(".lock")).expect("the lock file can be removed");
    assert_contains(&serve(&[c]).refusal(), "in use by another process");
    assert!(server.stop().success());
}
