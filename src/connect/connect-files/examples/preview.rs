//! Prints the records that `DirectorySourceConnector` makes of a file, one line of JSON each.
//!
//!     cargo run -p milena-connect-files --example preview -- orders.csv format=csv

#![allow(clippy::disallowed_macros, reason = "an example prints")]

use std::process::ExitCode;

use milena_connect_api::{Config, Context, Error, Open, Result};
use milena_connect_convert::PlainJson;
use milena_host::{Host, HostOptions};
use milena_runtime::Runtime;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let Some((path, keys)) = arguments.split_first() else {
        eprintln!("usage: preview FILE [KEY=VALUE]...");
        return ExitCode::from(2);
    };

    let (directory, name) = path.rsplit_once('/').unwrap_or((".", path));
    let fixed = [
        ("directory", directory),
        ("file.pattern", name),
        ("topic", "t"),
        ("settle.ms", "0"),
        ("poll.interval.ms", "1"),
    ];

    let config = fixed
        .into_iter()
        .chain(keys.iter().filter_map(|key| key.split_once('=')))
        .collect();

    let host = Host::new(HostOptions::default()).expect("the runtime starts");
    match host.block_on(preview(host.runtime(), config)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

async fn preview(runtime: Runtime, config: Config) -> Result<()> {
    let mut plugins = milena_connect_files::plugins().into_iter();
    let plugin = plugins
        .find(|plugin| plugin.class.ends_with("DirectorySourceConnector"))
        .expect("it is built in");
    let mut problems = config.problems("", &plugin.keys);
    problems.extend((plugin.check)(&config));
    if let Some(problem) = problems.into_iter().next() {
        return Err(problem.into());
    }

    let Open::Source(open) = plugin.open else {
        return Err(Error::Fatal("it is no source".into()));
    };

    let config = config.with_defaults(&plugin.keys);
    let mut source = open(Context {
        runtime,
        connector: "preview".into(),
        task: 0,
        tasks: 1,
        config,
        offsets: Vec::new(),
    })
    .await?;

    // One empty batch may be only the pause between two passes.
    let mut json = PlainJson::default();
    let mut empty_batches = 0;
    while empty_batches < 2 {
        let batch = source.poll().await?;
        empty_batches = if batch.offsets.is_empty() {
            empty_batches + 1
        } else {
            0
        };

        for record in batch.records {
            let mut line = Vec::new();
            json.write(record.value.schema.as_ref(), &record.value.value, &mut line)?;
            println!("{}", String::from_utf8_lossy(&line));
        }
    }

    Ok(())
}
