//! Object stores: a real directory, and the three clouds against a mock on loopback. Every store
//! here gets explicit keys, since `object_store` would otherwise ask the cloud's metadata address.

mod options;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::mpsc::Receiver;

use bytes::Bytes;
use milena_host::{Host, HostOptions};
use milena_runtime::{ObjectStore, StoreErrorKind, StoreLocation, StoreResult};
use tempfile::TempDir;

/// Valid base64, as Azure needs it.
const SECRET: &str = "aHVudGVyMmh1bnRlcjIh";

fn host() -> Host {
    let host = Host::new(HostOptions::default()).expect("threads are available");
    host.with_object_stores(milena_cloud::Stores)
}

fn path_in(directory: &TempDir, name: &str) -> String {
    directory.path().join(name).display().to_string()
}

fn open(host: &Host, url: &str, options: &[(&str, &str)]) -> StoreResult<Arc<dyn ObjectStore>> {
    let options = options
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect();
    let url = url.to_owned();
    host.runtime().objects.open(&StoreLocation { url, options })
}

/// One store of each cloud, all at `endpoint`.
fn clouds(host: &Host, endpoint: &str) -> [Arc<dyn ObjectStore>; 3] {
    let s3 = [
        ("aws_endpoint", endpoint),
        ("aws_access_key_id", "milena"),
        ("aws_secret_access_key", SECRET),
    ];
    let google = [
        ("google_base_url", endpoint),
        ("google_bearer_token", SECRET),
    ];
    let azure = [
        ("azure_storage_endpoint", endpoint),
        ("azure_storage_account_name", "milena"),
        ("azure_storage_account_key", SECRET),
    ];
    [
        open(host, "s3://bucket/prefix", &s3).unwrap(),
        open(host, "gs://bucket/prefix", &google).unwrap(),
        open(host, "az://bucket/prefix", &azure).unwrap(),
    ]
}

/// Starts a server that answers every request alike, and returns its endpoint. It announces
/// `missing` more bytes than it sends.
fn mock(status: &str, body: &str, missing: usize) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let length = body.len() + missing;
    let answer = format!(
        "HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\nETag: \"1\"\r\n\
         Last-Modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n\r\n{body}"
    );

    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.find(String::is_empty);
            let _ = stream.write_all(answer.as_bytes());
        }
    });
    endpoint
}

fn xml(code: &str, message: &str) -> String {
    format!("<Error><Code>{code}</Code><Message>{message}</Message><Request>x</Request></Error>")
}

#[test]
fn a_directory_stores_lists_and_deletes_objects() {
    let host = host();
    let directory = TempDir::new().unwrap();
    let store = open(
        &host,
        &format!("file://{}", path_in(&directory, "a/b")),
        &[],
    )
    .unwrap();

    host.block_on(async {
        store.put("t/1/x=y", Bytes::from("hello")).await.unwrap();
        let mut upload = store.upload("t/0/large").await.unwrap();
        upload.write(Bytes::from("ab")).await.unwrap();
        upload.write(Bytes::from("c")).await.unwrap();
        assert_eq!(store.list("").await.unwrap().len(), 1, "not finished yet");
        upload.finish().await.unwrap();

        assert_eq!(store.get("t/0/large", None).await.unwrap(), "abc");
        assert_eq!(store.get("t/1/x=y", Some(3..99)).await.unwrap(), "lo");
        assert_eq!(store.directories("t").await.unwrap(), ["0", "1"]);
        let listed = store.list("t").await.unwrap();
        let sizes: Vec<_> = listed.iter().map(|one| (&*one.key, one.size)).collect();
        assert_eq!(sizes, [("t/0/large", 3), ("t/1/x=y", 5)]);

        for _ in 0..2 {
            store.delete("t/0/large").await.unwrap();
        }
        let missing = store.get("t/0/large", None).await.unwrap_err();
        assert_eq!(missing.kind, StoreErrorKind::NotFound);
        assert_eq!(store.directories("t").await.unwrap(), ["1"]);
        assert_eq!(store.list("other").await.unwrap(), []);

        for key in ["../outside", "/absolute", "a//b", ""] {
            let refused = store.put(key, Bytes::new()).await.unwrap_err();
            assert_eq!(refused.kind, StoreErrorKind::Invalid, "{key}");
        }
    });
}

#[test]
fn the_upload_of_a_killed_process_is_listed_and_deleted() {
    let host = host();
    let directory = TempDir::new().unwrap();
    let root = path_in(&directory, "a store");
    let store = open(&host, &format!("file://{root}"), &[]).unwrap();
    assert!(std::fs::metadata(&root).is_err(), "only a write creates it");

    host.block_on(async {
        let mut upload = store.upload("t/0/large").await.unwrap();
        upload.write(Bytes::from("abc")).await.unwrap();
        std::mem::forget(upload);

        let listed = store.list_unfinished("").await.unwrap();
        let sizes: Vec<_> = listed.iter().map(|one| (&*one.key, one.size)).collect();
        assert_eq!(sizes, [("t/0/large", 3)]);

        store.delete("t/0/large").await.unwrap();
    });
    assert_eq!(std::fs::read_dir(&root).unwrap().count(), 0);
}

#[test]
fn a_range_beyond_the_end_of_a_file_is_invalid_as_in_a_cloud() {
    let host = host();
    let directory = TempDir::new().unwrap();
    let store = open(&host, &format!("file://{}", path_in(&directory, "a")), &[]).unwrap();

    host.block_on(async {
        store.put("key", Bytes::from("abc")).await.unwrap();
        let at_once = store.get("key", Some(3..9)).await.unwrap_err();
        assert_eq!(at_once.kind, StoreErrorKind::Invalid, "{at_once}");
        let in_steps = store.get_in_steps("key", 5..9).await.err().unwrap();
        assert_eq!(in_steps.kind, StoreErrorKind::Invalid, "{in_steps}");
    });
}

#[test]
fn a_wrong_url_is_refused_and_not_quoted_if_it_may_hold_a_secret() {
    let host = host();
    let options = [
        ("aws_endpoint", "http://127.0.0.1:1"),
        ("aws_access_key_id", "milena"),
        ("aws_secret_access_key", SECRET),
    ];
    for url in ["ftp://a", "s3://", "s3://me:hunter2@a", "s3://a/../b"] {
        let error = open(&host, url, &options).err().unwrap();
        assert_eq!(error.kind, StoreErrorKind::Invalid, "{url}");
        assert!(!error.message.contains("hunter2"));
    }
    assert!(open(&host, "file://relative", &[]).is_err());
}

#[test]
fn errors_have_the_words_of_the_store_and_no_secret() {
    let host = host();
    for (status, code, kind) in [
        ("404 Not Found", "NoSuchKey", StoreErrorKind::NotFound),
        ("404 Not Found", "NoSuchBucket", StoreErrorKind::Refused),
        ("403 Forbidden", "AccessDenied", StoreErrorKind::Refused),
        ("400 Bad Request", "ExpiredToken", StoreErrorKind::Refused),
        ("503 Unavailable", "SlowDown", StoreErrorKind::Unavailable),
    ] {
        let endpoint = mock(status, &xml(code, &format!("Not with {SECRET}")), 0);
        for store in clouds(&host, &endpoint) {
            let error = host.block_on(store.get("key", None)).unwrap_err();
            assert_eq!(error.kind, kind, "{error}");
            let expected = format!("://bucket/prefix: {code}: Not with [hidden]");
            assert!(error.message.ends_with(&expected), "{error}");
        }
    }
}

#[test]
fn a_body_that_is_cut_short_is_an_error() {
    let host = host();
    for store in clouds(&host, &mock("200 OK", "whole", 0)) {
        assert_eq!(host.block_on(store.get("key", None)).unwrap(), "whole");
    }
    for store in clouds(&host, &mock("200 OK", "half", 4)) {
        let error = host.block_on(store.get("key", None)).unwrap_err();
        assert_eq!(error.kind, StoreErrorKind::Unavailable, "{error}");
    }
}

#[test]
fn a_range_is_read_in_steps_up_to_the_end_of_its_object() {
    let host = host();
    let directory = TempDir::new().unwrap();
    let local = open(&host, &format!("file://{}", path_in(&directory, "a")), &[]).unwrap();
    host.block_on(local.put("key", Bytes::from("abcdefg")))
        .unwrap();

    let partial = "206 Partial Content\r\nContent-Range: bytes 2-6/7";
    for store in clouds(&host, &mock(partial, "cdefg", 0))
        .into_iter()
        .chain([local])
    {
        let mut body = host.block_on(store.get_in_steps("key", 2..99)).unwrap();
        for expected in ["cde", "fg", ""] {
            assert_eq!(host.block_on(body.read(3)).unwrap(), expected);
        }
    }

    for store in clouds(&host, &mock(partial, "cd", 0)) {
        let mut body = host.block_on(store.get_in_steps("key", 2..7)).unwrap();
        let error = host.block_on(body.read(3)).unwrap_err();
        assert_eq!(error.kind, StoreErrorKind::Unavailable, "{error}");
    }
}

#[test]
fn a_write_has_the_checksum_and_the_condition_that_its_bucket_demands() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let (sender, statuses) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: String = lines.take_while(|line| !line.is_empty()).collect();
            let (status, body) = if !head.contains("if-none-match") {
                (403, xml("AccessDenied", "Access Denied"))
            } else if !head.contains("x-amz-checksum-") {
                (400, xml("InvalidRequest", "Object Lock needs Content-MD5"))
            } else {
                (200, String::new())
            };
            sender.send(status).unwrap();
            let _ = write!(
                stream,
                "HTTP/1.1 {status} X\r\nConnection: close\r\nETag: \"1\"\r\n\r\n{body}"
            );
        }
    });

    let host = host();
    let [s3, ..] = clouds(&host, &endpoint);
    host.block_on(async {
        s3.put("first", Bytes::new()).await.unwrap();
        s3.put("second", Bytes::new()).await.unwrap();
    });
    assert_eq!(Vec::from_iter(statuses.try_iter()), [403, 400, 200, 200]);
}

/// Starts a server that answers by the head of a request. Returns its endpoint, and the requests.
fn recorder(answer: fn(&str) -> (u16, String)) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let (sender, heads) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let mut head = String::new();
            while reader.read_line(&mut head).unwrap() > "\r\n".len() {}
            let length = head
                .lines()
                .find_map(|line| line.strip_prefix("content-length: "));
            let length: usize = length.unwrap_or("0").parse().unwrap();
            let mut content = vec![0; length];
            reader.read_exact(&mut content).unwrap();

            let (status, body) = answer(&head);
            head.push_str(&String::from_utf8_lossy(&content));
            sender.send(head).unwrap();
            let _ = write!(
                stream,
                "HTTP/1.1 {status} X\r\nConnection: close\r\nETag: \"1\"\r\n\r\n{body}"
            );
        }
    });
    (endpoint, heads)
}

#[test]
fn an_upload_in_parts_ends_with_the_condition_that_its_bucket_demands() {
    let (endpoint, heads) = recorder(|head| {
        let completes = head.starts_with("POST /bucket/prefix/key?uploadId=7");
        if completes && !head.contains("if-none-match: *") {
            return (403, xml("AccessDenied", "Access Denied"));
        }
        (
            200,
            "<R><UploadId>7</UploadId><ETag>1</ETag></R>".to_owned(),
        )
    });
    let host = host();
    let [store, ..] = clouds(&host, &endpoint);

    for expected in [vec![false, false, false, true], vec![false, false, true]] {
        host.block_on(async {
            let mut upload = store.upload("key").await.unwrap();
            upload.write(Bytes::from("a")).await.unwrap();
            upload.finish().await.unwrap();
        });
        let conditions = heads.try_iter().map(|head| head.contains("if-none-match"));
        assert_eq!(Vec::from_iter(conditions), expected);
    }
}
