//! The companions: the Schema Registry, Connect, Streams and SQL. Each is a cargo feature, and has
//! a [`Companion`] with the process of its instances and its final check. Operations use it while
//! faults happen.

// Each companion uses only a part of what they share.
#![cfg_attr(
    not(all(
        feature = "registry",
        feature = "connect",
        feature = "streams",
        feature = "sql"
    )),
    allow(dead_code, unused_imports)
)]

#[cfg(feature = "connect")]
pub(super) mod connect;
mod process;
pub(crate) mod program;
#[cfg(feature = "registry")]
pub(super) mod registry;
#[cfg(feature = "sql")]
pub(super) mod sql;
#[cfg(feature = "streams")]
pub(super) mod streams;
mod user;

use milena_runtime::BoxFuture;

use crate::plan::{Args, PlanError, Service, ServiceKind};
use crate::workload::RunContext;
use process::Process;
use user::User;

/// How a kind of service runs and is checked.
struct Companion {
    kind: ServiceKind,
    /// Checks the settings on its line in a plan.
    check_settings: fn(&Args) -> Result<(), String>,
    /// The main task of an instance. An error says why it has ended by itself.
    run: fn(Process) -> BoxFuture<'static, Result<(), String>>,
    /// Without faults, gives it new work, waits for that, and reports its results. An error says
    /// what did not happen in time.
    check: fn(User) -> BoxFuture<'static, Result<(), String>>,
}

/// The code of an application is in its test, and so only `milena_sim_app` can run it.
const APP: Companion = Companion {
    kind: ServiceKind::App,
    check_settings: |settings| settings.clone().end(&[]).map_err(|error| error.what),
    run: |process| {
        let what = "the plan has the machines of an application; give it to its test: \
                    MILENA_SIM_PLAN=FILE cargo test NAME";
        process.context.cluster.world.fail("plan", what);
        Box::pin(std::future::pending())
    },
    check: |_| Box::pin(std::future::pending()),
};

/// The companions of this build.
const COMPANIONS: &[&Companion] = &[
    &APP,
    #[cfg(feature = "registry")]
    &registry::COMPANION,
    #[cfg(feature = "connect")]
    &connect::COMPANION,
    #[cfg(feature = "streams")]
    &streams::COMPANION,
    #[cfg(feature = "sql")]
    &sql::COMPANION,
];

fn find(kind: ServiceKind) -> Option<&'static Companion> {
    let mut all = COMPANIONS.iter().copied();
    all.find(|companion| companion.kind == kind)
}

/// Whether the simulator was built with the feature of `kind`.
pub(crate) fn is_built(kind: ServiceKind) -> bool {
    find(kind).is_some()
}

/// Checks that this build can run `service` with its settings.
pub(crate) fn check_service(service: &Service) -> Result<(), PlanError> {
    let Some(companion) = find(service.kind) else {
        let what = format!("this simulator was built without `{}`", service.kind);
        return Err(PlanError::new(what));
    };
    (companion.check_settings)(&service.args).map_err(PlanError::new)
}

fn companion_of(service: &Service) -> &'static Companion {
    let companion = find(service.kind);
    companion.expect("plans have only services of this build")
}

/// Lets the supervisor run the instances of `service`.
pub(crate) fn start(service: &Service, context: &RunContext) {
    let run = companion_of(service).run;
    for instance in context.cluster.instances(service.kind) {
        let context = context.clone();
        let settings = service.args.clone();
        let machine = instance.machine();

        instance.keep_running(move |runtime, stop| {
            let process = Process {
                context: context.clone(),
                machine,
                runtime,
                settings: settings.clone(),
                stop,
            };
            process.did("a companion started", 1);
            run(process)
        });
    }
}

/// Requires that `service` does new work, and reports its results to the judge.
pub(crate) async fn check_results(service: &Service, context: &RunContext) -> Result<(), String> {
    let machine = context.cluster.client(context.client);
    let runtime = machine.runtime().expect("the first client never goes down");
    let user = User::new(context, &runtime, service.kind);

    let checked = machine.run(|_| (companion_of(service).check)(user)).await;
    checked.expect("the first client never goes down")
}
