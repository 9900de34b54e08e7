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

#[derive(Clone, PartialEq)]
struct Marker {
    number: u64,
    length: u64,
    extension: String,
}

pub struct Output {
    disk: Arc<dyn Disk>,
    /// The topic and the partition, as a file's name starts.
    stem: String,
    marker_name: String,
    /// What the marker said when this task last read or wrote it.
    marker: Option<Marker>,
    /// When this task created the marker's file.
    pub created: Option<Instant>,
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
        let parse = || {
            let mut words = str::from_utf8(&bytes[..count]).ok()?.split_whitespace();
            let number = words.next()?.parse::<u32>().ok()?.into();
            let length = words.next()?.parse().ok()?;
            let extension = words
                .next()
                .filter(|word| word.bytes().all(|byte| byte.is_ascii_lowercase()))?;
            Some(Marker {
                number,
                length,
                extension: extension.to_owned(),
            })
        };

        let damaged = || {
            format!(
                "{}/{} is damaged; remove it",
                self.disk.path(),
                self.marker_name
            )
        };
        parse()
            .map(Some)
            .ok_or_else(|| Error::new(ErrorKind::InvalidData, damaged()))
    }

    async fn write_marker(&mut self, marker: Marker) -> Result<()> {
        let temporary = format!("{}.new", self.marker_name);
        let file = self.disk.open(&temporary, Open::Write).await?;
        file.set_len(0).await?;
        file.write_at(
            0,
            &[format!("{} {} {}\n", marker.number, marker.length, marker.extension).into()],
        )
        .await?;
        self.disk.sync(&file).await?;
        self.disk.rename(&temporary, &self.marker_name).await?;
        self.disk.sync_dir("").await?;
        self.marker = Some(marker);
        Ok(())
    }

    /// Takes the partition over if another task had it, or if its file was moved away or changed.
    pub async fn check(&mut self) -> Result<()> {
        if self.is_checked {
            return Ok(());
        }

        let stored = self.read_marker().await?;
        let mut is_own = stored == self.marker;
        if let Some(stored) = &stored {
            let name = self.name(stored);
            let length = self.length_of(&name).await?;
            is_own &= length == Some(stored.length);

            if length.is_some_and(|length| length > stored.length) {
                let file = self.disk.open(&name, Open::Write).await?;
                file.set_len(stored.length).await?;
                self.disk.sync(&file).await?;
            }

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

        let mut marker = Marker {
            number: 0,
            length: 0,
            extension: extension.to_owned(),
        };
        marker.number = self
            .marker
            .as_ref()
            .map_or(0, |last| last.number)
            .max(self.highest_number().await?);

        loop {
            marker.number += 1;
            match self.disk.open(&self.name(&marker), Open::New).await {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                created => break drop(created?),
            }
        }

        self.created = Some(now);
        self.written = 0;
        self.write_marker(marker).await
    }

    /// Another series may have the same stem, and its older files may have been moved away.
    async fn highest_number(&self) -> Result<u64> {
        let number = |name: &str| {
            let (digits, _) = name
                .strip_prefix(&self.stem)?
                .strip_prefix('-')?
                .split_once('.')?;
            digits.parse::<u32>().ok().filter(|_| digits.len() == 10)
        };

        let entries = self.disk.list("").await?;
        Ok(entries
            .iter()
            .filter_map(|entry| number(&entry.name))
            .max()
            .map_or(0, u64::from))
    }

    /// Fails if the file is not as this task left it. The task then starts again from the last
    /// flush.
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
        if let Some(marker) = self
            .marker
            .clone()
            .filter(|_| self.is_checked && self.created.is_some())
        {
            self.disk.sync(&self.own_file().await?).await?;
            self.write_marker(Marker {
                length: self.written,
                ..marker
            })
            .await?;
        }

        self.is_checked = false;
        Ok(())
    }
}

/// A transform can make any text a topic. In a file name it is neither a path nor hidden nor an
/// option.
fn escaped(topic: &str) -> String {
    let byte = |(index, byte): (usize, u8)| match byte {
        b'.' | b'-' if index > 0 => char::from(byte).to_string(),
        _ if byte.is_ascii_alphanumeric() || byte == b'_' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    let name: String = topic
        .bytes()
        .enumerate()
        .take(TOPIC_BYTES_MAX + 1)
        .map(byte)
        .collect();

    match name.len() {
        1..=TOPIC_BYTES_MAX => name,
        length => format!(
            "{}~{:016x}",
            &name[..length.min(TOPIC_BYTES_MAX)],
            hash([topic.as_bytes()])
        ),
    }
}
