//! The machines of services. An operation tells each of them what it runs, and from then on the
//! supervisor keeps it running like a node.
//!
//! ```text
//! for instance in cluster.instances(ServiceKind::Registry) {
//!     instance.keep_running(|runtime, stop| async move {
//!         let registry = start(&runtime, DATA).await?;
//!         stop.notified().await;
//!         registry.close().await
//!     });
//! }
//! ```

use std::sync::Arc;

use milena_runtime::sync::Notify;
use milena_runtime::{BoxFuture, Runtime};
use milena_world::start;

use super::{Cluster, RESTART, STOPPED};
use crate::facts::ClusterFact;
use crate::plan::{Machine, ServiceKind};

/// The main task of each process of an instance.
type Boot = Arc<dyn Fn(Runtime, Arc<Notify>) -> BoxFuture<'static, Ended> + Send + Sync>;
/// How such a process has ended: cleanly, or for this reason.
type Ended = Result<(), String>;

/// What an instance of a service runs.
pub(super) struct Program {
    boot: Boot,
    /// Tells its newest process to stop.
    pub(super) stop: Arc<Notify>,
}

impl Cluster {
    /// The cluster once for each instance of the service `kind`; empty if the plan has no such
    /// service. `node` is the instance's machine, and `kill`, `power_loss` and `stop` act on it.
    pub fn instances(&self, kind: ServiceKind) -> Vec<Cluster> {
        let is_instance =
            |other: &Cluster| matches!(other.machine(), Machine::Instance(own, _) if own == kind);
        self.supervised().filter(is_instance).collect()
    }

    /// Runs `boot` as the process of this instance, and again whenever it has ended.
    ///
    /// `boot` gets the runtime of the process, and a signal for a clean stop, after which it should
    /// return. Its disk has the path [`crate::plan::DATA`]. An error that it returns is shown in the
    /// trace; whether that breaks a promise is for the service's oracles to say.
    pub fn keep_running<F, Fut>(&self, boot: F)
    where
        F: Fn(Runtime, Arc<Notify>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<(), String>> + Send + 'static,
    {
        let program = Program {
            boot: Arc::new(move |runtime, stop| Box::pin(boot(runtime, stop))),
            stop: Arc::new(Notify::new()),
        };
        self.member(|member| member.program = Some(program));

        // The cluster holds the program, and most programs hold the cluster.
        let instance = self.clone();
        self.world
            .at_end(move || drop(instance.member(|member| member.program.take())));
    }

    /// Restarts each instance whose disk had failed, as an operator does after repairing it.
    pub fn restart_repaired_instances(&self) {
        for instance in self.supervised().filter(|other| !other.is_node()) {
            if self.excuses.now().needs_restart(instance.machine()) {
                instance.kill(RESTART);
            }
        }
    }

    /// Starts a process of this instance, if an operation has said what it runs.
    pub(super) fn boot_instance(&self) {
        let Some(boot) = self.member(|member| Some(member.program.as_ref()?.boot.clone())) else {
            return;
        };

        // The process before may have died before it saw a signal, so each gets its own.
        let stop = Arc::new(Notify::new());
        self.member(|member| {
            member.down_until = self.world.now() + RESTART;
            member.program = Some(Program {
                boot: boot.clone(),
                stop: stop.clone(),
            });
        });

        let world = self.world.clone();
        let name = self.node.name();
        self.node.boot(start(move |runtime| {
            let process = boot(runtime, stop.clone());
            let world = world.clone();
            let name = name.clone();
            async move {
                let reason = process.await.err();
                let failure = reason.clone();
                let reason = reason.as_deref().unwrap_or(STOPPED);
                world.note("ended", format_args!("{name}: {reason}"));
                world.describe(|| ClusterFact::Ended {
                    name: name.to_string(),
                    failure,
                });
            }
        }));
    }
}
