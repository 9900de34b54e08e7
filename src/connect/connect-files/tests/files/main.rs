//! The file connectors on real files.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the tests use real files"
)]

mod csv;
mod sink;
mod source;

use std::io::Write;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use milena_connect_api::{Config, Context, Offsets, Open, Result, Source};
use milena_connect_convert::PlainJson;
use milena_host::{Host, HostOptions};

fn host() -> &'static Host {
    static HOST: OnceLock<Host> = OnceLock::new();

    // the host makes every panic end the process, which would hide the message of a failed test
    HOST.get_or_init(|| {
        let hook = std::panic::take_hook();
        let host = Host::new(HostOptions {
            data_threads: Some(1),
        })
        .unwrap();
        std::panic::set_hook(hook);
        host
    })
}

struct Directory(PathBuf);

impl Directory {
    fn new() -> Directory {
        static COUNT: AtomicUsize = AtomicUsize::new(0);

        let name = format!(
            "files-{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        std::fs::create_dir_all(&path).unwrap();
        Directory(path)
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        std::fs::write(self.0.join(name), bytes).unwrap();
    }

    fn append(&self, name: &str, bytes: impl AsRef<[u8]>) {
        let mut file = std::fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.0.join(name))
            .unwrap();
        file.write_all(bytes.as_ref()).unwrap();
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.join(name)).unwrap()
    }

    fn names(&self) -> Vec<String> {
        let entries = std::fs::read_dir(&self.0).unwrap();
        let mut names: Vec<_> = entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    /// `keys` are `key=value` separated by spaces; `DIR` stands for this directory.
    fn task(&self, class: &str, keys: &str, offsets: &Offsets) -> (Open, Context) {
        let plugin = milena_connect_files::plugins()
            .into_iter()
            .find(|plugin| plugin.class.contains(class))
            .unwrap();
        let pairs = "directory=DIR topic=t settle.ms=0 poll.interval.ms=1"
            .split(' ')
            .chain(keys.split(' '));
        let pairs = pairs.filter_map(|pair| pair.split_once('='));
        let config: Config = pairs
            .map(|(key, value)| (key, value.replace("DIR", self.0.to_str().unwrap())))
            .collect();
        assert_eq!(
            [config.problems("", &plugin.keys), (plugin.check)(&config)].concat(),
            []
        );

        let runtime = host().runtime();
        let config = config.with_defaults(&plugin.keys);
        (
            plugin.open,
            Context {
                runtime,
                connector: "c".into(),
                task: 0,
                tasks: 1,
                config,
                offsets: offsets.clone(),
            },
        )
    }

    /// Starts a task from `offsets`, and reads what is there now.
    fn drain(&self, keys: &str, offsets: &mut Offsets) -> (Vec<String>, Result<()>) {
        drain(
            &mut *open_source(self.task("DirectorySource", keys, offsets)),
            offsets,
        )
    }

    fn rows(&self, keys: &str, offsets: &mut Offsets) -> Vec<String> {
        let (rows, result) = self.drain(keys, offsets);
        result.unwrap();
        rows
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

fn open_source((open, context): (Open, Context)) -> Box<dyn Source> {
    let Open::Source(open) = open else {
        panic!("a sink")
    };
    host().block_on(open(context)).unwrap()
}

/// The values of one batch as JSON; `None` if it is empty.
fn poll(source: &mut dyn Source, offsets: &mut Offsets) -> Result<Option<Vec<String>>> {
    let batch = host().block_on(source.poll())?;
    let json = |record: &milena_connect_api::Record| {
        let mut line = Vec::new();
        PlainJson::default()
            .write(record.value.schema.as_ref(), &record.value.value, &mut line)
            .unwrap();
        String::from_utf8(line).unwrap()
    };

    offsets.retain(|old| {
        batch
            .offsets
            .iter()
            .all(|new| new.partition != old.partition)
    });
    offsets.extend(batch.offsets.clone());
    Ok((!batch.offsets.is_empty()).then(|| batch.records.iter().map(json).collect()))
}

/// A pause, or a pass that a busy machine interrupts, gives empty batches too.
fn drain(source: &mut dyn Source, offsets: &mut Offsets) -> (Vec<String>, Result<()>) {
    let mut values = Vec::new();
    let mut empty = 0;
    while empty < 6 {
        match poll(source, offsets) {
            Ok(Some(batch)) => (_, empty) = (values.extend(batch), 0),
            Ok(None) => empty += 1,
            Err(error) => return (values, Err(error)),
        }
    }

    (values, Ok(()))
}
