//! The steps of a benchmark. The caller creates and deletes the topic around the measurement.

use milena_client::{Client, ClientConfig};
use milena_rpc::RpcConfig;
use milena_runtime::{BoxFuture, Runtime, select};

use crate::Problem;
use crate::batches::Template;
use crate::conduct::{self, Controls};
use crate::load::Load;
use crate::options::Options;
use crate::report::Report;
use crate::topic::Topic;

/// A run whose options are checked, and whose batch is prepared.
pub struct Benchmark {
    run_id: u32,
    options: Options,
    template: Template,
}

impl Benchmark {
    /// Fails if the options do not fit together. This needs no cluster.
    pub fn new(runtime: &Runtime, options: Options) -> Result<Benchmark, Problem> {
        let run_id = runtime.entropy.next_u64() as u32;
        let template = Template::new(run_id, options.record_size, options.batch_limit)?;
        options.check(&template)?;

        Ok(Benchmark {
            run_id,
            options,
            template,
        })
    }

    /// Decides on the topic, and changes nothing yet.
    pub fn choose_topic<'a>(&'a self, client: &'a Client) -> BoxFuture<'a, Result<Topic, Problem>> {
        Box::pin(Topic::choose(client, &self.options, self.run_id))
    }

    /// Writes to `topic`, and reads it back. The connections of the run take their client id and
    /// their time limit from `config`.
    pub fn measure<'a>(
        self,
        client: &'a Client,
        config: &ClientConfig,
        topic: &'a Topic,
        controls: Controls<'a>,
    ) -> BoxFuture<'a, Result<Report, Problem>> {
        let rpc = RpcConfig {
            request_timeout: config.request_timeout,
            max_in_flight: usize::from(self.options.in_flight),
            ..RpcConfig::new(&config.client_id)
        };

        Box::pin(async move {
            let preparation = async {
                let ready = topic.until_ready(client).await?;
                Ok::<_, Problem>((ready, topic.records_per_sync(client).await))
            };
            let (ready, records_per_sync) = select! {
                prepared = preparation => prepared?,
                () = controls.interrupts.notified() => return Err("interrupted".to_owned()),
            };

            let load = Load::new(client, rpc, topic, ready, self.template, &self.options);
            conduct::run(load, &self.options, records_per_sync, controls).await
        })
    }
}
