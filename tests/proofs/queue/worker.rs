//! A worker process with several members of the group.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, Lane, ShareConsumer, ShareConsumerConfig};
use milena_host::{Host, HostOptions};
use milena_types::ErrorCode;

use super::{GROUP, TOPIC, client};

const MEMBERS: usize = 25;

/// One in so many attempts is slow.
const SLOW_EVERY: u64 = 200;
const SLOW_JOB: Duration = Duration::from_millis(300);

const FULL_GROUP_PAUSE: Duration = Duration::from_secs(1);

/// Works until the process is killed.
pub fn run(bootstrap: &str, log: &Path) {
    let log = OpenOptions::new().append(true).open(log);
    let log = Arc::new(log.expect("the file exists"));

    let host = Host::new(HostOptions::default()).expect("a runtime can be made");
    let client = client(&host, bootstrap);
    host.block_on(async {
        for _ in 0..MEMBERS {
            let member = work(client.clone(), log.clone());
            host.runtime().spawn(Lane::Data, "worker", member);
        }
        std::future::pending::<()>().await;
    });
}

fn join(client: &Client) -> ShareConsumer {
    let mut config = ShareConsumerConfig::new(GROUP);
    config.max_records = 5;
    ShareConsumer::new(client, config, [TOPIC]).expect("it is valid")
}

async fn work(client: Client, log: Arc<File>) {
    let runtime = client.runtime();
    let mut consumer = join(&client);

    loop {
        let job = match consumer.next().await {
            Ok(job) => job,
            Err(error) if error.is_retriable() => continue,
            // Killed workers count as members until their sessions end.
            Err(error) if error.code() == Some(ErrorCode::GroupMaxSizeReached) => {
                runtime.sleep(FULL_GROUP_PAUSE).await;
                consumer = join(&client);
                continue;
            }
            Err(error) => panic!("a worker cannot go on: {error}"),
        };
        if runtime.random_below(SLOW_EVERY) == 0 {
            runtime.sleep(SLOW_JOB).await;
        }

        // If the leader has died meanwhile, the job belongs to another worker.
        if job.locked_until().is_none() {
            continue;
        }

        // The line is one write, so that it does not mix with those of other processes.
        let number = job.value.as_deref().expect("a job has a value");
        let line = [number, b"\n"].concat();
        (&*log).write_all(&line).expect("the file can be written");
        job.accept();
    }
}
