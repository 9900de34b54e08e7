//! Chooses the data directory of a container. Pure, given its [`Files`].
//!
//! # Rules
//!
//! 1. **Data stays where it is.** A directory that has data wins over an empty volume, or the node
//!    would start empty beside its records.
//! 2. **New data goes into the volume** that is mounted where one of Kafka's images keeps its data.
//! 3. **A volume is used, or the start says that it is not.** Otherwise the records would vanish
//!    with the container, while the user believes that they are kept.

use std::collections::BTreeSet;
use std::path::Path;

use super::container::{DEBEZIUMS_DATA, DEBEZIUMS_TOOLS, Files, SHARED_TOP};
use super::messages::Warning;
use super::settings::Settings;

const OWN: &str = "/var/lib/kafka/data";
/// Apache's and Confluent's directories. The first releases chose among these, in this order.
const FIRST_PLACES: [&str; 3] = ["/tmp/kafka-logs", "/tmp/kraft-combined-logs", OWN];
const LATER_PLACES: [&str; 3] = [
    "/bitnami/kafka/data",
    "/tmp/kraft-broker-logs",
    "/tmp/kraft-controller-logs",
];
const OF_WURSTMEISTER: &str = "/kafka/kafka-logs";

const LOG_DIRS: &str = "log.dirs";
const VOTERS: &str = "controller.quorum.voters";

/// Sets `log.dirs` if that is needed, and returns its first directory.
pub fn choose(settings: &mut Settings, files: &impl Files) -> String {
    let list = settings
        .get(LOG_DIRS)
        .or(settings.get("log.dir"))
        .unwrap_or_default();
    let named: Vec<String> = list
        .split(',')
        .map(|path| path.trim().trim_end_matches('/').to_owned())
        .filter(|path| !path.is_empty())
        .collect();

    let data = if named.is_empty() {
        let places = places(settings, files);
        let with_data = places.iter().find(|place| files.has_data(place));
        let in_volume = places
            .iter()
            .find(|place| volume_of(place, files).is_some());
        let data = with_data.or(in_volume).map_or(OWN, String::as_str);
        settings.set(LOG_DIRS, data.to_owned());
        data.to_owned()
    } else if let Some(data) = written_without_the_file(settings, &named, files) {
        settings.warnings.push(Warning::KeptDirectory {
            named: named.join(" "),
            data: data.to_owned(),
        });
        settings.set(LOG_DIRS, data.to_owned());
        data.to_owned()
    } else {
        named[0].clone()
    };

    // A release that ignored the file could only have written to the first places.
    let ran_without_id = settings.id_was_ignored
        || (settings.file.was_ignored && FIRST_PLACES.contains(&data.as_str()));
    if ran_without_id && let Some(stored) = files.stored_id(&data) {
        keep_id(settings, stored);
    }

    // Debezium's place follows the id, which may just have changed.
    let places = places(settings, files);
    let mut others = BTreeSet::from_iter(places.clone());
    if !files.has_data(&data) {
        // The data of another id may be this node's, after a mistake in its variables.
        others.insert(DEBEZIUMS_DATA.to_owned());
        others.extend(files.list(DEBEZIUMS_DATA));
    }
    for place in &others {
        if files.has_data(place) && !files.is_same(place, &data) && !named.contains(place) {
            settings.warnings.push(Warning::OtherData {
                data: data.clone(),
                other: place.clone(),
            });
        }
    }
    settings
        .warnings
        .extend(unused_volumes(&data, &places, files));
    data
}

/// Where Kafka's images keep their data.
fn places(settings: &Settings, files: &impl Files) -> Vec<String> {
    let mut places = Vec::from_iter(
        FIRST_PLACES
            .into_iter()
            .chain(LATER_PLACES)
            .map(str::to_owned),
    );

    // People also mount scripts and certificates at /kafka.
    let is_of_image = |path: &String| match path.as_str() {
        DEBEZIUMS_DATA => files.is_empty(path),
        DEBEZIUMS_TOOLS => files.is_link(path),
        _ => false,
    };
    let (logs, others): (Vec<_>, Vec<_>) = files
        .list(SHARED_TOP)
        .into_iter()
        .partition(|path| path.starts_with(OF_WURSTMEISTER));
    if !logs.is_empty() || others.iter().all(is_of_image) {
        places.push(OF_WURSTMEISTER.to_owned());
        places.extend(logs.into_iter().filter(|path| path != OF_WURSTMEISTER));
    }

    // Several nodes can share Debezium's volume, so each has a directory with its id.
    let of_debezium = format!("{DEBEZIUMS_DATA}/{}", settings.node_id().unwrap_or("1"));
    let is_mounted = files.mounts().iter().any(|mount| {
        mount.can_keep_data && (mount.path == DEBEZIUMS_DATA || mount.path == of_debezium)
    });
    if is_mounted || files.has_data(&of_debezium) {
        places.push(of_debezium);
    }
    places
}

/// The mount point of the volume that holds `path`. Every container has a volume at
/// `/var/lib/kafka`, and many have memory at `/tmp`, so these two tell nothing.
fn volume_of<'p>(path: &'p str, files: &impl Files) -> Option<&'p str> {
    Path::new(path)
        .ancestors()
        .filter_map(Path::to_str)
        .take_while(|path| !["/", "/tmp", "/var/lib/kafka"].contains(path))
        .find(|path| files.is_link(path) || files.mounts().iter().any(|mount| mount.path == *path))
}

/// Where a release that ignored the file has put the data, if the `named` directories have none.
fn written_without_the_file(
    settings: &Settings,
    named: &[String],
    files: &impl Files,
) -> Option<&'static str> {
    let variable = settings
        .in_variables(LOG_DIRS)
        .or(settings.in_variables("log.dir"));
    if !settings.file.was_ignored
        || variable.is_some()
        || named.iter().any(|path| files.has_data(path))
    {
        return None;
    }
    FIRST_PLACES.into_iter().find(|place| files.has_data(place))
}

/// A single node keeps the id with which it has run.
fn keep_id(settings: &mut Settings, stored: String) {
    let Some(wanted) = settings
        .node_id()
        .filter(|id| *id != stored)
        .map(str::to_owned)
    else {
        return;
    };

    if let Some(voters) = settings.get(VOTERS).filter(|voters| !voters.is_empty()) {
        let address = voters.strip_prefix(&format!("{wanted}@"));
        let Some(address) = address.filter(|rest| !rest.contains(',')) else {
            return;
        };
        let voter = format!("{stored}@{address}");
        settings.set(VOTERS, voter);
    }

    settings.set("node.id", stored.clone());
    settings.set("broker.id", stored.clone());
    settings.warnings.push(Warning::KeptId { stored, wanted });
}

/// Rule 3.
fn unused_volumes(data: &str, places: &[String], files: &impl Files) -> Vec<Warning> {
    if volume_of(data, files).is_some() {
        return Vec::new();
    }

    let meant = places
        .iter()
        .find_map(|place| Some((place, volume_of(place, files)?)));
    if let Some((place, volume)) = meant
        && !files.has_data(place)
    {
        return vec![Warning::UnusedPlace {
            data: data.to_owned(),
            volume: volume.to_owned(),
            place: place.clone(),
        }];
    }

    // The innermost mount counts: the image's own volume hides a part of one at /var/lib.
    let absolute = Path::new("/var/lib/kafka").join(data);
    let around = files
        .mounts()
        .iter()
        .filter(|mount| absolute.starts_with(&mount.path));
    if around
        .max_by_key(|mount| mount.path.len())
        .is_some_and(|mount| mount.can_keep_data)
    {
        return Vec::new();
    }

    // Kafka's default lies in /tmp, beside the files of other programs.
    let mut warnings = Vec::new();
    for mount in files.mounts() {
        if mount.can_keep_data && (mount.path == "/tmp" || files.is_empty(&mount.path)) {
            warnings.push(Warning::UnusedVolume {
                data: data.to_owned(),
                volume: mount.path.clone(),
            });
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::super::container::Mount;
    use super::*;

    /// Empty volumes beside the image's own, and perhaps a directory with the data of node 1.
    struct Mounted {
        mounts: Vec<Mount>,
        data: Option<&'static str>,
    }

    impl Mounted {
        fn new(mounts: &[&str], data: Option<&'static str>) -> Mounted {
            let anonymous = format!("/volumes/{}/_data /var/lib/kafka rw - ext4", "a".repeat(64));
            let mut lines = vec!["/ / rw - overlay".to_owned(), anonymous];
            lines.extend(
                mounts
                    .iter()
                    .map(|mount| format!("/volumes/named/_data {mount}")),
            );

            let parse = |line: &String| Mount::parse(&format!("2 1 8:1 {line} device rw")).unwrap();
            Mounted {
                mounts: lines.iter().map(parse).collect(),
                data,
            }
        }
    }

    impl Files for Mounted {
        fn mounts(&self) -> &[Mount] {
            &self.mounts
        }

        fn list(&self, _: &str) -> Vec<String> {
            vec![DEBEZIUMS_DATA.to_owned()]
        }

        fn has_data(&self, directory: &str) -> bool {
            self.data == Some(directory)
        }

        fn stored_id(&self, directory: &str) -> Option<String> {
            self.has_data(directory).then(|| "1".to_owned())
        }

        fn is_empty(&self, _: &str) -> bool {
            true
        }

        fn is_link(&self, _: &str) -> bool {
            false
        }

        fn is_same(&self, one: &str, other: &str) -> bool {
            one == other
        }
    }

    #[test]
    fn a_volume_is_used_or_named() {
        for (mounts, data, warnings) in [
            (&["/kafka/data rw - ext4"][..], "/kafka/data/7", 0),
            (&["/kafka/data ro - ext4"], OWN, 0),
            (&["/kafka rw - ext4"], OF_WURSTMEISTER, 0),
            (&["/data rw - ext4"], OWN, 1),
            (&["/var/lib rw - ext4"], OWN, 1),
            (&["/data rw - tmpfs", "/dev/mqueue rw - mqueue"], OWN, 0),
            (&["/data rw - ext4", "/var/lib/kafka rw - ext4"], OWN, 0),
        ] {
            let mut settings = Settings::of("KAFKA_NODE_ID=7");
            assert_eq!(choose(&mut settings, &Mounted::new(mounts, None)), data);
            assert_eq!(settings.warnings.len(), warnings, "{mounts:?}");
        }
    }

    #[test]
    fn the_data_of_an_earlier_release_keeps_its_place_and_its_id() {
        let mut settings = Settings::of("KAFKA_NODE_ID=7");
        settings.id_was_ignored = true;
        let files = Mounted::new(&["/kafka/data rw - ext4"], Some(OWN));

        assert_eq!(choose(&mut settings, &files), OWN);
        assert_eq!(settings.node_id(), Some("1"));
        assert!(matches!(
            &settings.warnings[..],
            [Warning::KeptId { .. }, Warning::UnusedPlace { place, .. }] if place == "/kafka/data/1"
        ));
    }
}
