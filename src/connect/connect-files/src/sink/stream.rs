//! Kafka's `FileStreamSinkConnector`: appends each value as Java prints it.

use std::sync::Arc;

use milena_connect_api::{BoxFuture, Context, Result, Sink, SinkRecord};
use milena_connect_convert::to_java_string;
use milena_runtime::{Disk, File, Open, io};

use crate::{attach_parent, task_error};

struct StreamSink {
    disk: Arc<dyn Disk>,
    file: Arc<dyn File>,
}

pub async fn open(context: Context) -> Result<Box<dyn Sink>> {
    let (disk, name) = attach_parent(&context).await?;
    let file = open_at_new_line(&*disk, &name).await.map_err(task_error)?;
    Ok(Box::new(StreamSink { disk, file }))
}

/// A last line without its break may be the user's, so it is ended and not removed.
async fn open_at_new_line(disk: &dyn Disk, name: &str) -> io::Result<Arc<dyn File>> {
    let file = disk.open(name, Open::Write).await?;
    let length = file.len().await?;
    // The read leaves this as it is if the file is empty.
    let mut last = *b"\n";
    file.read_up_to_at(length.saturating_sub(1), &mut last)
        .await?;
    if last != *b"\n" {
        file.write_at(length, &["\n".into()]).await?;
    }

    disk.sync_dir("").await?;
    Ok(file)
}

impl Sink for StreamSink {
    fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let mut text = String::new();
            for SinkRecord { record, .. } in records {
                text += &to_java_string(record.value.schema.as_deref(), &record.value.value)?;
                text.push('\n');
            }

            // The length is read each time, since log rotation may have truncated the file.
            let length = self.file.len().await.map_err(task_error)?;
            self.file
                .write_at(length, &[text.into()])
                .await
                .map_err(task_error)
        })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async { self.disk.sync(&self.file).await.map_err(task_error) })
    }
}
