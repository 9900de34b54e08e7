//! Collects batches in packs, and uploads several packs at a time.

use std::collections::VecDeque;

use milena_batch::{Batch, crc32c};
use milena_client::Bytes;
use milena_runtime::Lane;
use milena_runtime::sync::oneshot;

use crate::archive::Archive;
use crate::error::{Result, unavailable};
use crate::format::{Extent, Run, pack_key, retention_time, seal};

/// A pack is closed once it has so many bytes. With the uploads, this bounds the memory.
const PACK_BYTES: usize = 4 << 20;
const UPLOADS_MAX: usize = 4;

pub(super) struct Packer {
    archive: Archive,
    series: u32,
    /// The closed packs. The store has them after [`Packer::flush`].
    pub run: Run,
    extents: Vec<Extent>,
    bodies: Vec<Bytes>,
    open_bytes: usize,
    uploads: VecDeque<Upload>,
}

struct Upload {
    key: String,
    content: Bytes,
    result: oneshot::Receiver<Result<()>>,
}

impl Packer {
    pub fn new(archive: &Archive, series: u32) -> Packer {
        Packer {
            archive: archive.clone(),
            series,
            run: Run {
                id: archive.new_id(),
                packs: 0,
            },
            extents: Vec::new(),
            bodies: Vec::new(),
            open_bytes: 0,
            uploads: VecDeque::new(),
        }
    }

    /// Adds the batches that take the log `log` from the end `from` to the end `to`.
    pub fn add(&mut self, log: u64, from: i64, to: i64, batches: &[Batch]) {
        let times = || batches.iter().filter_map(retention_time);
        let times_ms = times().min().zip(times().max());

        // A copy, so that a few batches do not keep a whole response in memory.
        let pieces = Vec::from_iter(batches.iter().map(|batch| &batch.bytes[..]));
        let batches = Bytes::from(pieces.concat());
        self.extents.push(Extent {
            log,
            from,
            to,
            bytes: u32::try_from(batches.len()).expect("they came in one response"),
            crc: crc32c(&batches),
            times_ms,
        });
        self.open_bytes += batches.len();
        self.bodies.push(batches);
        if self.open_bytes >= PACK_BYTES {
            self.close();
        }
    }

    /// Waits until there is room for more batches.
    pub async fn until_ready(&mut self) -> Result<()> {
        self.until_at_most(UPLOADS_MAX).await
    }

    /// Waits until the store has all batches.
    pub async fn flush(&mut self) -> Result<()> {
        if !self.extents.is_empty() {
            self.close();
        }
        self.until_at_most(0).await
    }

    fn close(&mut self) {
        let key = pack_key(self.series, &self.run.id, self.run.packs);
        self.run.packs += 1;

        let mut content = seal(&key, &std::mem::take(&mut self.extents));
        content.reserve_exact(std::mem::take(&mut self.open_bytes));
        for body in self.bodies.drain(..) {
            content.extend_from_slice(&body);
        }
        self.start(key, content.into());
    }

    fn start(&mut self, key: String, content: Bytes) {
        let (sender, result) = oneshot::channel();
        self.uploads.push_back(Upload {
            key: key.clone(),
            content: content.clone(),
            result,
        });

        let archive = self.archive.clone();
        self.archive
            .runtime
            .spawn(Lane::Data, "backup-upload", async move {
                let _ = sender.send(archive.add(&key, content).await);
            });
    }

    /// An upload that has failed starts again, since the saved logs already count on its batches.
    async fn until_at_most(&mut self, uploads: usize) -> Result<()> {
        while self.uploads.len() > uploads {
            let Upload {
                key,
                content,
                result,
            } = self.uploads.pop_front().expect("there is one");
            if let Err(error) = result
                .await
                .unwrap_or_else(|_| unavailable("the process ends"))
            {
                self.start(key, content);
                return Err(error);
            }
        }
        Ok(())
    }
}
