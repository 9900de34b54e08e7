//! A user that logs in at any broker, also with old passwords, tries all kinds of work, and reports
//! the answers.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_rpc::RpcError;
use milena_types::{ErrorCode, Offset};
use milena_world::{Random, Salt};

use super::history::{Answer, Phase};
use super::login::{Logins, fixed_password};
use super::model::{FETCH_RATE, Fact, PRODUCE_RATE};
use super::requests::{Outcome, Requests, Work};
use super::{CLIENT_IDS, Context, PLAIN_USER, SCRAM_USERS, TOPICS};

/// The longest pause between two requests.
const PAUSE: Duration = Duration::from_millis(200);
/// How often a user tries to reach a broker that is starting.
const RETRY: Duration = Duration::from_millis(10);
/// The sizes of records. Even the smallest exceeds what the last quota allows in a whole window.
const RECORD_BYTES: (u64, u64) = (350, 600);

pub(super) struct User {
    context: Context,
    random: Random,
    name: &'static str,
    logins: Logins,
}

/// A connection, and what has happened on it.
struct Session {
    requests: Requests,
    broker: String,
    client_id: &'static str,
    /// Whether it was opened as soon as the broker had started, and has had no answer.
    is_early: bool,
    /// The broker must not answer before this time.
    muted_until: Duration,
    allowed: BTreeSet<(Work, &'static str)>,
}

impl User {
    pub(super) fn new(context: &Context, name: &'static str) -> User {
        User {
            context: context.clone(),
            random: context.world.random(Salt::Workload),
            name,
            logins: Logins::new(&context.runtime, name),
        }
    }

    pub(super) async fn work(mut self) {
        loop {
            if let Some(mut session) = self.log_in().await {
                let most = if self.context.phase() == Phase::Settled {
                    3
                } else {
                    30
                };

                for _ in 0..self.random.between(1, most) {
                    if self.request(&mut session).await.is_err() {
                        self.context.count("unanswered");
                        break;
                    }
                    self.pause().await;
                }
            }

            self.pause().await;
        }
    }

    async fn pause(&self) {
        self.context
            .world
            .sleep(self.random.span(Duration::from_millis(1), PAUSE))
            .await;
    }

    /// Logs in at some broker. All users but the first prefer one that is about to start.
    async fn log_in(&mut self) -> Option<Session> {
        let nodes = self.context.nodes.clone();
        let brokers = nodes.brokers();
        let starting = brokers
            .iter()
            .find(|broker| self.name != SCRAM_USERS[0] && nodes.is_starting(broker));
        let broker = starting
            .unwrap_or_else(|| self.random.pick(&brokers))
            .clone();

        let client_id = *self.random.pick(&CLIENT_IDS);
        let (scram, password) = self.password();

        let (from, connected) = loop {
            let from = nodes.known_by(&broker);
            let was_starting = nodes.is_starting(&broker);

            let connected = self
                .logins
                .connect(&broker, client_id, scram, &password)
                .await;
            match connected {
                Err(error) if error.is_refused() && was_starting => {
                    self.context.world.sleep(RETRY).await
                }
                Err(error) if !error.is_authentication() => return None,
                connected => break (from, connected),
            }
        };

        let is_accepted = connected.is_ok();
        self.context.count(if is_accepted {
            "logins"
        } else {
            "logins refused"
        });

        match scram {
            Some(mechanism) => {
                let fact = Fact::Login {
                    user: self.name,
                    mechanism,
                    password,
                    is_accepted,
                };
                self.report(&broker, from, fact);
            }
            None if is_accepted != (password == fixed_password(self.name)) => {
                self.context.world.fail(
                    "security-login",
                    format!("{broker} gave {connected:?} for {password}"),
                );
            }
            None => {}
        }

        Some(Session {
            requests: Requests::new(connected.ok()?),
            broker,
            client_id,
            is_early: starting.is_some(),
            muted_until: Duration::ZERO,
            allowed: BTreeSet::new(),
        })
    }

    /// A SCRAM mechanism or `None` for PLAIN, and a password: mostly the newest.
    fn password(&self) -> (Option<i8>, String) {
        let is_old = self.context.phase() == Phase::Faults && self.random.below(4) == 0;
        if self.name == PLAIN_USER {
            let password = if is_old {
                "wrong".to_owned()
            } else {
                fixed_password(self.name)
            };
            return (None, password);
        }

        self.context.history.with_now(|history| {
            let all = &history.passwords[self.name];
            let age = if is_old {
                self.random.between(1, 2) as usize
            } else {
                0
            };
            let (mechanism, password) = all[all.len().saturating_sub(1 + age)].clone();
            (Some(mechanism), password)
        })
    }

    async fn request(&self, session: &mut Session) -> Result<(), RpcError> {
        let Context {
            world,
            nodes,
            history,
            ..
        } = &self.context;

        // some clients ignore the throttle time
        let ignores_throttle = self.random.below(3) == 0 && self.context.phase() == Phase::Faults;
        if !ignores_throttle && world.now() < session.muted_until {
            world.sleep_until(session.muted_until).await;
        }

        let missing = history.with_now(|history| history.missing(self.name));
        let work = *self.random.pick(if missing.is_empty() {
            &[Work::Commit]
        } else {
            &missing[..]
        });
        let topic = *self.random.pick(&TOPICS);
        let from = nodes.known_by(&session.broker);
        let sent = world.now();

        let outcome = match work {
            Work::Produce => {
                let size = self.random.between(RECORD_BYTES.0, RECORD_BYTES.1) as usize;
                session.requests.produce(topic, size).await
            }
            Work::Fetch => session.requests.fetch().await,
            Work::Commit => session.requests.commit(topic).await,
            Work::Configure => {
                let value = self.random.next_u64() >> 24;
                session.requests.configure(topic, value).await
            }
        }?;

        if world.now() < session.muted_until {
            world.fail(
                "security-mute",
                format!(
                    "{} answered {} while it was throttled",
                    session.broker, self.name
                ),
            );
        } else if sent < session.muted_until {
            self.context.count("requests held back");
        }

        session.muted_until = sent + outcome.throttle;
        self.report_access(session, from, work, &outcome);
        self.report_charge(session, from, work, &outcome);
        Ok(())
    }

    fn report_access(&self, session: &mut Session, from: Offset, work: Work, outcome: &Outcome) {
        let denials = [
            ErrorCode::TopicAuthorizationFailed.code(),
            ErrorCode::GroupAuthorizationFailed.code(),
        ];
        let mut decisions = BTreeSet::new();
        for &(topic, code) in &outcome.codes {
            if code == 0 || denials.contains(&code) {
                decisions.insert((topic, code == 0));
            }
        }

        for (topic, is_allowed) in decisions {
            // a deposed controller may deny by older metadata than the broker has
            if is_allowed || work != Work::Configure {
                let fact = Fact::Access {
                    user: self.name,
                    needs: work.needs(topic),
                    is_allowed,
                };
                self.report(&session.broker, from, fact);
            }

            self.context.count(match (work, is_allowed) {
                (Work::Produce, true) => "produced",
                (Work::Fetch, true) => "fetched",
                (Work::Commit, true) => "committed",
                (Work::Configure, true) => "configured",
                (_, false) => "denied",
            });

            if is_allowed {
                session.allowed.insert((work, topic));
            } else if session.allowed.remove(&(work, topic)) {
                self.context.count("revoked on an open connection");
            }

            if std::mem::take(&mut session.is_early) {
                self.context.count(if is_allowed {
                    "allowed after a start"
                } else {
                    "denied after a start"
                });
            }

            if is_allowed && (work != Work::Fetch || outcome.bytes > 0) {
                self.context
                    .history
                    .with_now(|history| history.succeeded(self.name, work));
            }
        }
    }

    fn report_charge(&self, session: &Session, from: Offset, work: Work, outcome: &Outcome) {
        let (key, event) = match work {
            Work::Produce => (PRODUCE_RATE, "produce throttled"),
            Work::Fetch if outcome.bytes > 0 => (FETCH_RATE, "oversized fetches served"),
            Work::Fetch => (FETCH_RATE, "fetches withheld"),
            Work::Commit | Work::Configure => return,
        };

        let is_throttled = !outcome.throttle.is_zero();
        let fact = Fact::Charge {
            user: self.name,
            client_id: session.client_id,
            key,
            bytes: outcome.bytes,
            is_throttled,
        };
        self.report(&session.broker, from, fact);

        if is_throttled {
            self.context.count(event);
        }
    }

    fn report(&self, broker: &str, from: Offset, fact: Fact) {
        let Context {
            world,
            nodes,
            history,
            ..
        } = &self.context;

        let answer = Answer {
            fact,
            broker: broker.to_owned(),
            at: world.now(),
            from,
            to: nodes.known_by_any(),
        };
        history.with_now(|history| history.answers.push(answer));
    }
}
