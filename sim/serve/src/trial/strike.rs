//! The faults that strike at one request of the program, and those that change its input.

use std::collections::BTreeMap;
use std::future::pending;
use std::time::Duration;

use milena_client::{TransactionConfig, TransactionError, TransactionalProducer};
use milena_runtime::select;
use milena_types::{ErrorCode, NodeId, Offset};
use serde_json::json;

use super::Verdict;
use super::baseline::Baseline;
use super::fault::{Fault, Strike};
use super::input::WAVES;
use super::process::Process;
use super::round::{POLL_INTERVAL, Round};
use super::settle::BATCHING;
use crate::Fields;
use crate::aim::{Caught, Effect, Point};
use crate::cluster::Cluster;
use crate::plan::{self, Args};

/// Consumers commit every 5 s by default, whether or not their writes are acknowledged.
pub(super) const UNTIL_AUTO_COMMIT: Duration = Duration::from_secs(6);
/// How long a write waits for its error, so that the client sends later ones.
const UNTIL_LATER_WRITES: Duration = Duration::from_millis(1_500);
/// How long a program is frozen if other copies are to take over. They hear of it within 3 s.
const UNTIL_TAKEOVER: Duration = Duration::from_secs(5);
/// How long a single copy is frozen, or a node is down.
const SHORT_OUTAGE: Duration = Duration::from_secs(1);
/// The longest time for which a leader is cut off.
const CUT_MAX: Duration = Duration::from_secs(60);

impl Round {
    /// Feeds the input, and lets the fault strike at the first request that fits from its wave on.
    pub async fn strike_on_the_wire(
        &self,
        baseline: &Baseline,
        strike: &Strike,
    ) -> Result<Verdict, String> {
        // A program that needs no input may be done before it is seen to be ready.
        if self.is_fed() {
            self.start_all().await?;
            self.feed_until(strike.wave).await?;
        }
        let spared = match (baseline.look.subscriptions().first(), &strike.topic) {
            (Some((group, _)), Some(topic)) if strike.fault == Fault::LostLeader => {
                self.spare_coordinator(group, topic).await?
            }
            _ => None,
        };

        let mut early_requests = 0..if self.is_fed() { 0 } else { strike.wave };
        let is_meant = |caught: &Caught| {
            spared != Some(caught.node)
                && strike
                    .topic
                    .as_ref()
                    .is_none_or(|topic| caught.topics.contains(topic))
                && early_requests.next().is_none()
        };
        let striking = async {
            let point = strike
                .fault
                .point()
                .expect("the other faults have rounds of their own");
            let caught = self.catch(point, is_meant).await;
            self.strike(strike, caught).await?;
            pending().await
        };

        let feeding = async {
            if self.is_fed() {
                self.feed_until(WAVES - 1).await?;
            } else {
                self.start_all().await?;
                self.drive().await?;
            }

            // The last wave shows whether the program goes on after the fault.
            let limit = self.options().settle + baseline.timer.unwrap_or_default();
            while self.is_striking.get() || (!self.has_struck.get() && self.silence() < limit) {
                self.sleep(POLL_INTERVAL).await;
            }
            self.feed_until(WAVES).await?;
            self.judge(baseline, strike.fault).await
        };
        select! {
            failed = striking => failed,
            verdict = feeding => verdict,
        }
    }

    /// Stops the first exchange at `point` that is meant.
    pub async fn catch(&self, point: Point, mut is_meant: impl FnMut(&Caught) -> bool) -> Caught {
        let mut trap = self.set_trap(point);
        loop {
            let caught = trap.recv().await.expect("the trap stays set");
            if is_meant(&caught) {
                return caught;
            }
        }
    }

    /// Whether the committed offsets add up to the input so far.
    pub fn has_committed_all_fed(&self) -> bool {
        let mut by_partition = BTreeMap::new();
        let transcript = &self.served.aim.lock().transcript;
        for ((_, place), offset) in &transcript.commits {
            if self.options().is_input(place.topic()) {
                let slowest = by_partition.entry(place).or_insert(*offset);
                *slowest = (*slowest).min(*offset);
            }
        }
        self.is_fed()
            && by_partition.into_values().fold(0, i64::saturating_add) >= self.fed.get() as i64
    }

    /// The coordinator of `group`, which is moved if it leads the first partition of `topic`. If the
    /// commit were lost together with the write, the program would repeat both, and pass.
    async fn spare_coordinator(&self, group: &str, topic: &str) -> Result<Option<NodeId>, String> {
        let role = format!("group:{group}");
        let find = |role: &str| self.served.find(role).map(|member| member.node_id());
        let coordinator = || find(&role).map_err(|error| error.message);

        // A topic that no --output names is created by the program's first write.
        let leader = format!("leader:{topic}-0");
        if !self.wait(2 * BATCHING, || find(&leader).is_ok()).await {
            return Ok(None);
        }

        if find(&leader).ok() == Some(coordinator()?) {
            let request = json!({ "kind": "move", "node": role }).to_string();
            let fields = Fields::from_json(request.as_bytes()).expect("it is a flat object");
            self.is_quiet.set(false);
            self.served
                .cause(fields)
                .await
                .map_err(|error| error.message)?;
        }
        coordinator().map(Some)
    }

    /// Causes the fault at the exchange that is `caught`, and returns when it is over.
    async fn strike(&self, strike: &Strike, caught: Caught) -> Result<(), String> {
        self.mark_struck();
        self.is_striking.set(true);

        let peer = caught.peer;
        let node = self
            .served
            .find(&caught.node.to_string())
            .map_err(|error| error.message)?;
        match strike.fault {
            Fault::KillAfterFetch => self.kill_at(caught, "as a fetch brings records").await?,
            Fault::KillAfterProduce => {
                self.kill_at(caught, "right after a write is stored")
                    .await?
            }
            Fault::KillAfterCommit => self.kill_at(caught, "right after a commit").await?,
            Fault::KillBeforeCommit => self.kill_at(caught, "before its commit arrives").await?,
            Fault::KillBeforeProduce => {
                self.served.note(format!("a write of {peer} is held up"));
                self.wait(UNTIL_AUTO_COMMIT, || self.has_committed_all_fed())
                    .await;
                self.kill_at(caught, "before its write arrives").await?;
            }
            Fault::RollingDeploy => self.terminate_at(caught).await?,
            Fault::FreezeAfterFetch | Fault::FreezeAfterProduce | Fault::FreezeAfterCommit => {
                self.freeze_at(caught).await;
            }
            Fault::RefusedWrite => {
                self.served
                    .note("one write gets an error that clients do not retry");
                caught.release_for(
                    strike.topic.clone(),
                    Effect::Fail(ErrorCode::TopicAuthorizationFailed),
                );
            }
            Fault::RetriedWrite => {
                self.served
                    .note("one write is slow, and gets an error that clients retry");
                self.sleep(UNTIL_LATER_WRITES).await;
                caught.release_for(
                    strike.topic.clone(),
                    Effect::Fail(ErrorCode::NotEnoughReplicas),
                );
            }
            Fault::LostReply => {
                self.served
                    .note("a write is stored, and its connection breaks before the reply");
                caught.release(Effect::DropReply);
            }
            Fault::LostLeader => self.depose(&node, caught).await?,
            Fault::LostCoordinator => {
                self.served.note(format!(
                    "n{} is killed before a commit arrives",
                    caught.node
                ));
                node.kill(SHORT_OUTAGE);
                caught.release(Effect::DropRequest);
                self.served.until_healthy().await?;
            }
            other => unreachable!("{other:?} has no point on the wire"),
        }

        self.is_striking.set(false);
        self.mark_progress();
        Ok(())
    }

    async fn kill_at(&self, caught: Caught, moment: &str) -> Result<(), String> {
        let peer = self.kill(caught.peer.copy);
        self.served.note(format!("{peer} is killed {moment}"));
        caught.release(Effect::DropRequest);

        self.clear_away(peer).await?;
        self.start(peer.copy)
    }

    /// Stops a service while a write is slow. The write arrives if the service waits for it.
    async fn terminate_at(&self, caught: Caught) -> Result<(), String> {
        let copy = caught.peer.copy;
        self.served
            .note(format!("a write of {} is held up", caught.peer));
        self.sleep(UNTIL_LATER_WRITES / 4).await;

        let mut held = Some(caught);
        let arriving = async {
            self.sleep(UNTIL_LATER_WRITES).await;
            held = None;
            pending().await
        };
        let peer = select! {
            peer = self.terminate(copy, self.pause()) => peer,
            never = arriving => never,
        };
        if let Some(caught) = held {
            caught.release(Effect::DropRequest);
        }

        self.clear_away(peer).await?;
        self.start(copy)
    }

    /// The program finds the reply when it wakes, and believes that it still has its partitions.
    async fn freeze_at(&self, caught: Caught) {
        let peer = caught.peer;
        self.with_process(peer.copy, Process::freeze);
        self.served
            .note(format!("{peer} is frozen, and its session ends"));
        drop(caught);

        self.expel(peer).await;
        let has_others = self.options().copies > 1;
        self.sleep(if has_others {
            UNTIL_TAKEOVER
        } else {
            SHORT_OUTAGE
        })
        .await;

        self.with_process(peer.copy, Process::thaw);
        self.served.note(format!("{peer} wakes"));
    }

    /// Cuts a leader off from the other nodes just before a write, until they have replaced it.
    async fn depose(&self, leader: &Cluster, caught: Caught) -> Result<(), String> {
        let args = Args::new()
            .with("us", CUT_MAX.as_micros() as u64)
            .with("other", -1)
            .with("way", "both");
        let cut = plan::Fault::new(0, "node-cut", args).on_machine(leader.machine());
        self.served.spawn_fault(cut.act(&self.served.cluster));
        self.served
            .note(format!("n{} is cut off from the other nodes", caught.node));
        self.sleep(POLL_INTERVAL).await;
        drop(caught);

        while leader
            .metadata()
            .with_image(|image| image.is_active(leader.node_id()))
        {
            self.sleep(POLL_INTERVAL).await;
        }

        self.served
            .note(format!("n{} is connected again", leader.node_id()));
        self.served.cluster.repair();
        self.served.until_healthy().await
    }

    /// Writes some input once more, in a transaction that is aborted. It comes last, so that all
    /// other records keep their offsets.
    pub async fn abort_input(&self) -> Result<(), String> {
        self.start_all().await?;
        self.feed_until(WAVES).await?;

        self.mark_struck();
        self.served
            .note("copies of the first input records are written in a transaction");

        let aborting = async {
            let config = TransactionConfig::new("milena-sim");
            let mut producer = TransactionalProducer::init(&self.client, config).await?;
            let mut transaction = producer.begin().await?;
            for record in &self.records[..self.trial.input.count_before(1)] {
                drop(transaction.send(record.clone()).await?);
            }
            transaction.flush().await?;
            transaction.abort().await
        };
        let failed = |error: TransactionError| format!("no transaction can be aborted: {error}");
        aborting.await.map_err(failed)?;

        self.served.note("the transaction is aborted");
        self.mark_progress();
        Ok(())
    }

    /// The round in which the program is down, and the first record that it has not read expires.
    pub async fn delete_unread_input(&self, baseline: &Baseline) -> Result<Verdict, String> {
        self.start_all().await?;
        self.feed_until(WAVES / 2).await?;
        let before = self.until_committed(baseline).await?;

        self.is_quiet.set(false);
        let peers: Vec<_> = (0..self.options().copies)
            .map(|copy| self.kill(copy))
            .collect();
        self.served.note("the program is stopped");
        for peer in &peers {
            self.clear_away(*peer).await?;
        }
        let unread = &self.trial.input.records[self.fed.get()..];
        self.feed_at_once(WAVES).await?;

        let mut new_starts = BTreeMap::new();
        for record in unread {
            let log = before
                .logs
                .iter()
                .find(|log| log.place.partition == record.partition);
            let mut committed = before.transcript.commits.keys();
            if let Some(log) = log.filter(|log| committed.any(|(_, place)| *place == log.place)) {
                new_starts.insert(log.place.partition.clone(), Offset(log.end + 1));
            }
        }
        if new_starts.is_empty() {
            return Ok(Verdict::Missed);
        }

        let deleted = self.client.delete_records(&new_starts).await;
        deleted.map_err(|error| format!("the input cannot be deleted: {error}"))?;
        self.served
            .note("retention deletes the oldest unread record of each partition");

        for peer in peers {
            self.start(peer.copy)?;
        }
        self.judge_gap(baseline).await
    }
}
