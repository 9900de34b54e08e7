//! The body of a response, read in steps.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::TryStreamExt;
use futures_util::stream::BoxStream;
use milena_runtime::{BoxFuture, ObjectBody, StoreErrorKind, StoreResult};
use object_store::{GetResult, GetResultPayload};

use crate::blocking;
use crate::errors::ErrorContext;

pub(super) fn body_of(response: GetResult, errors: Arc<ErrorContext>) -> Box<dyn ObjectBody> {
    let unread = response.range;
    match response.payload {
        GetResultPayload::Stream(chunks) => Box::new(HttpBody {
            chunks,
            chunk: Bytes::new(),
            unread,
            errors,
        }),
        GetResultPayload::File(file, _) => Box::new(FileBody {
            file: Arc::new(file),
            unread,
            errors,
        }),
    }
}

/// Takes up to `len` bytes off the front of `unread`, and returns their number.
fn advance(unread: &mut Range<u64>, len: usize) -> usize {
    let step = unread.end.saturating_sub(unread.start).min(len as u64);
    unread.start += step;
    step as usize
}

struct HttpBody {
    chunks: BoxStream<'static, object_store::Result<Bytes>>,
    /// What the last step has left of a chunk.
    chunk: Bytes,
    unread: Range<u64>,
    errors: Arc<ErrorContext>,
}

impl HttpBody {
    async fn next_chunk(&mut self) -> StoreResult<Bytes> {
        match self.chunks.try_next().await {
            Ok(Some(chunk)) => Ok(chunk),
            Ok(None) => {
                let reason = "a response ended before its range";
                Err(self.errors.error(StoreErrorKind::Unavailable, reason))
            }
            Err(error) => Err(self.errors.of_object(&error)),
        }
    }
}

impl ObjectBody for HttpBody {
    fn read(&mut self, len: usize) -> BoxFuture<'_, StoreResult<Bytes>> {
        Box::pin(async move {
            let len = advance(&mut self.unread, len);
            let mut bytes = Vec::with_capacity(len);
            while bytes.len() < len {
                if self.chunk.is_empty() {
                    self.chunk = self.next_chunk().await?;
                }

                let wanted = self.chunk.len().min(len - bytes.len());
                bytes.extend_from_slice(&self.chunk.split_to(wanted));
            }
            Ok(bytes.into())
        })
    }
}

/// An object in a directory. The library's stream would start a blocking job for each 8 KiB of it.
struct FileBody {
    file: Arc<File>,
    unread: Range<u64>,
    errors: Arc<ErrorContext>,
}

impl ObjectBody for FileBody {
    fn read(&mut self, len: usize) -> BoxFuture<'_, StoreResult<Bytes>> {
        Box::pin(async move {
            let position = self.unread.start;
            let bytes = vec![0; advance(&mut self.unread, len)];
            let file = self.file.clone();
            let job = blocking::run(move || fill(&file, position, bytes));

            job.await.map_err(|error| {
                self.errors
                    .error(StoreErrorKind::Unavailable, &error.to_string())
            })
        })
    }
}

fn fill(file: &File, position: u64, mut bytes: Vec<u8>) -> io::Result<Bytes> {
    file.read_exact_at(&mut bytes, position)?;
    Ok(bytes.into())
}
