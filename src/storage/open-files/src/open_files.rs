//! Puts the bounded sets between a node and its runtime.

use std::sync::Arc;

use milena_metrics::Report;
use milena_runtime::{BoxFuture, Disk, Entry, PathRules, Runtime, Storage, io};

use crate::directory::Directory;
use crate::disk::BoundedDisk;
use crate::metrics::{Counters, EVICTIONS, OPENS, REOPENS, SHORTAGES};
use crate::network::WatchedNetwork;
use crate::shares::{Settings, Shares};
use crate::shortage::Shortage;

/// The open files of all log directories of a node. Clones share them.
#[derive(Clone)]
pub struct OpenFiles {
    real: Runtime,
    settings: Settings,
    shortage: Arc<Shortage>,
    counters: Counters,
}

impl OpenFiles {
    /// For a node on the runtime `real`.
    pub fn new(real: &Runtime, settings: Settings) -> OpenFiles {
        OpenFiles {
            real: real.clone(),
            settings,
            shortage: Arc::new(Shortage::new(real)),
            counters: Counters::default(),
        }
    }

    /// The runtime for the node. Each directory that it mounts has a bounded set of open files.
    pub fn runtime(&self) -> Runtime {
        let network = WatchedNetwork {
            real: self.real.network.clone(),
            shortage: self.shortage.clone(),
        };
        Runtime {
            network: Arc::new(network),
            storage: Arc::new(BoundedStorage(self.clone())),
            ..self.real.clone()
        }
    }

    /// How the process's limit is divided at this moment.
    pub fn shares(&self) -> Shares {
        self.settings.shares(self.real.storage.descriptor_limit())
    }

    /// Adds the metrics of the sets.
    pub fn report_metrics(&self, report: &mut Report) {
        let open: usize = self.shortage.sets().iter().map(|set| set.count()).sum();
        report.add_limit("milena.log.max.open.files", open, self.shares().files);
        report.add(&OPENS, &[], self.counters.opens.get());
        report.add(&REOPENS, &[], self.counters.reopens.get());
        report.add(&EVICTIONS, &[], self.counters.evictions.get());
        report.add(&SHORTAGES, &[], self.shortage.failures.get());
    }

    fn bounded(&self, disk: Arc<dyn Disk>) -> Arc<dyn Disk> {
        let shortage = self.shortage.clone();
        let counters = self.counters.clone();
        let directory = Directory::new(&self.real, disk, self.settings, shortage, counters);
        Arc::new(BoundedDisk {
            directory: Arc::new(directory),
            metadata_log: self.settings.metadata_log,
        })
    }
}

/// Only what is mounted is bounded. In other directories, other programs may change the names.
struct BoundedStorage(OpenFiles);

impl BoundedStorage {
    fn real(&self) -> &dyn Storage {
        &*self.0.real.storage
    }
}

impl Storage for BoundedStorage {
    fn mount<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Arc<dyn Disk>>> {
        Box::pin(async move { Ok(self.0.bounded(self.real().mount(path).await?)) })
    }

    fn peek<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<Option<Vec<Entry>>>> {
        self.real().peek(path)
    }

    fn attach<'a>(
        &'a self,
        path: &'a str,
        create: bool,
    ) -> BoxFuture<'a, io::Result<Arc<dyn Disk>>> {
        self.real().attach(path, create)
    }

    fn confined(&self, rules: PathRules) -> Option<Arc<dyn Storage>> {
        self.real().confined(rules)
    }

    fn check_path<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.real().check_path(path)
    }

    fn absolute_path(&self, path: &str) -> String {
        self.real().absolute_path(path)
    }

    fn descriptor_limit(&self) -> Option<usize> {
        self.real().descriptor_limit()
    }
}
