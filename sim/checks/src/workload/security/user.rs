//! A user: it logs in at any node, also with old passwords, sends requests whether it may or not,
//! and reports the answers.

use std::time::Duration;

use milena_rpc::RpcError;
use milena_runtime::Runtime;
use milena_types::{Offset, Uuid};
use milena_wire::{ApiKey, ApiListener};
use milena_world::{Salt, Stream};

use super::history::{controllers_must_know, window_from};
use super::marks::next_mark;
use super::parts::{IN_PARTS, add_parts};
use super::probe::{Outcome, Probe};
use super::requests::{forms, sender, versions, writes_metadata};
use super::session::{Session, Visit};
use crate::cluster::Cluster;
use crate::observation::{Answer, Asked, Charge, Form, Observation, OfAccess, Window};
use crate::oracle::is_denial;
use crate::plan::Plan;
use crate::plan::security::{
    CLIENT_IDS, FETCH_RATE, GROUPS, GUEST, PRODUCE_RATE, SPARE_TOPICS, STRANGER, TOPICS,
    USER_FLOODS, USER_MIXES,
};
use crate::workload::RunContext;

/// What applications do most. The controller decides on the last.
pub(crate) const WORK: [(ApiKey, Form); 4] = [
    (ApiKey::Produce, Form::Usual),
    (ApiKey::Fetch, Form::InSession),
    (ApiKey::OffsetCommit, Form::Usual),
    (ApiKey::IncrementalAlterConfigs, Form::Usual),
];

/// The most requests on one connection.
const SESSION_REQUESTS_MAX: u64 = 30;
/// A user does not wait for a longer throttle time, but opens another connection.
const THROTTLE_MAX: Duration = Duration::from_secs(3);
/// A rest of a throttle time that no usual delay of a request reaches, so that only a broker that
/// mutes the connection answers so late.
const CLEARLY_HELD: Duration = Duration::from_millis(200);
/// How long a user waits after a login has failed.
const AGAIN: Duration = Duration::from_millis(100);

pub(crate) struct User {
    context: RunContext,
    runtime: Runtime,
    random: Stream,
    name: &'static str,
    is_to_controller: bool,
    /// Whether its requests have several parts.
    is_mixing: bool,
    /// Whether it never waits for a throttle time.
    is_flooding: bool,
    session: Option<Session>,
}

/// What the nodes had to know when a request was sent.
struct Sent {
    at: Duration,
    broker_knows: Offset,
    controllers_know: Offset,
    committed: Offset,
}

impl User {
    /// A user who talks to brokers.
    pub(crate) fn new(
        context: &RunContext,
        runtime: &Runtime,
        name: &'static str,
        seed: u64,
    ) -> User {
        User {
            context: context.clone(),
            runtime: runtime.clone(),
            random: Stream::new(seed, Salt::Workload, "user"),
            name,
            is_to_controller: false,
            is_mixing: false,
            is_flooding: false,
            session: None,
        }
    }

    /// The same user at the controller listeners.
    pub(crate) fn at_controllers(self) -> User {
        User {
            is_to_controller: true,
            ..self
        }
    }

    /// Sends `count` requests of [`WORK`], until the faults are repaired.
    pub(crate) async fn work(&mut self, count: u64, pause_us: u64) {
        for _ in 0..count {
            if !self.stay_logged_in().await {
                return;
            }

            let (api, form) = *self.pick(&WORK);
            if self.ask(api, form).await.is_some() {
                self.did("user-work");
            }
            self.pause(pause_us).await;
        }
    }

    /// Sends all requests of `count` APIs that the nodes offer, from the key `first` on.
    pub(crate) async fn try_apis(&mut self, first: i16, count: u64, pause_us: u64) {
        let mut next = first;
        for _ in 0..count {
            if !self.stay_logged_in().await {
                return;
            }

            let api = self.offered_from(next);
            next = api.code() + 1;
            for form in forms(api, self.is_to_controller) {
                if self.stay_logged_in().await && self.ask(api, *form).await.is_some() {
                    self.did("user-requests");
                }
            }
            self.pause(pause_us).await;
        }
    }

    /// Sends `count` requests with several parts, until the faults are repaired.
    pub(crate) async fn mix(mut self, count: u64, pause_us: u64) {
        self.is_mixing = true;
        for _ in 0..count {
            if !self.stay_logged_in().await {
                return;
            }

            let (api, forms) = *self.pick(IN_PARTS);
            let form = *self.pick(forms);
            if self.ask(api, form).await.is_some() {
                self.did(USER_MIXES);
            }
            self.pause(pause_us).await;
        }
    }

    /// Sends `count` requests without a pause, until the faults are repaired.
    pub(crate) async fn flood(mut self, count: u64) {
        self.is_flooding = true;
        for _ in 0..count {
            if !self.stay_logged_in().await {
                return;
            }

            // Records exceed the quota. Then the connection is muted for requests of any API.
            let is_throttled = self
                .session
                .as_ref()
                .is_some_and(|session| session.throttled.is_some());
            let (api, form) = if is_throttled {
                *self.pick(&WORK)
            } else {
                let api = *self.pick(&[ApiKey::Produce, ApiKey::Fetch]);
                (api, Form::Usual)
            };
            if self.ask(api, form).await.is_some() {
                self.did(USER_FLOODS);
            }
        }
    }

    /// Whether `work` succeeds on a new connection to `broker`.
    pub(crate) async fn succeeds(&mut self, broker: Cluster, (api, form): (ApiKey, Form)) -> bool {
        self.log_in(broker, 0).await;
        let Some(outcome) = self.ask(api, form).await else {
            return false;
        };

        match api {
            ApiKey::Produce | ApiKey::Fetch => outcome.has_moved_records,
            _ => outcome.reply.errors.is_empty(),
        }
    }

    fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.random.below(items.len() as u64) as usize]
    }

    fn did(&self, what: &'static str) {
        self.context.observe(&Observation::Did { what });
    }

    async fn pause(&mut self, longest_us: u64) {
        let pause = Duration::from_micros(self.random.between(0, longest_us));
        self.runtime.sleep(pause).await;
    }

    /// The first API from the key `code` on that the node offers; after the last, the first.
    fn offered_from(&self, code: i16) -> ApiKey {
        let connection = &self.session.as_ref().expect("it is logged in").connection;
        let mut offered = ApiKey::ALL
            .into_iter()
            .filter(|api| connection.versions().of_peer(*api).is_some());

        let later = offered.clone().find(|api| api.code() >= code);
        later.or(offered.next()).expect("a node offers ApiVersions")
    }

    /// Tries until it has a connection. Returns `false` once the faults are repaired.
    async fn stay_logged_in(&mut self) -> bool {
        if self.random.below(SESSION_REQUESTS_MAX) == 0 {
            self.session = None;
        }

        while !self.context.progress.is_over() {
            if self.session.is_some() {
                return true;
            }

            let node = self.choose_node();
            let password_age = *self.pick(&[0, 0, 0, 0, 1, 2]);
            self.log_in(node, password_age).await;
            if self.session.is_none() {
                self.runtime.sleep(AGAIN).await;
            }
        }
        false
    }

    /// Any node, but mostly one that is about to start: it must not answer before it knows the ACLs.
    fn choose_node(&mut self) -> Cluster {
        let cluster = &self.context.cluster;
        let nodes: Vec<Cluster> = if self.is_to_controller {
            cluster.controllers().collect()
        } else {
            cluster.members().collect()
        };

        match nodes.iter().find(|node| node.is_starting()) {
            Some(starting) if self.random.below(4) > 0 => starting.clone(),
            _ => self.pick(&nodes).clone(),
        }
    }

    async fn log_in(&mut self, node: Cluster, password_age: usize) {
        let visit = Visit {
            user: self.name,
            client_id: CLIENT_IDS[self.random.below(CLIENT_IDS.len() as u64) as usize],
            node,
            is_to_controller: self.is_to_controller,
            password_age,
        };
        self.session = Session::open(&self.context, &self.runtime, visit).await;
    }

    /// Sends one request and reports its answer. The connection is kept if it can be used again.
    async fn ask(&mut self, api: ApiKey, form: Form) -> Option<Outcome> {
        let mut session = self.session.take()?;
        let world = self.context.cluster.world.clone();

        // Some clients ignore the throttle time.
        if let Some((since, throttle)) = session.throttled
            && !self.is_flooding
            && self.random.below(3) > 0
        {
            world.sleep_until(since + throttle).await;
        }

        let mut probe = self.probe(&mut session, api, form);
        if self.is_mixing {
            add_parts(&mut probe, &self.context, &mut self.random);
        }

        let sent = Sent {
            at: world.now(),
            broker_knows: session.visit.node.must_know(),
            controllers_know: controllers_must_know(&self.context),
            committed: self.context.cluster.metadata().end(),
        };
        let result = match form {
            Form::InSession => session.fetch(probe.asked.version).await,
            _ => sender(api)(&probe).await,
        };

        let outcome = match result {
            Ok(outcome) => outcome,
            Err(RpcError::Encode(error)) => panic!("{}: {error}", probe.asked),
            Err(_) => {
                if self.name == STRANGER {
                    self.did("user: shut out without a login");
                }
                return None;
            }
        };
        self.report(&mut session, &probe, &sent, &outcome).await;

        // After these the node waits for the rest of a login.
        let is_login = matches!(api, ApiKey::SaslHandshake | ApiKey::SaslAuthenticate);
        let is_held_long = session
            .throttled
            .is_some_and(|(_, time)| time > THROTTLE_MAX);
        if !is_login && !is_held_long {
            self.session = Some(session);
        }
        Some(outcome)
    }

    /// Chooses what a request is about, and its version.
    fn probe(&mut self, session: &mut Session, api: ApiKey, form: Form) -> Probe {
        let context = self.context.clone();
        let mark = next_mark(&context);
        let is_harmful = self.name == GUEST && context.cluster.plan().shuts_out_guest();

        let usual_topic = *self.pick(&TOPICS);
        let topic = match (api, form) {
            (_, Form::InSession) => session.followed_topic(usual_topic),
            (_, Form::Creating) => format!("{SPARE_TOPICS}{mark}"),
            (ApiKey::CreateTopics, _) => format!("{SPARE_TOPICS}one"),
            _ if is_harmful => Plan::topic_name(0),
            (ApiKey::DeleteTopics, _) => format!("{SPARE_TOPICS}one"),
            _ => usual_topic.to_owned(),
        };

        // The first group has no members, so that anybody can commit its offsets.
        let group = match api {
            _ if is_harmful => Plan::group_id(0),
            ApiKey::JoinGroup | ApiKey::ConsumerGroupHeartbeat => GROUPS[1].to_owned(),
            ApiKey::StreamsGroupHeartbeat | ApiKey::StreamsGroupDescribe => GROUPS[2].to_owned(),
            ApiKey::ShareGroupHeartbeat
            | ApiKey::ShareGroupDescribe
            | ApiKey::ShareFetch
            | ApiKey::ShareAcknowledge
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::DeleteShareGroupOffsets => GROUPS[3].to_owned(),
            _ => (*self.pick(&GROUPS[..2])).to_owned(),
        };
        let transactional_id = match api {
            ApiKey::InitProducerId if mark % 2 == 0 => format!("{}-{mark}", GROUPS[0]),
            _ => GROUPS[0].to_owned(),
        };

        let known_id = context
            .cluster
            .metadata()
            .with_image(|image| Some(image.topic(&topic)?.id));
        let asked = Asked {
            user: self.name,
            api,
            version: self.choose_version(session, api, form),
            form,
            is_to_controller: self.is_to_controller,
            topic,
            group,
            transactional_id,
            mark,
        };

        context.users.with(|users| {
            let is_wanted = |owner: &str| (owner == self.name) == (form == Form::Usual);
            let token = users.tokens.iter().find(|(owner, _)| is_wanted(owner));
            Probe {
                asked,
                connection: session.connection.clone(),
                is_harmful,
                topic_id: known_id.unwrap_or(Uuid::from_entropy(1, 1)),
                cluster_id: users.cluster_id.clone(),
                hmac: token.map(|(_, hmac)| hmac.clone()).unwrap_or_default(),
                others: Vec::new(),
                place: 0,
            }
        })
    }

    /// Any version that both sides have: old versions have code of their own.
    fn choose_version(&mut self, session: &Session, api: ApiKey, form: Form) -> i16 {
        let ours = versions(api, form);
        let theirs = session.connection.versions().of_peer(api);
        let theirs = theirs.unwrap_or(ours.clone());

        let oldest = *ours.start().max(theirs.start());
        let newest = *ours.end().min(theirs.end());
        self.random.between(oldest as u64, newest as u64) as i16
    }

    async fn report(&self, session: &mut Session, probe: &Probe, sent: &Sent, outcome: &Outcome) {
        let Asked { api, form, .. } = probe.asked;
        self.report_held(session, sent, outcome);
        if let (Some(hmac), Form::Usual) = (&outcome.hmac, form) {
            self.context
                .users
                .with(|users| users.tokens.insert(self.name, hmac.clone()));
        }

        // A broker passes these on. A controller that has committed a record for the request was
        // not deposed, and knew all earlier ones.
        let is_of_controller = self.is_to_controller
            || form == Form::Creating
            || (api != ApiKey::Fetch && api.is_served_by(ApiListener::Controller));
        let from = if writes_metadata(api) && outcome.reply.errors.is_empty() {
            sent.committed
        } else if self.is_to_controller {
            sent.controllers_know
        } else if is_of_controller {
            sent.controllers_know.min(sent.broker_knows)
        } else {
            sent.broker_knows
        };

        let node = session.visit.node.clone();
        let broker = (!is_of_controller).then_some((&node, session.incarnation));
        let Some(window) = window_from(&self.context, from, broker).await else {
            return;
        };

        if !self.is_to_controller && form != Form::AsBroker {
            self.report_charge(session, api, outcome, window);
        }
        if !outcome.is_empty {
            let answer = Answer {
                asked: probe.asked.clone(),
                reply: outcome.reply.clone(),
                node: node.node.name(),
                is_of_controller,
                window,
            };
            self.context
                .observe(&Observation::Access(OfAccess::Answered(answer)));
            self.count(session, probe, outcome, window);
        }
    }

    fn report_held(&self, session: &mut Session, sent: &Sent, outcome: &Outcome) {
        if let Some((since, throttle)) = session.throttled.take()
            && sent.at < since + throttle
        {
            self.context.observe(&Observation::Access(OfAccess::Held {
                node: session.visit.node.node.name(),
                throttle,
                after: self.context.cluster.world.now() - since,
            }));
            if sent.at + CLEARLY_HELD < since + throttle {
                self.did("user: held back for its throttle time");
            }
        }

        let throttle = outcome.charge.map(|(_, throttle)| throttle);
        session.throttled = throttle
            .filter(|time| !time.is_zero())
            .map(|time| (sent.at, time));
    }

    fn report_charge(&self, session: &Session, api: ApiKey, outcome: &Outcome, window: Window) {
        let Some((bytes, throttle)) = outcome.charge else {
            return;
        };

        let (key, what) = match api {
            ApiKey::Produce => (PRODUCE_RATE, "user: produce throttled"),
            _ if bytes > 0 => (FETCH_RATE, "user: fetch above its quota served"),
            _ => (FETCH_RATE, "user: fetch withheld"),
        };
        let is_throttled = !throttle.is_zero();
        self.context
            .observe(&Observation::Access(OfAccess::Charged(Charge {
                user: self.name,
                client_id: session.visit.client_id,
                key,
                bytes,
                is_throttled,
                node: session.visit.node.node.name(),
                window,
            })));

        if is_throttled {
            self.did(what);
        }
    }

    /// Counts what floors ask for.
    fn count(&self, session: &mut Session, probe: &Probe, outcome: &Outcome, window: Window) {
        let errors = &outcome.reply.errors;
        let is_denied = errors.iter().copied().any(is_denial);
        self.did(match (is_denied, self.is_to_controller) {
            (true, _) if probe.is_harmful => "user: denied what would harm others",
            (true, true) => "user: denied at a controller",
            (true, false) => "user: denied",
            (false, true) => "user: answered by a controller",
            (false, false) => "user: answered",
        });

        let work = (probe.asked.api, probe.asked.topic.clone());
        if errors.is_empty() {
            session.allowed.insert(work);
        } else if is_denied && session.allowed.remove(&work) {
            self.did("user: revoked on an open connection");
        }

        if std::mem::take(&mut session.is_early) {
            self.did("user: answered right after a start");
        }
        let last_change = self.context.users.with(|users| users.last_change);
        if last_change.is_some_and(|offset| offset >= window.from) {
            self.did("user: answered during a change");
        }
    }
}
