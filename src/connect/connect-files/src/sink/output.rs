//! The files of one topic partition.
//!
//! A hidden marker names the current file and its length at the last flush. A task that takes the
//! partition over cuts the file back to that length, since it gets the later records again, and
//! starts a new file. So a task only appends to files that it created, and no torn line outlives a
//! restart.

use std::sync::Arc;

use milena_runtime::io::{Error, ErrorKind, Result};
use milena_runtime::{Disk, File, Open};
use milena_types::Instant;

use super::render::Columns;
use crate::hash;

/// Leaves room for the partition, the number and the extension in a name of 255 bytes.
const TOPIC_BYTES_MAX: usize = 180;

/// The current file of a series, and its length at the last flush.
#[derive(Clone, PartialEq)]
struct Marker {
    number: u64,
    length: u64,
    extension: String,
}

impl Marker {
    fn parse(bytes: &[u8]) -> Option<Marker> {
        let mut words = str::from_utf8(bytes).ok()?.split_whitespace();
        let number = words.next()?.parse::<u32>().ok()?.into();
        let length = words.next()?.parse().ok()?;
        let extension = words.next()?;
        if !extension.bytes().all(|byte| byte.is_ascii_lowercase()) {
            return None;
        }

        Some(Marker {
            number,
            length,
            extension: extension.to_owned(),
        })
    }
}

pub struct Output {
    disk: Arc<dyn Disk>,
    /// The topic and the partition, as a file's name starts.
    stem: String,
    marker_name: String,
    /// What the marker said when this task last read or wrote it.
    marker: Option<Marker>,
    /// When this task created the marker's file. `None` if the file is not its own.
    pub created: Option<Instant>,
    /// The bytes in that file, without `pending`.
    written: u64,
    /// Whether the marker was compared since the last flush, after which the partition may have
    /// moved.
    is_checked: bool,
    pub columns: Columns,
    pub pending: Vec<u8>,
}

impl Output {
    /// `owner` tells apart the connectors and source topics that write under the same name.
    pub fn new(disk: &Arc<dyn Disk>, owner: [&str; 2], topic: &str, partition: i32) -> Output {
        let stem = format!("{}-{partition}", escaped(topic));
        Output {
            disk: disk.clone(),
            marker_name: format!(".{stem}-{:016x}.flushed", hash(owner.map(str::as_bytes))),
            stem,
            marker: None,
            created: None,
            written: 0,
            is_checked: false,
            columns: Columns::default(),
            pending: Vec::new(),
        }
    }

    pub fn length(&self) -> u64 {
        self.written + self.pending.len() as u64
    }

    fn name(&self, marker: &Marker) -> String {
        format!("{}-{:010}.{}", self.stem, marker.number, marker.extension)
    }

    async fn length_of(&self, name: &str) -> Result<Option<u64>> {
        match self.disk.open(name, Open::Read).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            opened => opened?.len().await.map(Some),
        }
    }

    async fn read_marker(&self) -> Result<Option<Marker>> {
        let file = match self.disk.open(&self.marker_name, Open::Read).await {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };

        let mut bytes = [0; 64];
        let count = file.read_up_to_at(0, &mut bytes).await?;
        let Some(marker) = Marker::parse(&bytes[..count]) else {
            let message = format!(
                "{}/{} is damaged; remove it",
                self.disk.path(),
                self.marker_name
            );
            return Err(Error::new(ErrorKind::InvalidData, message));
        };
        Ok(Some(marker))
    }

    /// Replaces the marker by a rename, so that a crash leaves the old one or the new one.
    async fn write_marker(&mut self, marker: Marker) -> Result<()> {
        let temporary = format!("{}.new", self.marker_name);
        let file = self.disk.open(&temporary, Open::Write).await?;
        file.set_len(0).await?;
        let line = format!("{} {} {}\n", marker.number, marker.length, marker.extension);
        file.write_at(0, &[line.into()]).await?;
        self.disk.sync(&file).await?;

        self.disk.rename(&temporary, &self.marker_name).await?;
        self.disk.sync_dir("").await?;
        self.marker = Some(marker);
        Ok(())
    }

    /// Takes the partition over if another task had it, or if its file was moved away or changed.
    pub async fn take_over_if_needed(&mut self) -> Result<()> {
        if self.is_checked {
            return Ok(());
        }

        let stored = self.read_marker().await?;
        let mut is_own = stored == self.marker;
        if let Some(stored) = &stored {
            let name = self.name(stored);
            let length = self.length_of(&name).await?;
            is_own &= length == Some(stored.length);

            // The records after the last flush come again.
            if length.is_some_and(|length| length > stored.length) {
                let file = self.disk.open(&name, Open::Write).await?;
                file.set_len(stored.length).await?;
                self.disk.sync(&file).await?;
            }

            // Nothing of this file was ever flushed.
            if stored.length == 0 && length.is_some() {
                self.disk.remove(&name).await?;
            }
        }

        if !is_own {
            self.marker = stored;
            self.created = None;
            self.written = 0;
        }

        self.is_checked = true;
        Ok(())
    }

    /// Completes the current file and starts the next one.
    pub async fn roll(&mut self, extension: &str, now: Instant) -> Result<()> {
        if self.created.is_some() {
            self.write().await?;
            self.disk.sync(&self.own_file().await?).await?;
        }

        let last_number = self.marker.as_ref().map_or(0, |last| last.number);
        let mut marker = Marker {
            number: last_number.max(self.highest_number().await?),
            length: 0,
            extension: extension.to_owned(),
        };

        loop {
            marker.number += 1;
            match self.disk.open(&self.name(&marker), Open::New).await {
                Ok(_) => break,
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }

        self.created = Some(now);
        self.written = 0;
        self.write_marker(marker).await
    }

    /// The highest number among the files with this stem. The marker alone does not tell, since
    /// another series may have the same stem. Nor do the files, which may have been moved away.
    async fn highest_number(&self) -> Result<u64> {
        let mut highest = 0;
        for entry in self.disk.list("").await? {
            if let Some(rest) = entry.name.strip_prefix(&self.stem)
                && let Some(rest) = rest.strip_prefix('-')
                && let Some((digits, _)) = rest.split_once('.')
                && digits.len() == 10
                && let Ok(number) = digits.parse::<u32>()
            {
                highest = highest.max(number);
            }
        }
        Ok(highest.into())
    }

    /// Opens the current file. Fails if it is not as this task left it, and the task then starts
    /// again from the last flush.
    async fn own_file(&self) -> Result<Arc<dyn File>> {
        let name = self
            .marker
            .as_ref()
            .map(|marker| self.name(marker))
            .unwrap_or_default();
        if self.length_of(&name).await? != Some(self.written) {
            return Err(Error::other(format!(
                "{}/{name} was moved or changed while it was written",
                self.disk.path()
            )));
        }

        self.disk.open(&name, Open::Write).await
    }

    pub async fn write(&mut self) -> Result<()> {
        if !self.pending.is_empty() {
            let file = self.own_file().await?;
            let length = self.length();
            file.write_at(self.written, &[std::mem::take(&mut self.pending).into()])
                .await?;
            self.written = length;
        }

        Ok(())
    }

    pub async fn flush(&mut self) -> Result<()> {
        if self.is_checked
            && self.created.is_some()
            && let Some(mut marker) = self.marker.clone()
        {
            // The marker must not count bytes that a crash can still lose.
            self.disk.sync(&self.own_file().await?).await?;
            marker.length = self.written;
            self.write_marker(marker).await?;
        }

        self.is_checked = false;
        Ok(())
    }
}

/// A transform can make any text a topic. In a file name it is neither a path nor hidden nor an
/// option.
pub fn escaped(topic: &str) -> String {
    let mut name = String::new();
    for (index, byte) in topic.bytes().enumerate().take(TOPIC_BYTES_MAX + 1) {
        let is_safe = match byte {
            b'.' | b'-' => index > 0,
            _ => byte.is_ascii_alphanumeric() || byte == b'_',
        };
        if is_safe {
            name.push(char::from(byte));
        } else {
            name += &format!("%{byte:02X}");
        }
    }

    if (1..=TOPIC_BYTES_MAX).contains(&name.len()) {
        return name;
    }

    // The hash tells apart long topics with the same start.
    name.truncate(TOPIC_BYTES_MAX);
    format!("{name}~{:016x}", hash([topic.as_bytes()]))
}
