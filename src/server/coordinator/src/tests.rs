//! Tests of the runtime with a small core, on a log that each test controls. Tasks run and time
//! passes only when a test says so.

mod board;
mod world;

use std::task::Poll;
use std::time::Duration;

use milena_machine::Decide;
use milena_types::{ErrorCode, Offset};

use crate::batches::DECISION_BYTES_MAX;
use board::{Asked, Board, Said};
use world::{Pending, World, poll};

const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

fn done(mut pending: Pending) -> Result<Said, ErrorCode> {
    match poll(pending.as_mut()) {
        Poll::Ready(answer) => answer,
        Poll::Pending => panic!("the request is not answered"),
    }
}

fn waits(pending: &mut Pending) -> bool {
    poll(pending.as_mut()).is_pending()
}

fn text(value: &str) -> Result<Said, ErrorCode> {
    Ok(Said::Value(Some(value.to_owned())))
}

#[test]
fn replies_wait_for_the_commit_of_everything_that_they_depend_on() {
    let (world, board) = World::serving();
    assert_eq!(
        done(world.call(&board, Board::get("a"))),
        Ok(Said::Value(None))
    );

    let mut write = world.call(&board, Board::set("a", "1"));
    let mut read = world.call(&board, Board::get("a"));
    assert!(waits(&mut write) && waits(&mut read));
    assert_eq!(
        world.with(|state| state.jobs.len()),
        0,
        "jobs wait for the commit too"
    );
    world.commit();
    assert_eq!(done(write), Ok(Said::Done));
    assert_eq!(done(read), text("1"));
    assert_eq!(world.with(|state| state.jobs.clone()), ["a"]);
}

#[test]
fn an_inspection_waits_neither_for_a_commit_nor_for_a_load() {
    let (world, board) = World::serving();
    let inspect = |coordinator: &crate::Coordinator<board::Rules>| {
        let mut result = Box::pin(coordinator.inspect(|board| board.next_deadline().is_some()));
        world.settle();
        poll(result.as_mut())
    };
    assert_eq!(inspect(&board), Poll::Ready(Some(false)));

    let mut write = world.call(&board, Board::set("a", "1"));
    let _ring = world.call(&board, Asked::Ring);
    assert_eq!(inspect(&board), Poll::Ready(Some(true)));
    assert!(waits(&mut write));

    world.commit();
    world.elect();
    world.with(|state| state.reads_hang = true);
    assert_eq!(inspect(&board), Poll::Ready(None));
    assert_eq!(inspect(&world.start()), Poll::Ready(None));
}

#[test]
fn requests_that_wait_together_share_an_append() {
    let (world, board) = World::serving();
    let sent: Vec<Pending> = (0..20)
        .map(|i| world.send(&board, Board::set(&i.to_string(), "x")))
        .collect();
    world.settle();
    world.commit();
    assert!(
        sent.into_iter()
            .all(|answer| done(answer) == Ok(Said::Done))
    );
    assert_eq!(
        world.with(|state| (state.appends, state.log.len(), state.end)),
        (1, 1, Offset(20))
    );
}

#[test]
fn a_request_can_be_answered_by_a_later_one() {
    let (world, board) = World::serving();
    let mut waiting = world.call(&board, Board::wait_for("a"));
    assert!(waits(&mut waiting));
    let write = world.call(&board, Board::set("a", "1"));
    assert!(waits(&mut waiting), "the record is not committed");
    world.commit();
    assert_eq!((done(waiting), done(write)), (text("1"), Ok(Said::Done)));
}

#[test]
fn a_dropped_future_does_not_cancel_its_request() {
    let (world, board) = World::serving();
    drop(world.send(&board, Board::set("a", "1")));
    world.settle();
    world.commit();
    assert_eq!(done(world.call(&board, Board::get("a"))), text("1"));
}

#[test]
fn acknowledged_records_survive_a_failover_and_all_others_are_refused() {
    let (world, board) = World::serving();
    let write = world.call(&board, Board::set("a", "1"));
    world.commit();
    assert_eq!(done(write), Ok(Said::Done));

    let lost = world.call(&board, Board::set("a", "2"));
    let waiting = world.call(&board, Board::wait_for("b"));
    world.elect();
    for refused in [lost, waiting, world.call(&board, Board::get("a"))] {
        assert_eq!(done(refused), Err(ErrorCode::NotCoordinator));
    }

    let next = world.start();
    world.settle();
    assert_eq!(done(world.call(&next, Board::get("a"))), text("1"));
}

#[test]
fn a_coordinator_that_is_stopped_refuses_all_requests() {
    let (world, board) = World::serving();
    let waiting = world.call(&board, Board::wait_for("b"));
    let queued = world.send(&board, Board::get("a"));
    board.stop();
    world.settle();
    for refused in [waiting, queued, world.call(&board, Board::get("a"))] {
        assert_eq!(done(refused), Err(ErrorCode::NotCoordinator));
    }
}

#[test]
fn loaded_records_are_not_shown_before_they_are_committed() {
    let (world, board) = World::serving();
    let _write = world.call(&board, Board::set("a", "1"));
    board.stop();
    world.settle();

    let next = world.start();
    world.settle();
    let mut read = world.call(&next, Board::get("a"));
    assert!(waits(&mut read));
    world.commit();
    assert_eq!(done(read), text("1"));
}

#[test]
fn requests_are_refused_during_the_load_but_information_is_kept() {
    let (world, board) = World::serving();
    let _write = world.call(&board, Board::set("a", "1"));
    world.commit();
    board.stop();
    world.with(|state| state.reads_hang = true);

    let next = world.start();
    next.inform(Board::set("b", "2"));
    world.settle();
    assert_eq!(
        done(world.call(&next, Board::get("a"))),
        Err(ErrorCode::CoordinatorLoadInProgress)
    );
    world.with(|state| state.reads_hang = false);
    world.settle();
    world.commit();
    assert_eq!(done(world.call(&next, Board::get("a"))), text("1"));
    assert_eq!(done(world.call(&next, Board::get("b"))), text("2"));
}

#[test]
fn a_failed_load_is_tried_again() {
    let (world, board) = World::serving();
    let _write = world.call(&board, Board::set("a", "1"));
    world.commit();
    board.stop();
    world.with(|state| state.unreadable = Some("a read error"));
    let next = world.start();
    world.settle();

    for _ in 0..5 {
        assert_eq!(
            done(world.call(&next, Board::get("a"))),
            Err(ErrorCode::CoordinatorLoadInProgress)
        );
        world.pass(Duration::from_secs(10));
    }

    assert_eq!(
        world.with(|state| state.loads),
        1 + 6,
        "it tries again after each pause"
    );
    world.with(|state| state.unreadable = None);
    world.pass(Duration::from_secs(10));
    assert_eq!(done(world.call(&next, Board::get("a"))), text("1"));
}

#[test]
fn a_node_that_does_not_lead_yet_waits_for_its_partition() {
    let (world, _) = World::serving();
    world.elect();
    world.change(|state| state.leads = false);
    let board = world.start();
    world.settle();
    assert_eq!(
        done(world.call(&board, Board::get("a"))),
        Err(ErrorCode::CoordinatorLoadInProgress)
    );
    world.change(|state| state.leads = true);
    assert_eq!(
        done(world.call(&board, Board::get("a"))),
        Ok(Said::Value(None)),
        "no time has passed"
    );
}

#[test]
fn after_a_failed_append_the_state_is_loaded_again() {
    let (world, board) = World::serving();
    let write = world.call(&board, Board::set("a", "1"));
    world.commit();
    assert_eq!(done(write), Ok(Said::Done));
    world.with(|state| state.fails_once = true);
    board.inform(Board::set("b", "2"));

    let failed = world.call(&board, Board::set("a", "3"));
    assert_eq!(done(failed), Err(ErrorCode::NotCoordinator));
    world.pass(Duration::from_secs(1));
    world.commit();
    assert_eq!(done(world.call(&board, Board::get("a"))), text("1"));
    assert_eq!(
        done(world.call(&board, Board::get("b"))),
        text("2"),
        "information is not lost"
    );
}

#[test]
fn while_the_disk_is_full_requests_are_refused_without_effect() {
    let (world, board) = World::serving();
    world.with(|state| state.is_full = true);
    assert_eq!(
        done(world.call(&board, Board::set("a", "1"))),
        Err(ErrorCode::NotCoordinator)
    );
    assert_eq!(
        done(world.call(&board, Board::set("a", "1"))),
        Err(ErrorCode::CoordinatorLoadInProgress)
    );
    world.with(|state| state.is_full = false);
    world.pass(Duration::from_secs(1));
    assert_eq!(
        done(world.call(&board, Board::get("a"))),
        Ok(Said::Value(None))
    );
}

#[test]
fn records_of_others_in_the_log_are_loaded() {
    let (world, board) = World::serving();

    // an administrator's client can write to internal topics
    let other = world.start();
    world.settle();
    let _written = world.call(&other, Board::set("a", "1"));
    other.stop();

    let write = world.call(&board, Board::set("b", "2"));
    assert_eq!(
        done(write),
        Err(ErrorCode::NotCoordinator),
        "it was computed without the other record"
    );
    world.pass(Duration::from_secs(1));
    world.commit();
    assert_eq!(done(world.call(&board, Board::get("a"))), text("1"));
}

#[test]
fn a_slow_commit_is_an_error_but_the_state_goes_on() {
    let (world, board) = World::serving();
    let mut write = world.call(&board, Board::set("a", "1"));
    world.pass(COMMIT_TIMEOUT / 2);
    let mut later = world.call(&board, Board::set("b", "1"));
    assert!(waits(&mut write));
    world.pass(COMMIT_TIMEOUT / 2);
    assert_eq!(done(write), Err(ErrorCode::CoordinatorNotAvailable));
    assert!(waits(&mut later));
    world.commit();
    assert_eq!(done(later), Ok(Said::Done));
    assert_eq!(done(world.call(&board, Board::get("a"))), text("1"));
    assert_eq!(world.with(|state| state.loads), 1);
}

#[test]
fn deadlines_of_the_core_are_met() {
    let (world, board) = World::serving();
    assert_eq!(done(world.call(&board, Asked::Ring)), Ok(Said::Done));
    world.pass(Duration::from_millis(999));
    assert_eq!(
        done(world.call(&board, Board::get("rung"))),
        Ok(Said::Value(None))
    );
    world.pass(Duration::from_millis(1));
    world.commit();
    assert_eq!(done(world.call(&board, Board::get("rung"))), text("yes"));
}

#[test]
fn a_request_with_too_many_bytes_is_refused_alone_if_it_only_writes() {
    let (world, board) = World::serving();
    let half = "x".repeat(DECISION_BYTES_MAX / 2);
    let texts =
        |names: [&str; 2]| Asked::Set(names.map(|name| (name.to_owned(), half.clone())).to_vec());
    assert_eq!(
        done(world.call(&board, texts(["a", "b"]))),
        Err(ErrorCode::UnknownServerError)
    );
    assert_eq!(
        done(world.call(&board, Board::get("a"))),
        Ok(Said::Value(None))
    );
    assert_eq!(world.with(|state| state.loads), 1);

    // information is written in several batches
    board.inform(texts(["a", "b"]));
    world.settle();
    world.commit();
    assert!(matches!(
        done(world.call(&board, Board::get("b"))),
        Ok(Said::Value(Some(_)))
    ));

    // what is waiting would be answered although nothing was written
    let waiting = world.call(&board, Board::wait_for("awaited"));
    assert_eq!(
        done(world.call(&board, texts(["awaited", "b"]))),
        Err(ErrorCode::UnknownServerError)
    );
    assert_eq!(done(waiting), Err(ErrorCode::NotCoordinator));
    world.pass(Duration::from_secs(1));
    assert_eq!(
        done(world.call(&board, Board::get("awaited"))),
        Ok(Said::Value(None))
    );
}

#[test]
fn requests_that_wait_for_an_event_take_no_room_from_others() {
    let (world, board) = World::serving();
    let mut waiting = Vec::new();
    for _ in 0..101 {
        waiting.extend((0..1_000).map(|_| world.send(&board, Board::wait_for("a"))));
        assert_eq!(
            done(world.call(&board, Board::get("b"))),
            Ok(Said::Value(None))
        );
    }
    assert!(waiting.iter_mut().all(waits));
}

#[test]
fn a_decision_that_breaks_an_invariant_is_not_written_and_the_state_is_loaded_again() {
    milena_probe::survive_violations(|_| {});
    let (world, board) = World::serving();
    let _write = world.call(&board, Board::set("a", "1"));
    world.commit();

    let refused = world.call(&board, Board::set("a", "poison"));
    assert_eq!(done(refused), Err(ErrorCode::NotCoordinator));
    assert_eq!(world.with(|state| state.end), Offset(1));

    world.pass(Duration::from_secs(1));
    assert_eq!(done(world.call(&board, Board::get("a"))), text("1"));
}
