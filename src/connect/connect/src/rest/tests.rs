//! The answers of a worker that has read two connectors from its topics. Requests that write need
//! brokers.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_access::ClusterLogin;
use milena_client::Isolation;
use milena_client::state_topic::StateTopic;
use milena_http::{Request, Service};
use milena_runtime::sync::Mutex;
use milena_runtime::{Lane, Runtime, Signal};
use serde_json::Value as Json;

use super::Api;
use crate::assignment::{Assignment, Member, TaskId};
use crate::inner::{Inner, client};
use crate::local::{Local, Membership};
use crate::settings::StorageTopic;
use crate::store::configs::{self, Target};
use crate::store::statuses::{self, Phase, Status};
use crate::store::{Entry, State, Store};
use crate::tests::{config, plugins, replay, worker};

const OTHER_WORKER: &str = "other:8083";

/// A store without partitions, so that catching up asks no broker.
fn store<S: State>(runtime: &Runtime, topic: &StorageTopic, entries: Vec<Entry>) -> Store<S> {
    let client = client(runtime, &ClusterLogin::from(Vec::new()), Lane::Data);
    let topic = StateTopic {
        client,
        name: topic.name.clone(),
        isolation: Isolation::ReadCommitted,
    };
    let store = Store::new(topic, Vec::new());
    store.with(|state| *state = replay(entries));
    store
}

/// The source `in` has a failed task on another worker and one without an owner. The sink `out` is
/// paused.
pub(crate) fn loaded_worker(runtime: &Runtime) -> Inner {
    let mut configs = configs::put("in", &config("name=in\nconnector.class=In\ntasks.max=2"));
    configs.extend(configs::put(
        "out",
        &config("name=out\nconnector.class=Out\ntopics=letters"),
    ));
    configs.push(configs::target("out", Target::Paused));

    let task = TaskId {
        connector: "in".to_owned(),
        task: 0,
    };
    let trace = Some("the file is gone".to_owned());
    let mut failed = Status {
        state: Phase::Failed,
        trace,
        worker_id: OTHER_WORKER.to_owned(),
        ..Status::default()
    };
    failed.append(7, "failed: the file is gone".to_owned());
    let statuses = vec![
        statuses::task(&task, Some(&failed), 1),
        statuses::topic("in", "letters", Some((0, 7))),
    ];

    let other = Member {
        worker_id: OTHER_WORKER.to_owned(),
        held: BTreeSet::from([task]),
    };
    let members = [("member".to_owned(), other)].into();
    let assignment = Assignment {
        leader: OTHER_WORKER.to_owned(),
        members,
        ..Assignment::default()
    };
    let membership = Membership {
        generation: 1,
        is_leader: false,
        own: BTreeSet::new(),
        assignment,
        version: 0,
    };
    let local = Local {
        membership: Some(Arc::new(membership)),
        has_joined: true,
        ..Local::default()
    };

    let settings = worker("").unwrap();
    let login = ClusterLogin::from(Vec::new());
    Inner {
        runtime: runtime.clone(),
        confined: runtime.clone(),
        plugins: plugins(),
        client: client(runtime, &login, Lane::Data),
        login,
        id: "this:8083".to_owned(),
        configs: store(runtime, &settings.configs, configs),
        offsets: Arc::new(store(runtime, &settings.offsets, Vec::new())),
        statuses: store(runtime, &settings.statuses, statuses),
        config: settings,
        local: runtime.shared(local),
        changed: Signal::new(),
        reported: Signal::new(),
        changing: Mutex::new(()),
    }
}

/// Each request, which is `METHOD TARGET [BODY]`, with the status and the body of its answer.
fn transcript(is_loaded: bool, requests: &[&str]) -> String {
    let host = milena_host::Host::new(Default::default()).unwrap();
    let runtime = host.runtime();
    let api = Api(runtime.shared(is_loaded.then(|| Arc::new(loaded_worker(&runtime)))));

    let mut transcript = String::new();
    for line in requests {
        let (method, rest) = line.split_once(' ').unwrap();
        let (target, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let mut request = Request::new(body.to_owned().into());
        *request.method_mut() = method.parse().unwrap();
        *request.uri_mut() = target.parse().unwrap();

        let response = host.block_on(api.call(request));
        let answer: Json = serde_json::from_slice(response.body()).unwrap();
        transcript += &format!("{line}\n{} {answer}\n\n", response.status().as_u16());
    }
    transcript.replace(crate::VERSION, "VERSION")
}

#[test]
fn a_starting_worker_answers_only_about_its_health() {
    insta::assert_snapshot!(transcript(false, &["GET /health", "GET /connectors"]));
}

#[test]
fn answers_about_connectors_and_plugins() {
    let requests = [
        "GET /health",
        "GET /connectors",
        "GET /connectors?expand=status&expand=info",
        "GET /connectors/in",
        "GET /connectors/in/config",
        "GET /connectors/in/status",
        "GET /connectors/in/tasks",
        "GET /connectors/in/tasks/0/status",
        "GET /connectors/in/tasks/0/logs",
        "GET /connectors/in/topics",
        "GET /connector-plugins",
        "GET /connector-plugins/In/config",
    ];
    insta::assert_snapshot!(transcript(true, &requests));
}

#[test]
fn refusals() {
    let requests = [
        "GET /connectors/none",
        "GET /connectors/none/status",
        "GET /connectors/in/tasks/2/status",
        "GET /connectors/in/pause",
        "GET /connector-plugins/None/config",
        "GET /admin/loggers",
        "GET /nothing",
        "POST /connectors {",
        r#"POST /connectors {"name":"new","config":{"connector.class":"In","port":"x"}}"#,
        r#"PUT /connector-plugins/Out/config/validate {"connector.class":"In"}"#,
    ];
    insta::assert_snapshot!(transcript(true, &requests));
}
