//! `.kafka_cleanshutdown`: a file that proves that the previous process synced everything and
//! completed its controlled shutdown (KIP-966). It is deleted before this process does anything,
//! and written last when it stops, but not after a failed start (KAFKA-15375).

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_log::checkpoint;
use milena_probe::sometimes;
use milena_runtime::{Disk, io};
use milena_types::BrokerEpoch;

use crate::log_directories::LogDirectories;
use crate::log_directories::log_directory::LogDirectory;

const FILE: &str = ".kafka_cleanshutdown";
/// The content of the file is this text, the broker epoch, and [`JSON_END`].
const JSON_START: &str = "{\"version\":0,\"brokerEpoch\":";
const JSON_END: &str = "}";

/// Deletes the files, and returns the previous broker epoch if all working directories have the
/// same one, as Kafka requires. A directory whose file cannot be deleted is taken out of service.
pub(crate) async fn take_all(directories: &LogDirectories) -> Option<BrokerEpoch> {
    let mut epochs = BTreeSet::new();
    for directory in directories.all() {
        let taken = take(directory.disk()).await;
        if let Ok(Some(_)) = taken {
            directory.points().trust_clean_shutdown();
            directory
                .points()
                .rebuild_if_lost(directory.high_watermarks());
        }

        match taken {
            Ok(epoch) if directory.role().partitions => {
                epochs.insert(epoch);
            }
            Ok(_) => {}
            Err(error) => {
                directory.fail(&format!("taking the clean-shutdown file away: {error}"));
                epochs.insert(None);
            }
        }
    }

    sometimes!(
        "the log directories disagree on whether the last shutdown was clean",
        epochs.len() > 1
    );

    if epochs.len() != 1 || directories.is_any_offline() {
        return None;
    }
    epochs.pop_first().flatten()
}

/// Writes the file to every working directory, after its recovery points and high watermarks. Fails
/// with the first error; a directory with an error gets no file.
pub(crate) async fn write_all(
    directories: &LogDirectories,
    epoch: BrokerEpoch,
) -> Result<(), String> {
    let mut outcome = Ok(());
    for directory in directories.all() {
        if directory.has_failed() {
            continue;
        }

        let written = write_in(directory, epoch).await;
        outcome = outcome.and(written);
    }
    outcome
}

async fn write_in(directory: &LogDirectory, epoch: BrokerEpoch) -> Result<(), String> {
    let failed =
        |what: &str, error: io::Error| format!("{}: {what}: {error}", directory.disk().path());

    if let Err(error) = directory.journal().close().await {
        return Err(failed("closing the journal", error));
    }
    if let Err(error) = directory.points().flush().await {
        return Err(failed("writing the recovery points", error));
    }
    if let Err(error) = directory.high_watermarks().flush().await {
        return Err(failed("writing the high watermarks", error));
    }

    let written = write(directory.disk(), epoch).await;
    written.map_err(|error| failed("writing the clean-shutdown file", error))
}

async fn take(disk: &Arc<dyn Disk>) -> io::Result<Option<BrokerEpoch>> {
    let epoch = match checkpoint::read_text(disk, FILE).await {
        Ok(None) => return Ok(None),
        Ok(Some(text)) => parse(&text),
        // an unreadable file proves nothing, and is deleted too
        Err(_) => None,
    };

    disk.remove(FILE).await?;
    disk.sync_dir("").await?;
    Ok(epoch)
}

async fn write(disk: &Arc<dyn Disk>, epoch: BrokerEpoch) -> io::Result<()> {
    let text = format!("{JSON_START}{epoch}{JSON_END}");
    checkpoint::replace(disk, FILE, text.into_bytes()).await
}

/// Kafka writes exactly these fields in this order. Any other text is invalid.
fn parse(text: &str) -> Option<BrokerEpoch> {
    let compact: String = text.chars().filter(|c| !c.is_whitespace()).collect();
    let number = compact.strip_prefix(JSON_START)?.strip_suffix(JSON_END)?;
    let epoch: i64 = number.parse().ok()?;
    (epoch >= 0).then_some(BrokerEpoch(epoch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_kafkas_format_is_accepted() {
        assert_eq!(
            parse("{\"version\":0,\"brokerEpoch\":17}"),
            Some(BrokerEpoch(17))
        );
        assert_eq!(
            parse("{ \"version\": 0, \"brokerEpoch\": 17 }\n"),
            Some(BrokerEpoch(17))
        );

        for other in [
            "",
            "17",
            "{\"version\":0}",
            "{\"version\":0,\"brokerEpoch\":-1}",
            "{\"version\":1,\"brokerEpoch\":17}",
        ] {
            assert_eq!(parse(other), None, "{other}");
        }
    }
}
