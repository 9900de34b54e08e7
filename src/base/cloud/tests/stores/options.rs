//! Walks through every option that `object_store` has. `options.txt` says what each one does.
//!
//! Logins depend on the environment, so each row runs in a process of its own. All its addresses,
//! also those of a machine's metadata, are a server of the test, which denies every request.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::Command;

use bytes::Bytes;
use object_store::aws::AmazonS3ConfigKey;
use object_store::azure::AzureConfigKey;
use object_store::gcp::GoogleConfigKey;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json};
use tempfile::TempDir;

use super::{host, open, recorder};

/// The variable that gives a child process the URL and the options of its store.
const STORE: &str = "STORE_OF_THE_ROW";
const WALK: &str = "options::each_option_shows_in_a_request_or_is_refused";
const ACCOUNT: &str =
    r#"{"private_key":"","private_key_id":"","client_email":"","disable_oauth":true}"#;

struct Cloud {
    url: &'static str,
    keys: fn() -> BTreeSet<String>,
    addresses: &'static str,
    login: &'static str,
}

const CLOUDS: [Cloud; 3] = [
    Cloud {
        url: "s3://bucket",
        keys: keys::<AmazonS3ConfigKey>,
        addresses: "aws_endpoint=$URL aws_endpoint_url_sts=$URL aws_metadata_endpoint=$URL",
        login: "aws_access_key_id=dummy aws_secret_access_key=dummy",
    },
    Cloud {
        url: "gs://bucket",
        keys: keys::<GoogleConfigKey>,
        addresses: "google_base_url=$URL",
        login: "google_bearer_token=dummy",
    },
    Cloud {
        url: "az://bucket",
        keys: keys::<AzureConfigKey>,
        addresses: "azure_storage_account_name=account azure_storage_endpoint=$URL \
                    azure_storage_authority_host=$URL azure_msi_endpoint=$URL",
        login: "azure_storage_account_key=QUFB",
    },
];

struct Row {
    key: &'static str,
    options: &'static str,
    verdict: &'static str,
    text: &'static str,
}

#[test]
fn the_table_has_every_option_of_the_library() {
    let known = BTreeSet::from_iter(CLOUDS.iter().flat_map(|cloud| (cloud.keys)()));
    let listed = BTreeSet::from_iter(rows().iter().map(|row| row.key.to_owned()));
    let different = Vec::from_iter(known.symmetric_difference(&listed));
    assert!(different.is_empty(), "{different:?}");
}

#[test]
fn each_option_shows_in_a_request_or_is_refused() {
    if let Ok(store) = std::env::var(STORE) {
        return use_store(&store);
    }

    let (url, requests) = recorder(|_| (403, String::new()));
    let home = TempDir::new().unwrap();
    std::fs::write(home.path().join("token"), "from-file").unwrap();
    std::fs::write(home.path().join("account"), ACCOUNT).unwrap();

    let mut failures = Vec::new();
    for cloud in &CLOUDS {
        let keys = (cloud.keys)();
        for row in rows() {
            if !keys.contains(row.key) || row.verdict == "unseen" {
                continue;
            }

            let refusal = run_child(cloud, &row, &url, &home);
            let sent: String = requests.try_iter().collect();
            let holds = match row.verdict {
                "sends" => sent.contains(row.text),
                "refused" => sent.is_empty() && refusal.contains(row.text),
                other => panic!("`{other}` is no verdict"),
            };
            if !holds {
                failures.push(format!("{} {}: {refusal}{sent}", cloud.url, row.options));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Returns why the store was refused, or nothing.
fn run_child(cloud: &Cloud, row: &Row, url: &str, home: &TempDir) -> String {
    let address = url.trim_start_matches("http://");
    let store = format!("{} {} {}", cloud.url, cloud.addresses, row.options)
        .replace("$LOGIN", cloud.login)
        .replace("$ACCOUNT", ACCOUNT)
        .replace("$ADDRESS", address)
        .replace("$URL", url);

    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", WALK, "--nocapture"])
        .current_dir(home.path())
        .env_clear()
        .env("HOME", home.path())
        .env("GCE_METADATA_HOST", address)
        .env("GCE_METADATA_IP", address)
        .env("AZURITE_BLOB_STORAGE_URL", url)
        .env(STORE, store)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}: {output:?}", row.options);
    String::from_utf8(output.stderr).unwrap()
}

/// What a child process does. Of two values for one option, the later one counts.
fn use_store(description: &str) {
    let mut words = description.split_whitespace();
    let url = words.next().unwrap();
    let options = Vec::from_iter(words.map(|pair| pair.split_once('=').unwrap()));

    let host = host();
    match open(&host, url, &options) {
        Ok(store) => host.block_on(async {
            store.put("key", Bytes::from("a")).await.unwrap_err();
            store.delete("key").await.unwrap_err();
        }),
        Err(error) => writeln!(std::io::stderr().lock(), "{error}").unwrap(),
    }
}

fn rows() -> Vec<Row> {
    let mut rows = Vec::new();
    for line in include_str!("options.txt").lines() {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }

        let (options, rest) = line.split_once(" | ").expect(line);
        let (verdict, text) = rest.split_once(" | ").expect(line);
        let key = options.split_once('=').map_or(options, |(key, _)| key);
        rows.push(Row {
            key,
            options,
            verdict,
            text,
        });
    }
    rows
}

/// The names of all values of `Key`. Some of its variants hold a further enum of keys.
fn keys<Key: DeserializeOwned + AsRef<str>>() -> BTreeSet<String> {
    let mut all: Vec<Key> = Vec::new();
    for outer in variants::<Key>(json!("?")) {
        if let Ok(key) = from_value::<Key>(json!(outer)) {
            all.push(key);
            continue;
        }

        let outer = outer.as_str();
        for inner in variants::<Key>(json!({ outer: "?" })) {
            all.push(from_value::<Key>(json!({ outer: inner })).unwrap());
        }
    }
    all.iter().map(|key| key.as_ref().to_owned()).collect()
}

/// The library has no list of its keys, but serde names all variants when it meets an `unknown` one.
fn variants<Key: DeserializeOwned>(unknown: Value) -> Vec<String> {
    let message = from_value::<Key>(unknown).err().unwrap().to_string();
    assert!(message.starts_with("unknown variant `?`"), "{message}");
    message
        .split('`')
        .skip(3)
        .step_by(2)
        .map(str::to_owned)
        .collect()
}
