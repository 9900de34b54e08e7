//! Tests of applications as users write them: what fails, what is reported, and what replays.

use std::fs;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_sim::app::{Error, Failure, Process, Simulation};

/// The first lines of a plan for [`small`].
const CALM: &str =
    "milena-plan form=2\nworld seed=1 safety_ms=6000\nservice kind=app instances=1\n";

/// One broker and one machine, which runs `program`.
fn small<S, Fut>(program: impl Fn(Process, Arc<S>) -> Fut + Send + Sync + 'static) -> Simulation<S>
where
    S: Default + Send + Sync + 'static,
    Fut: Future<Output = Result<(), Error>> + Send + 'static,
{
    Simulation::with_state(S::default)
        .nodes(1)
        .machines(1, program)
        .faults_for(Duration::from_secs(1))
}

async fn idle(_: Process, _: Arc<()>) -> Result<(), Error> {
    std::future::pending().await
}

async fn pass<S>(_: Process, _: Arc<S>) -> Result<(), Error> {
    Ok(())
}

/// The failure of a machine that calls `code`, without faults.
fn failure_of(code: impl Fn(&Process) + Send + Sync + 'static) -> Failure {
    let simulation = small(move |process, state| {
        code(&process);
        idle(process, state)
    });
    simulation.plan(CALM).find_failure(pass).expect("it fails")
}

fn counts_its_starts() -> Simulation<AtomicU64> {
    small(|_, starts: Arc<AtomicU64>| async move {
        starts.fetch_add(1, Ordering::Relaxed);
        std::future::pending().await
    })
}

async fn started_once(process: Process, starts: Arc<AtomicU64>) -> Result<(), Error> {
    process.runtime().sleep(Duration::from_millis(200)).await;
    assert!(starts.load(Ordering::Relaxed) <= 1, "it has restarted");
    Ok(())
}

#[test]
fn a_failure_is_shrunk_saved_and_replayed() {
    let failure = counts_its_starts().find_failure(started_once).unwrap();
    assert_eq!(failure.rule, "check");

    let faults = failure
        .plan
        .lines()
        .filter(|line| line.starts_with("fault"));
    let faults: Vec<&str> = faults.collect();
    assert!(
        matches!(faults[..], [fault] if fault.contains("machine=app1")),
        "{failure}"
    );

    let text = failure.to_string();
    assert!(text.starts_with(&format!("seed {}: ", failure.seed)));
    assert!(text.contains("shrunk to 1 of"), "{text}");
    assert!(text.contains("--exact app::a_failure_is_shrunk_saved_and_replayed"));
    let page = fs::read_to_string(failure.page.unwrap()).unwrap();
    assert!(page.contains("it has restarted"));

    let file = failure.plan_file.unwrap();
    let saved = fs::read_to_string(&file).unwrap();
    let again = counts_its_starts().plan(&saved).find_failure(started_once);
    let again = again.unwrap();
    assert_eq!((again.hash, again.message), (failure.hash, failure.message));

    // The simulator alone lacks the application.
    let said = crate::support::sim(&["replay", file.to_str().unwrap()], 1);
    assert!(said.contains("MILENA_SIM_PLAN=FILE"), "{said}");
}

#[test]
fn a_clean_stop_waits_only_for_a_process_that_handles_it() {
    let plan = format!("{CALM}fault at_us=5500000 kind=stop down_us=1000 machine=app1\n");
    for (handles, expected) in [(true, "start close start"), (false, "start start")] {
        let program = move |process: Process, steps: Arc<Mutex<Vec<&'static str>>>| async move {
            steps.lock().unwrap().push("start");
            if !handles {
                std::future::pending::<()>().await;
            }

            process.until_asked_to_stop().await;
            process.runtime().sleep(Duration::from_millis(100)).await;
            steps.lock().unwrap().push("close");
            Ok(())
        };

        small(program)
            .plan(&plan)
            .check(move |_, steps| async move {
                assert_eq!(steps.lock().unwrap().join(" "), expected);
                Ok(())
            });
    }
}

#[test]
fn a_check_that_hangs_ends_with_a_plan_and_the_errors_of_the_machines() {
    let simulation = small(|_, _| async { Err("no database".into()) });
    let simulation = simulation.timeout(Duration::from_secs(1));
    let failure = simulation.find_failure(idle).unwrap();

    assert_eq!(failure.rule, "hang");
    assert!(!failure.plan.contains("fault"), "{failure}");
    assert!(failure.plan_file.is_some());
    assert!(failure.message.ends_with(
        "the check does not end within 1s after all faults were repaired; \
         the last error of app1: no database"
    ));
}

#[test]
fn a_blocked_thread_ends_with_a_plan() {
    let blocks = |_, _: Arc<()>| async {
        loop {
            std::thread::park();
        }
    };
    let simulation = small(blocks).blocked_after(Duration::from_millis(300));
    let failure = simulation.find_failure(pass).unwrap();

    assert_eq!(failure.rule, "blocked");
    let saved = fs::read_to_string(failure.plan_file.unwrap()).unwrap();
    assert!(saved.ends_with(&failure.plan));
}

#[test]
fn the_runtime_of_tokio_is_an_escape() {
    let failure = failure_of(|_| drop(milena_host::current()));
    assert_eq!(failure.rule, "escape", "{failure}");
}

#[test]
fn a_thread_is_an_escape() {
    let failure = failure_of(|_| drop(std::thread::spawn(|| ())));
    assert_eq!(failure.rule, "escape", "{failure}");
    assert!(
        failure
            .message
            .contains("on app1, the code starts a thread")
    );
}

#[test]
#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
fn real_sockets_and_real_sleep_are_escapes() {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let opened_before = TcpStream::connect(address).unwrap();
    let (mut accepted, _) = listener.accept().unwrap();

    let connects = failure_of(move |_| drop(TcpStream::connect(address)));
    let writes = failure_of(move |_| drop((&opened_before).write(b"charge")));
    let sleeps = failure_of(|_| std::thread::sleep(Duration::from_millis(1)));
    for (failure, what) in [
        (connects, "a real socket"),
        (writes, "a real socket"),
        (sleeps, "sleeps in real time"),
    ] {
        assert_eq!(failure.rule, "escape", "{failure}");
        assert!(failure.message.contains(what), "{failure}");
    }

    // Nothing has reached the real server.
    listener.set_nonblocking(true).unwrap();
    assert!(listener.accept().is_err());
    accepted.set_nonblocking(true).unwrap();
    assert_eq!(accepted.read(&mut [0; 8]).unwrap_or(0), 0);
}

#[test]
fn state_that_outlives_a_run_is_reported_with_the_first_difference() {
    static STARTS: AtomicU64 = AtomicU64::new(0);

    let failure = failure_of(|process| {
        let number = STARTS.fetch_add(1, Ordering::Relaxed);
        process.note(format!("started run{number}"));
    });
    assert_eq!(failure.rule, "double-run");
    assert!(failure.message.contains("started run2"), "{failure}");
}

#[test]
fn the_clocks_of_std_follow_the_seed() {
    let program = |process: Process, state| {
        process.note(format!("started {:?}", std::time::SystemTime::now()));
        idle(process, state)
    };
    assert!(small(program).plan(CALM).find_failure(pass).is_none());
}

#[test]
fn an_invalid_simulation_is_refused() {
    let refuses = |build: fn() -> Simulation, what: &str| {
        let panic = std::panic::catch_unwind(|| build().check(pass)).unwrap_err();
        let message = panic.downcast::<String>().unwrap();
        assert!(message.contains(what), "{message}");
    };
    refuses(Simulation::new, "it needs 1 to 9 `machines`");
    refuses(|| small(idle).nodes(0), "`nodes=0` is out of range");
    refuses(|| small(idle).seeds(3..3), "3..3 has no seed");
    refuses(
        || small(idle).setting("num.partition", "3"),
        "did you mean `num.partitions`?",
    );
    refuses(
        || small(idle).machines(1, idle).plan(CALM),
        "the plan is of another test",
    );

    let failure = small(idle).topic("a b", 1).plan(CALM).find_failure(pass);
    assert_eq!(failure.unwrap().rule, "topics");
}

#[test]
#[cfg(feature = "streams")]
fn a_streams_application_counts_exactly_once_through_a_power_loss() {
    use milena_client::{Producer, ProducerConfig, ProducerRecord, TopicName};
    use milena_streams::{Builder, Guarantee, Serde, Streams, StreamsConfig};

    const CLICKS: i64 = 20;

    async fn count(process: Process, _: Arc<()>) -> Result<(), Error> {
        let topology = {
            let builder = Builder::new("counter");
            let clicks = builder.stream("clicks", Serde::string(), Serde::string());
            let counts = clicks.group_by_key().count("by-user");
            counts.to_stream().to("counts");
            builder.build()?
        };

        let mut config = StreamsConfig::default();
        config.guarantee = Guarantee::ExactlyOnce;
        let streams = Streams::start(&process.client(), topology, config).await?;
        Ok(streams.until_stopped().await?)
    }

    async fn click(process: Process, _: Arc<()>) -> Result<(), Error> {
        let producer = Producer::new(&process.client(), ProducerConfig::default());
        for _ in 0..CLICKS {
            let record = ProducerRecord::new(TopicName::new("clicks")?, "home").key("ann");
            producer.send(record).await?.await?;
            process.runtime().sleep(Duration::from_millis(150)).await;
        }
        Ok(())
    }

    let plan = CALM.replace("6000", "8000")
        + "fault at_us=7500000 kind=power down_us=100000 machine=app1\n";
    let simulation = small(count).topic("clicks", 1).topic("counts", 1);
    let simulation = simulation.input(click).plan(&plan);
    simulation.check(|process, _| async move {
        process.until_consumed("counter", "clicks").await?;
        let last = process.read("counts").await?.pop().unwrap();
        assert_eq!(last.value.unwrap()[..], CLICKS.to_be_bytes());
        Ok(())
    });
}

#[test]
fn the_tutorial_shows_the_code_that_is_tested() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/simulate/tutorial.md");
    let page = fs::read_to_string(path).unwrap();
    let code = include_str!("tutorial.rs");

    let blocks: Vec<&str> = page.split("```rust\n").skip(1).collect();
    assert!(!blocks.is_empty());
    for block in blocks {
        let (shown, _) = block.split_once("```").unwrap();
        assert!(code.contains(shown), "tutorial.rs lacks:\n{shown}");
    }
}
