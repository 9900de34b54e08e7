//! The final checks of transactions: those of crashed producers end in time, one that waits for a
//! partition holds up no other, all input is processed, and everything is read back.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_client::{
    ClientError, Isolation, OffsetSpec, ProducerRecord, TransactionError, TransactionFilter,
    TransactionState, TransactionalProducer,
};
use milena_types::{Offset, TopicPartition};

use super::wait::{TIMEOUT, in_time, last_client, until};
use crate::observation::{CommittedRead, OfTransaction};
use crate::plan::act::VOTERS;
use crate::plan::transactions::{INPUT, LAST_TIMEOUT, OUTPUT, PARTITIONS, SETUP};
use crate::plan::typed::Arguments;
use crate::plan::{Plan, PlanPartition};
use crate::workload::RunContext;
use crate::workload::operation::transaction::transactions::SetupArgs;
use crate::workload::transaction::application::{Application, GROUP, config, machines};
use crate::workload::transaction::{AGAIN, Actor, named};

/// How much longer than its timeout a transaction may stay open in a healthy cluster. It is well
/// below the 30 s after which brokers give up a request.
const GRACE: Duration = Duration::from_secs(10);
/// A partition that needs all its replicas.
const STUCK: PlanPartition = PlanPartition {
    topic: 4_003,
    partition: 0,
};
/// Two transactional ids with the same hash, and so with the same coordinator.
const NEIGHBORS: [&str; 2] = ["Aa", "BB"];

/// The result of a check: what is not yet as it must be, if anything.
type Problem = Result<Option<String>, ClientError>;

/// Kills all applications, and requires that their transactions end. This comes before the last
/// restart of the nodes, which would hide a coordinator that has stopped working.
pub(super) async fn transactions_end(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if !plan.has_transactions() {
        return Ok(());
    }

    let actor = &Actor::new(context, &last_client(context).0);
    for machine in machines(context) {
        machine.kill();
    }

    wait(actor, TIMEOUT, || out_of_sync(actor)).await?;
    wait(actor, plan.transaction_timeout() + GRACE, || open(actor)).await
}

/// Requires that a transaction takes a record, and that the next producer with its id can abort it,
/// for which its marker must be written.
pub(super) async fn finish_transaction(context: &RunContext) -> Result<(), String> {
    const ID: &str = "outage";
    let actor = &Actor::new(context, &last_client(context).0);

    let open_and_abort = || async move {
        let mut result = leave_open(actor, ID, OUTPUT).await;
        if result.is_ok() {
            let successor = TransactionalProducer::init(&actor.client, config(ID, LAST_TIMEOUT));
            result = successor.await.map(drop);
        }
        Ok(result
            .err()
            .map(|error| format!("a transaction does not end: {error}")))
    };
    wait(actor, TIMEOUT, open_and_abort).await
}

/// Processes the rest of the input, and reads everything.
pub(super) async fn check_transactions(context: &RunContext, plan: &Plan) -> Result<(), String> {
    let Some(setup) = plan.acts.iter().find(|act| act.kind == SETUP) else {
        return Ok(());
    };

    let actor = &Actor::new(context, &last_client(context).0);
    transactions_end(context, plan).await?;

    let can_spare_a_node = plan.nodes == 3
        && plan.acts.iter().all(|act| act.kind != VOTERS)
        && !context.cluster.excuses.now().is_repairing(None);
    if can_spare_a_node && SetupArgs::of(&setup.args).stuck {
        stuck_partition(actor).await?;
        transactions_end(context, plan).await?;
    }

    let what = "the records of transactions";
    let read_input = async || read_all(actor, &INPUT).await;
    let input = in_time(true, &actor.runtime, what, read_input).await?;

    let application = Application {
        config: config("last", LAST_TIMEOUT),
        processes: true,
        is_bulk: false,
        is_classic: true,
        pause_us: 0,
    };
    application.boot(context);
    wait(actor, TIMEOUT, || unprocessed(actor, &input)).await?;
    transactions_end(context, plan).await?;

    let asked = context.judge.tick();
    let read_everything = async || read_all(actor, &PARTITIONS).await;
    let reads = in_time(true, &actor.runtime, what, read_everything).await?;
    actor.report(OfTransaction::End { asked, reads });
    actor.did("transactions: read everything");
    Ok(())
}

/// Waits until `check` finds no problem, for at most `limit`. An error counts as a problem.
async fn wait<F: Future<Output = Problem>>(
    actor: &Actor,
    limit: Duration,
    check: impl Fn() -> F,
) -> Result<(), String> {
    let world = &actor.context.cluster.world;
    let deadline = world.now() + limit;
    while let Some(what) = check()
        .await
        .unwrap_or_else(|error| Some(error.to_string()))
    {
        if world.now() >= deadline {
            return Err(format!("{what}, {limit:?} after all faults were repaired"));
        }
        world.sleep(AGAIN * 2).await;
    }
    Ok(())
}

/// The partitions of transactions that exist, and whether all replicas of each are in sync.
async fn existing(actor: &Actor) -> Result<Vec<(PlanPartition, bool)>, ClientError> {
    let metadata = actor.client.list_topics().await?;
    let plan = actor.context.cluster.plan();

    let mut found = Vec::new();
    for tp in plan.transaction_partitions().chain([STUCK]) {
        if let Some(topic) = metadata.topics.get(&tp.topic())
            && let Some(partition) = topic.partitions.get(&tp.index())
        {
            let has_leader = partition.leader.get() >= 0;
            let has_full_isr = partition.isr.len() == partition.replicas.len();
            found.push((tp, has_leader && has_full_isr));
        }
    }
    Ok(found)
}

/// A partition of which not all replicas are in sync.
async fn out_of_sync(actor: &Actor) -> Problem {
    let behind = existing(actor)
        .await?
        .into_iter()
        .find(|(_, is_in_sync)| !is_in_sync);
    Ok(behind.map(|(tp, _)| format!("not all replicas of {tp} are in sync")))
}

/// A transaction that is open, according to its coordinator or a partition.
async fn open(actor: &Actor) -> Problem {
    let mut filter = TransactionFilter::default();
    filter.states = vec![
        TransactionState::Ongoing,
        TransactionState::PrepareCommit,
        TransactionState::PrepareAbort,
    ];
    if let Some(open) = actor.client.list_transactions(&filter).await?.first() {
        return Ok(Some(format!(
            "the transaction of {} is in state {}",
            open.id, open.state
        )));
    }

    let existing = existing(actor).await?;
    let partitions = existing.into_iter().map(|(tp, _)| named(tp)).collect();
    unstable(actor, partitions).await
}

/// A partition whose last stable offset is below its high watermark.
async fn unstable(actor: &Actor, partitions: BTreeSet<TopicPartition>) -> Problem {
    let ends = actor
        .client
        .partition_offsets(&partitions, OffsetSpec::Latest, Isolation::ReadUncommitted)
        .await?;
    let stable = actor
        .client
        .partition_offsets(&partitions, OffsetSpec::Latest, Isolation::ReadCommitted)
        .await?;

    for ((tp, end), stable) in ends.into_iter().zip(stable.into_values()) {
        let end = end?.offset;
        let stable = stable?.offset;
        if stable < end {
            return Ok(Some(format!(
                "the last stable offset of {tp} is {stable}, below its high watermark {end}"
            )));
        }
    }

    Ok(None)
}

/// A record of `input` whose offset the group has not committed.
async fn unprocessed(actor: &Actor, input: &[CommittedRead]) -> Problem {
    let committed = actor
        .client
        .committed_offsets(&[GROUP])
        .await?
        .remove(GROUP)
        .transpose()?
        .unwrap_or_default();

    for read in input {
        let Some(last) = read.records.last() else {
            continue;
        };

        let tp = read.tp;
        let offset = last.0;
        let next = committed.get(&named(tp));
        if next.is_none_or(|next| next.offset <= offset) {
            return Ok(Some(format!(
                "the record at {tp}@{offset} is not processed"
            )));
        }
    }

    Ok(None)
}

async fn read_all(
    actor: &Actor,
    partitions: &[PlanPartition],
) -> Result<Vec<CommittedRead>, ClientError> {
    let mut reads = Vec::new();
    for tp in partitions {
        let end = actor
            .client
            .list_offsets(
                &tp.topic(),
                tp.index(),
                OffsetSpec::Latest,
                Isolation::ReadCommitted,
            )
            .await?;

        let mut position = Offset::ZERO;
        while position < end.offset {
            let read = actor.read(*tp, position, 100_000).await?;
            if read.next == position {
                // a follower learns the high watermark later
                actor.runtime.sleep(AGAIN).await;
            }

            position = read.next;
            reads.push(read);
        }
    }

    Ok(reads)
}

/// Two transactions of one coordinator time out while a node is down. The marker of the first
/// cannot be written, and the second must end all the same.
async fn stuck_partition(actor: &Actor) -> Result<(), String> {
    let context = &actor.context;
    let cluster = &actor.context.cluster;
    let configs = [("min.insync.replicas", "3".to_owned())];
    let created = actor
        .runtime
        .timeout(TIMEOUT, actor.create(STUCK, &configs))
        .await;
    created.map_err(|_| format!("the topic of {STUCK} cannot be created"))?;

    for (id, tp) in NEIGHBORS.into_iter().zip([STUCK, OUTPUT]) {
        let try_to_open = || async move {
            let result = leave_open(actor, id, tp).await;
            Ok(result.err().map(|error| error.to_string()))
        };
        wait(actor, TIMEOUT, try_to_open).await?;
    }

    let node = cluster
        .members()
        .nth(actor.runtime.random_below(3) as usize)
        .expect("there are three nodes");
    node.kill(TIMEOUT * 2);

    let ended = wait(actor, TIMEOUT, || unstable(actor, [named(OUTPUT)].into())).await;
    ended.map_err(|what| format!("while another transaction waits for a partition, {what}"))?;

    let first = actor.client.describe_transaction(NEIGHBORS[0]).await;
    if first.is_ok_and(|first| first.state == TransactionState::PrepareAbort) {
        actor.did("transactions: ended beside a stuck one");
    }

    node.end_downtime();
    until(context, "a node that was killed does not serve", || {
        cluster.serves()
    })
    .await
}

/// Writes a record in a transaction, on a machine that then crashes.
async fn leave_open(
    actor: &Actor,
    id: &'static str,
    tp: PlanPartition,
) -> Result<(), TransactionError> {
    let machine = actor.context.cluster.world.node("crashing");
    machine.boot_idle();
    let own = Actor::on(
        &actor.context,
        &machine.runtime().expect("it was booted"),
        machine.clone(),
    );

    let written = async {
        let mut producer =
            TransactionalProducer::init(&own.client, config(id, LAST_TIMEOUT)).await?;
        let mut write = async || {
            let mut transaction = producer.begin().await?;
            let record = ProducerRecord::new(tp.topic(), "aborted").partition(tp.index());
            let delivery = transaction.send(record).await?;
            delivery.await?;
            Ok::<(), TransactionError>(())
        };

        // The id may expire while a new client looks for a broker that answers.
        match write().await {
            Err(error) if error.is_retriable() => write().await,
            result => result,
        }
    };

    // the task that would abort the dropped transaction has not run yet
    let written = written.await;
    machine.kill();
    written
}
