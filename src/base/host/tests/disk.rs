//! Tests of log directories on the real file system, beyond the contract that the simulated one
//! keeps too.

use std::sync::Arc;

#[cfg(target_os = "linux")]
use bytes::Bytes;
use milena_host::Host;
use milena_runtime::io::ErrorKind;
use milena_runtime::{Disk, Entry, EntryKind, Open};

#[cfg(target_os = "linux")]
use crate::common::pattern;
use crate::common::{TempDir, host};

fn mount(host: &Host, path: &str) -> milena_runtime::io::Result<Arc<dyn Disk>> {
    let storage = host.runtime().storage;
    host.block_on(async { storage.mount(path).await })
}

fn on_disk<T>(test: impl AsyncFnOnce(&TempDir, Arc<dyn Disk>) -> T) -> T {
    let dir = TempDir::new();
    let host = host();
    let disk = mount(&host, &dir.at("data")).unwrap();
    host.block_on(test(&dir, disk))
}

#[test]
fn mount_creates_the_directory_with_its_parents() {
    let dir = TempDir::new();
    let host = host();
    let path = dir.at("a/b/c");
    let runtime = host.runtime();
    assert!(
        host.block_on(runtime.storage.peek(&path))
            .unwrap()
            .is_none()
    );

    let disk = mount(&host, &path).unwrap();
    assert_eq!(disk.path(), path);
    assert!(
        host.block_on(runtime.storage.peek(&path))
            .unwrap()
            .is_some()
    );
    assert!(
        host.block_on(disk.list("")).unwrap().is_empty(),
        "the lock file is not listed"
    );
    let space = host.block_on(disk.space()).unwrap();
    assert!(space.free > 0 && space.total >= space.free, "{space:?}");
}

#[test]
fn a_second_mount_is_refused_until_the_first_disk_is_dropped() {
    let dir = TempDir::new();
    let host = host();
    let path = dir.at("data");
    let first = mount(&host, &path).unwrap();
    let clone = first.clone();

    for other_name in [
        path.clone(),
        dir.at("../").to_owned() + dir.path().file_name().unwrap().to_str().unwrap() + "/data",
    ] {
        let error = mount(&host, &other_name)
            .err()
            .expect("the directory is locked");
        assert_eq!(error.kind(), ErrorKind::ResourceBusy);
        assert!(error.to_string().contains("in use"), "{error}");
    }

    drop(first);
    assert_eq!(
        mount(&host, &path)
            .err()
            .expect("a clone keeps the lock")
            .kind(),
        ErrorKind::ResourceBusy
    );

    drop(clone);
    mount(&host, &path).unwrap();
}

#[test]
fn an_unusable_log_directory_is_rejected_with_its_path() {
    let dir = TempDir::new();
    let host = host();
    std::fs::write(dir.path().join("file"), "x").unwrap();
    let error = mount(&host, &dir.at("file")).err().unwrap();
    assert_eq!(error.kind(), ErrorKind::NotADirectory);
    assert!(error.to_string().contains("/file is a file"), "{error}");

    let error = mount(&host, &dir.at("file/below")).err().unwrap();
    assert_eq!(error.kind(), ErrorKind::NotADirectory);
    assert!(error.to_string().contains("/file/below"), "{error}");
    assert_eq!(
        mount(&host, "").err().unwrap().kind(),
        ErrorKind::InvalidInput
    );

    // not even root can write there
    let error = mount(&host, "/proc/milena").err().unwrap();
    assert!(error.to_string().contains("/proc/milena"), "{error}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_pipe_instead_of_a_file_is_rejected_without_waiting() {
    on_disk(async |dir, disk| {
        let kind = rustix::fs::FileType::Fifo;
        let mode = rustix::fs::Mode::RUSR | rustix::fs::Mode::WUSR;
        rustix::fs::mknodat(rustix::fs::CWD, dir.at("data/pipe"), kind, mode, 0).unwrap();

        for how in [Open::Read, Open::Write] {
            let error = disk.open("pipe", how).await.err().unwrap();
            assert_eq!(error.kind(), ErrorKind::InvalidData);
            assert!(
                error.to_string().contains("/data/pipe: it is a pipe"),
                "{error}"
            );
        }
    });
}

#[test]
fn a_listing_is_sorted_and_has_the_kind_of_each_entry() {
    on_disk(async |dir, disk| {
        disk.create_dir("t-0").await.unwrap();
        for name in ["b", "a", "10", "9", "Z"] {
            disk.open(name, Open::New).await.unwrap();
        }

        std::os::unix::fs::symlink("nowhere", dir.path().join("data/link")).unwrap();
        std::os::unix::fs::symlink("a", dir.path().join("data/link-to-a")).unwrap();
        let listed = disk.list("").await.unwrap();
        let entry = |name: &str, kind| Entry {
            name: name.to_owned(),
            kind,
        };

        let file = |name| entry(name, EntryKind::File);
        assert_eq!(
            listed,
            [
                file("10"),
                file("9"),
                file("Z"),
                file("a"),
                file("b"),
                entry("link", EntryKind::Other),
                file("link-to-a"),
                entry("t-0", EntryKind::Directory)
            ]
        );

        assert!(disk.list("t-0").await.unwrap().is_empty());
        assert_eq!(
            disk.list("none").await.unwrap_err().kind(),
            ErrorKind::NotFound
        );
    });
}

#[test]
#[cfg(target_os = "linux")]
fn data_dropped_from_the_page_cache_can_be_read() {
    on_disk(async |_, disk| {
        let body = pattern(3 << 20);
        let file = disk.open("f", Open::New).await.unwrap();
        file.write_at(0, &[Bytes::from(body.clone())])
            .await
            .unwrap();
        disk.sync(&file).await.unwrap();
        rustix::fs::fadvise(file.fd().unwrap(), 0, None, rustix::fs::Advice::DontNeed).unwrap();

        let mut read = vec![0; body.len()];
        file.read_exact_at(0, &mut read).await.unwrap();
        assert!(read == body);
    });
}

#[test]
#[cfg(target_os = "linux")]
fn a_group_sync_has_a_result_for_each_file() {
    on_disk(async |dir, disk| {
        assert!(disk.sync_many(&[]).await.is_empty());
        let mut files = Vec::new();
        for index in 0..20 {
            let file = disk.open(&format!("f{index}"), Open::New).await.unwrap();
            file.write_at(0, &[Bytes::from(pattern(index * 1000))])
                .await
                .unwrap();
            files.push(file);
        }

        assert!(disk.sync_many(&files).await.iter().all(Result::is_ok));

        // one file is a device that cannot be synced
        std::os::unix::fs::symlink("/dev/full", dir.path().join("data/full")).unwrap();
        files[13] = disk.open("full", Open::Write).await.unwrap();
        let results = disk.sync_many(&files).await;
        assert_eq!(results.len(), files.len());
        for (index, result) in results.iter().enumerate() {
            assert_eq!(result.is_ok(), index != 13, "file {index}: {result:?}");
        }

        let error = disk.sync(&files[13]).await.unwrap_err();
        assert!(
            error.to_string().contains("cannot sync") && error.to_string().contains("/full"),
            "{error}"
        );
    });
}

#[test]
#[cfg(target_os = "linux")]
fn a_task_with_its_own_thread_learns_which_file_of_a_small_group_has_failed() {
    let dir = TempDir::new();
    let host = host();
    let disk = mount(&host, &dir.at("data")).unwrap();
    std::os::unix::fs::symlink("/dev/full", dir.path().join("data/full")).unwrap();

    let (sender, receiver) = milena_runtime::sync::oneshot::channel();
    let task = async move {
        let mut files = Vec::new();
        for name in ["first", "full", "last"] {
            files.push(disk.open(name, Open::Write).await.unwrap());
        }
        sender.send(disk.sync_many(&files).await).unwrap();
    };
    host.runtime()
        .tasks
        .spawn_for_syncs("syncs", Box::pin(task));

    let results = host.block_on(receiver).unwrap();
    let are_synced: Vec<bool> = results.iter().map(Result::is_ok).collect();
    assert_eq!(are_synced, [true, false, true]);
}

#[test]
#[cfg(target_os = "linux")]
fn a_full_disk_returns_storage_full() {
    on_disk(async |dir, disk| {
        std::os::unix::fs::symlink("/dev/full", dir.path().join("data/full")).unwrap();
        let file = disk.open("full", Open::Write).await.unwrap();
        let error = file
            .write_at(0, &[Bytes::from_static(b"x")])
            .await
            .unwrap_err();
        assert_eq!(error.kind(), ErrorKind::StorageFull);
        assert!(error.to_string().contains("/full"), "{error}");
    });
}

/// A directory that looks as if its file system ignored case, if it does not do so anyway.
fn directory_that_ignores_case() -> TempDir {
    let dir = TempDir::new();
    for name in [".lock", ".LOCK"] {
        std::fs::write(dir.at(name), "").unwrap();
    }
    dir
}

#[test]
fn where_case_is_ignored_a_name_has_one_spelling_at_a_time() {
    let dir = directory_that_ignores_case();
    std::fs::create_dir(dir.at("old-0")).unwrap();
    let host = host();
    let disk = mount(&host, &dir.at("")).unwrap();

    host.block_on(async {
        disk.create_dir("new-0").await.unwrap();
        disk.create_dir("copy").await.unwrap();

        for (first, second) in [("old-0", "Old-0"), ("new-0", "NEW-0")] {
            let refusal = |result: std::io::Result<()>| {
                let error = result.unwrap_err();
                assert!(error.to_string().contains(first), "{error}");
                error.kind()
            };
            assert_eq!(
                refusal(disk.create_dir(second).await),
                ErrorKind::AlreadyExists
            );
            assert_eq!(
                refusal(disk.rename("copy", second).await),
                ErrorKind::AlreadyExists
            );

            let segment = format!("{second}/0.log");
            for result in [
                disk.list(second).await.map(drop),
                disk.open(&segment, Open::Write).await.map(drop),
                disk.rename(second, "deleted").await,
                disk.remove_dir(second).await,
            ] {
                assert_eq!(refusal(result), ErrorKind::NotFound);
            }
        }

        disk.rename("old-0", "deleted").await.unwrap();
        disk.rename("copy", "Old-0").await.unwrap();
        assert!(disk.create_dir("old-0").await.is_err());

        // as an operator would
        std::fs::remove_dir(dir.at("new-0")).unwrap();
        disk.create_dir("NEW-0").await.unwrap();
        assert!(disk.create_dir("new-0").await.is_err());
    });
}

#[test]
#[cfg(target_os = "linux")]
fn where_case_matters_no_spelling_is_hidden() {
    on_disk(async |_, disk| {
        disk.create_dir("a-0").await.unwrap();
        disk.create_dir("A-0").await.unwrap();
    });

    let dir = directory_that_ignores_case();
    std::fs::create_dir(dir.at("a-0")).unwrap();
    std::fs::create_dir(dir.at("A-0")).unwrap();
    let host = host();
    let disk = mount(&host, &dir.at("")).unwrap();
    host.block_on(disk.list("a-0")).unwrap();
    host.block_on(disk.list("A-0")).unwrap();
}

#[test]
fn an_error_names_its_file() {
    on_disk(async |_, disk| {
        let error = disk.open("f", Open::Read).await.unwrap_err();
        assert!(error.to_string().contains("/data/f"), "{error}");
    });
}
