//! Files and directories.

use std::sync::Arc;

use bytes::Bytes;
use milena_runtime::io::ErrorKind;
use milena_runtime::{Disk, Open};

use super::on_both;
use crate::common::pattern;

fn on_both_disks<F: Future<Output = ()> + Send + 'static>(test: fn(Arc<dyn Disk>) -> F) {
    on_both(move |seam| async move {
        test(seam.runtime.storage.mount(&seam.directory).await.unwrap()).await;
    });
}

#[test]
fn a_mount_creates_and_locks_its_directory() {
    on_both(|seam| async move {
        let storage = &seam.runtime.storage;
        assert_eq!(storage.peek(&seam.directory).await.unwrap(), None);

        let disk = storage.mount(&seam.directory).await.unwrap();
        let second = storage.mount(&seam.directory).await;
        assert_eq!(second.err().unwrap().kind(), ErrorKind::ResourceBusy);

        disk.create_dir("b").await.unwrap();
        disk.create_dir("a").await.unwrap();
        let error = disk.create_dir("a").await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::AlreadyExists);
        drop(disk);

        let disk = storage.mount(&seam.directory).await.unwrap();
        let entries = disk.list("").await.unwrap();
        assert!(entries.iter().map(|entry| &entry.name).eq(["a", "b"]));
    });
}

#[test]
fn reopening_keeps_the_mode_and_creates_nothing() {
    on_both_disks(|disk| async move {
        let error = disk.reopen("f", Open::Write).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::NotFound);

        disk.open("f", Open::New).await.unwrap();
        for (how, is_writable) in [(Open::Read, false), (Open::Write, true), (Open::New, true)] {
            let file = disk.reopen("f", how).await.unwrap();
            assert_eq!(file.set_len(1).await.is_ok(), is_writable, "{how:?}");
        }
    });
}

#[test]
fn open_respects_its_mode() {
    on_both_disks(|disk| async move {
        assert_eq!(
            disk.open("f", Open::Read).await.err().unwrap().kind(),
            ErrorKind::NotFound
        );
        disk.open("f", Open::New)
            .await
            .unwrap()
            .write_at(0, &[Bytes::from_static(b"kept")])
            .await
            .unwrap();

        let error = disk.open("f", Open::New).await.err().unwrap();
        assert_eq!(error.kind(), ErrorKind::AlreadyExists);
        let file = disk.open("f", Open::Write).await.unwrap();
        assert_eq!(file.len().await.unwrap(), 4, "opening does not truncate");

        let read_only = disk.open("f", Open::Read).await.unwrap();
        assert!(
            read_only
                .write_at(0, &[Bytes::from_static(b"no")])
                .await
                .is_err()
        );
        assert_eq!(
            disk.open("", Open::Read).await.err().unwrap().kind(),
            ErrorKind::IsADirectory
        );
        assert_eq!(
            disk.open("no/f", Open::Write).await.err().unwrap().kind(),
            ErrorKind::NotFound
        );
    });
}

#[test]
fn a_path_outside_the_directory_is_rejected() {
    on_both_disks(|disk| async move {
        for path in ["../f", "/etc/passwd", "a/../../f", "."] {
            assert_eq!(
                disk.open(path, Open::Write).await.err().unwrap().kind(),
                ErrorKind::InvalidInput
            );
            assert_eq!(
                disk.rename("f", path).await.unwrap_err().kind(),
                ErrorKind::InvalidInput
            );
        }
    });
}

#[test]
fn files_can_be_renamed_replaced_and_removed_while_they_are_open() {
    on_both_disks(|disk| async move {
        disk.create_dir("d").await.unwrap();
        let new = disk.open("d/new", Open::New).await.unwrap();
        new.write_at(0, &[Bytes::from_static(b"new")])
            .await
            .unwrap();
        disk.open("d/old", Open::New).await.unwrap();
        disk.rename("d/new", "d/old").await.unwrap();
        disk.sync_dir("d").await.unwrap();
        disk.sync_dir("").await.unwrap();

        let old = disk.open("d/old", Open::Read).await.unwrap();
        let mut bytes = [0; 3];
        old.read_exact_at(0, &mut bytes).await.unwrap();
        assert_eq!(&bytes, b"new");
        assert_eq!(
            disk.remove_dir("d").await.unwrap_err().kind(),
            ErrorKind::DirectoryNotEmpty
        );
        disk.remove("d/old").await.unwrap();
        assert_eq!(
            disk.remove("d/old").await.unwrap_err().kind(),
            ErrorKind::NotFound
        );
        old.read_exact_at(0, &mut bytes).await.unwrap();
        disk.rename("d", "e").await.unwrap();
        disk.remove_dir("e").await.unwrap();
        assert_eq!(
            disk.sync_dir("e").await.unwrap_err().kind(),
            ErrorKind::NotFound
        );
    });
}

#[test]
fn any_number_of_pieces_is_written_in_order() {
    on_both_disks(|disk| async move {
        let body = Bytes::from(pattern(100_000));

        // more pieces than one system call accepts, with different lengths, some of them empty
        let mut pieces = vec![Bytes::new()];
        let mut at = 0;
        while at < body.len() {
            let end = (at + pieces.len() % 50).min(body.len());
            pieces.push(body.slice(at..end));
            at = end;
        }

        pieces.push(Bytes::new());
        assert!(pieces.len() > 3 * 1024);
        let file = disk.open("f", Open::New).await.unwrap();
        file.write_at(17, &pieces).await.unwrap();
        file.write_at(0, &[]).await.unwrap();
        assert_eq!(file.len().await.unwrap(), 17 + body.len() as u64);

        let mut written = vec![1; 17 + body.len()];
        file.read_exact_at(0, &mut written).await.unwrap();
        assert!(
            written[..17].iter().all(|&byte| byte == 0),
            "a skipped range reads as zeroes"
        );
        assert!(written[17..] == body);
    });
}

#[test]
fn reads_stop_at_the_end_of_the_file() {
    on_both_disks(|disk| async move {
        let body = pattern(3 << 20);
        let file = disk.open("f", Open::New).await.unwrap();
        file.write_at(0, &[Bytes::from(body.clone())])
            .await
            .unwrap();
        let mut whole = vec![0; body.len() + 10];
        assert_eq!(file.read_up_to_at(0, &mut whole).await.unwrap(), body.len());
        assert!(whole[..body.len()] == body);
        assert_eq!(
            file.read_at(body.len() as u64, &mut [0; 8]).await.unwrap(),
            0
        );
        assert_eq!(file.read_at(1 << 40, &mut [0; 8]).await.unwrap(), 0);
        assert_eq!(file.read_at(0, &mut []).await.unwrap(), 0);
        let error = file
            .read_exact_at(body.len() as u64 - 4, &mut [0; 8])
            .await
            .unwrap_err();
        assert_eq!(error.kind(), ErrorKind::UnexpectedEof);
        assert_eq!(
            file.read_at(u64::MAX, &mut [0; 8])
                .await
                .unwrap_err()
                .kind(),
            ErrorKind::InvalidInput
        );

        file.set_len(5).await.unwrap();
        assert_eq!(file.len().await.unwrap(), 5);
        file.set_len(7).await.unwrap();
        let mut cut = [1; 7];
        file.read_exact_at(0, &mut cut).await.unwrap();
        assert_eq!(cut[..5], body[..5]);
        assert_eq!(cut[5..], [0, 0], "a file is extended with zeroes");
    });
}

#[test]
fn writes_past_the_cache_replace_what_was_cached_and_reserved_space_has_no_length() {
    on_both_disks(|disk| async move {
        let content = Bytes::from(pattern(600 << 10));
        let file = disk.open("f", Open::New).await.unwrap();
        file.write_at(0, &[content.slice(..5000)]).await.unwrap();

        if let Err(error) = file.reserve(5000..1 << 20).await {
            assert_eq!(error.kind(), ErrorKind::Unsupported);
        }
        assert_eq!(file.len().await.unwrap(), 5000);

        let write = milena_runtime::FileWrite {
            offset: 4096,
            pieces: vec![content.slice(4096..4099), content.slice(4099..)],
            is_uncached: true,
        };
        file.write_with_sync(write).await.unwrap();
        disk.sync(&file).await.unwrap();

        let mut read = vec![0; 1 << 20];
        let len = file.read_up_to_at(0, &mut read).await.unwrap();
        assert!(read[..len] == content);
    });
}
