//! Finds the user's properties file. The image's own files are empty, so any other is the user's. It
//! may ask for logins, and must never be left aside in silence.

use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use milena_config::read_properties;
use rustix::fs::{Access, access};

use super::container::user;
use super::messages::{Refusal, Warning};
use super::settings::{PropertiesFile, Settings};

const NAMES: [&str; 3] = [
    "server.properties",
    "kraft/server.properties",
    "kafka.properties",
];
const EMPTY_FILE: &str = "/etc/kafka/kafka.properties";
/// The files that all releases have read.
const ALWAYS_READ: [&str; 2] = ["/mnt/shared/config/server.properties", EMPTY_FILE];
/// Debezium's image fills this volume with Kafka's examples, so a file there may not be the user's.
const OF_DEBEZIUM: &str = "/kafka/config";
/// All files of the image have the time of its binary, within so many seconds.
const BUILD_SECONDS: i64 = 60;

/// The variables of this process, with the file that the command has `named`, or else a mounted one.
pub fn load(named: Option<&str>) -> Result<Settings, Refusal> {
    let mut settings = Settings::default();
    settings
        .variables
        .extend(milena_terminal::input::sources::variables());
    let bitnami = settings
        .variable("KAFKA_MOUNTED_CONF_DIR")
        .unwrap_or("/bitnami/kafka/config")
        .to_owned();

    let path = match named {
        Some(path) => path.to_owned(),
        None => find(&bitnami, &mut settings.warnings)?,
    };
    let values = read_properties(&read(&path)?, &path)?;

    let is_mounted_for_bitnami =
        Path::new(&path).starts_with(&bitnami) || path.starts_with("/bitnami/");
    if is_mounted_for_bitnami || path.contains("/bitnami/") {
        add_bitnamis_logins(&mut settings, &bitnami);
    }

    settings.file = PropertiesFile {
        values: values
            .into_iter()
            .map(|setting| (setting.key, setting.value))
            .collect(),
        is_example: is_example(&path),
        wins: is_mounted_for_bitnami && settings.variable("MILENA_PROPERTIES").is_none(),
        was_ignored: named.is_none() && !ALWAYS_READ.contains(&path.as_str()),
        path,
    };
    Ok(settings)
}

/// Whether the user has neither mounted a file nor tried to edit one of the image.
pub fn are_all_untouched() -> bool {
    load(None).is_ok_and(|settings| settings.file.values.is_empty())
}

fn find(bitnami: &str, warnings: &mut Vec<Warning>) -> Result<String, Refusal> {
    let mut found = Vec::new();
    for directory in [
        "/mnt/shared/config",
        "/bitnami",
        "/bitnami/kafka",
        bitnami,
        "/bitnami/kafka/conf",
        "/opt/bitnami/kafka/config",
        "/opt/kafka/config",
        "/etc/kafka",
        "/etc/kafka/docker",
    ] {
        if let Ok(metadata) = fs::metadata(directory)
            && metadata.is_dir()
            && access(directory, Access::EXEC_OK).is_err()
        {
            return Err(Refusal::ClosedDirectory {
                user: user(),
                directory: directory.to_owned(),
                owner: metadata.uid(),
            });
        }

        for (file, metadata) in existing(directory, &NAMES) {
            if metadata.is_dir() {
                return Err(Refusal::NotAFile(file));
            } else if metadata.size() > 0 {
                found.push(file);
            } else if is_example(&file) && was_edited(&metadata) {
                return Err(Refusal::EditedButEmpty(file));
            }
        }
        for (file, _) in existing(directory, &["log4j.properties", "log4j2.yaml"]) {
            warnings.push(Warning::Log4j(file));
        }
    }
    for (file, _) in existing(OF_DEBEZIUM, &NAMES) {
        warnings.push(Warning::UnreadFile(file));
    }

    let Some((first, others)) = found.split_first() else {
        return Ok(EMPTY_FILE.to_owned());
    };
    for other in others {
        if read(other)? != read(first)? {
            return Err(Refusal::TwoFiles(first.clone(), other.clone()));
        }
    }
    Ok(first.clone())
}

fn add_bitnamis_logins(settings: &mut Settings, bitnami: &str) {
    let directories = [bitnami, "/bitnami/kafka/conf", "/opt/bitnami/kafka/config"];
    let mut files = directories
        .into_iter()
        .flat_map(|directory| existing(directory, &["kafka_jaas.conf"]));
    if let Some((file, _)) = files.next() {
        let options = settings
            .variables
            .entry("JAVA_TOOL_OPTIONS".to_owned())
            .or_default();
        options.insert_str(0, &format!("-Djava.security.auth.login.config={file} "));
    }
}

fn is_example(file: &str) -> bool {
    (file.starts_with("/opt/") || file.starts_with("/etc/")) && file.ends_with("/server.properties")
}

/// As by a `sed -i` that expects the lines of Kafka's example.
fn was_edited(file: &Metadata) -> bool {
    fs::metadata("/usr/bin/milena")
        .is_ok_and(|binary| file.mtime() > binary.mtime() + BUILD_SECONDS)
}

fn existing(directory: &str, names: &[&str]) -> Vec<(String, Metadata)> {
    let mut files = Vec::new();
    for name in names {
        let path = format!("{directory}/{name}");
        if let Ok(metadata) = fs::metadata(&path) {
            files.push((path, metadata));
        }
    }
    files
}

fn read(file: &str) -> Result<Vec<u8>, Refusal> {
    fs::read(file).map_err(|_| Refusal::Unreadable {
        file: file.to_owned(),
        user: user(),
    })
}
