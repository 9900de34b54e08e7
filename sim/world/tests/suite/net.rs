//! Every fault of the simulated network happens, and the order of data in a connection never
//! changes.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::time::Duration;

use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_runtime::{Connection, Lane, Open, Runtime, select};
use milena_world::{NetStats, Node, Ratio, Start, WINDOW, World, run, start};

const SECOND: Duration = Duration::from_secs(1);

/// A server that accepts connections and never reads.
fn holder() -> Start {
    start(|runtime: Runtime| async move {
        let mut listener = runtime.network.listen("0.0.0.0", 1).await.unwrap();
        let mut held = Vec::new();
        loop {
            if let Ok(connection) = listener.accept().await {
                held.push(connection);
            }
        }
    })
}

/// A server that returns what it reads.
fn echo() -> Start {
    start(|runtime: Runtime| async move {
        let mut listener = runtime.network.listen("", 1).await.unwrap();
        loop {
            let mut connection = listener.accept().await.unwrap();
            runtime.spawn(Lane::Data, "echo", async move {
                let mut buffer = [0; 1000];
                while let Ok(len @ 1..) = connection.read.read(&mut buffer).await {
                    if connection.write.write_all(&buffer[..len]).await.is_err() {
                        break;
                    }
                }
            });
        }
    })
}

/// A server at `srv:1`, and its client.
struct Rig {
    world: World,
    server: Node,
    client: Node,
    /// The runtime of the client.
    runtime: Runtime,
}

impl Rig {
    async fn connect(&self) -> Connection {
        self.runtime.network.connect("srv", 1).await.unwrap()
    }

    async fn refusal(&self, host: &str, port: u16) -> ErrorKind {
        kind(self.runtime.network.connect(host, port).await)
    }

    /// The next byte of `connection`; `None` if nothing happens for so many `seconds`.
    async fn next_byte(
        &self,
        connection: &mut Connection,
        seconds: u32,
    ) -> Option<Result<u8, ErrorKind>> {
        let reading = connection.read.read_u8();
        let read = self.runtime.timeout(SECOND * seconds, reading).await.ok()?;
        Some(read.map_err(|error| error.kind()))
    }

    /// Both ends of a connection to a port that the test serves itself.
    async fn both_ends(&self) -> (Connection, Connection) {
        let network = self.server.runtime().unwrap().network;
        let mut listener = network.listen("", 2).await.unwrap();
        let ours = self.runtime.network.connect("srv", 2).await.unwrap();
        (ours, listener.accept().await.unwrap())
    }

    fn block_replies(&self, is_blocked: bool) {
        let (server, client) = (&self.server, &self.client);
        self.world
            .link(server, client, |link| link.blocked = is_blocked);
    }
}

fn simulate<T: Send + 'static>(
    seed: u64,
    server_start: Start,
    test: impl AsyncFnOnce(Rig) -> T + Send + 'static,
) -> (T, NetStats) {
    let result = run(seed, SECOND * 10_000, async |world| {
        let server = world.node("srv");
        let client = world.node("cl");
        server.boot(server_start);
        client.boot_idle();
        world.sleep(SECOND).await;

        let rig = Rig {
            runtime: client.runtime().unwrap(),
            world,
            server,
            client,
        };
        test(rig).await
    });
    let stats = result.net.clone();
    (result.expect(), stats)
}

fn kind<T>(result: io::Result<T>) -> ErrorKind {
    result.err().expect("the call fails").kind()
}

#[test]
fn bytes_arrive_in_order_over_a_bad_link() {
    for seed in 0..5 {
        let ((), stats) = simulate(seed, echo(), async |rig| {
            let (server, client) = (&rig.server, &rig.client);
            rig.world.link(client, server, |link| {
                link.loss = Ratio::percent(20);
                link.bandwidth = Some(1_000_000);
            });
            rig.world
                .link(server, client, |link| link.loss = Ratio::percent(20));

            let data = Vec::from_iter((0..200_000_u32).map(|number| (number % 251) as u8));
            let sent = data.clone();
            let mut connection = rig.connect().await;
            client.spawn("send", async move {
                connection.write.write_all(&sent).await.unwrap()
            });

            let mut received = vec![0; 200_000];
            connection.read.read_exact(&mut received).await.unwrap();
            assert!(received == data);
        });
        assert!(stats.lost_segments > 0 && stats.segments > 5);
    }
}

#[test]
fn a_writer_waits_for_a_full_window() {
    let ((), stats) = simulate(1, holder(), async |rig| {
        let mut connection = rig.connect().await;
        let mut written = 0;
        let fill = async {
            loop {
                written += connection.write.write(&[0; 1000]).await.unwrap();
            }
        };
        assert!(rig.runtime.timeout(SECOND * 10, fill).await.is_err());
        assert_eq!(written, WINDOW as usize);
    });
    assert!(stats.window_full > 0);
}

#[test]
fn connects_may_fail_and_a_port_has_one_listener() {
    let ((), stats) = simulate(1, holder(), async |rig| {
        let network = &rig.runtime.network;
        let server = &rig.server;
        assert_eq!(rig.refusal("srv", 2).await, ErrorKind::ConnectionRefused);
        assert_eq!(rig.refusal("unknown", 1).await, ErrorKind::Other);

        rig.world.alias("broker.example", server);
        let connection = network.connect("broker.example", 1).await.unwrap();
        assert_eq!(connection.peer.port(), 1);
        let by_address = connection.peer.ip().to_string();
        network.connect(&by_address, 1).await.unwrap();

        let first = network.listen("localhost", 0).await.unwrap();
        let port = first.local_addr().port();
        assert_eq!(kind(network.listen("", port).await), ErrorKind::AddrInUse);
        drop(first);
        network.listen("cl", port).await.unwrap();
        let elsewhere = network.listen("srv", 5).await;
        assert_eq!(kind(elsewhere), ErrorKind::AddrNotAvailable);

        server.set_accept(|faults| faults.refuse = Ratio::ONE);
        assert_eq!(rig.refusal("srv", 1).await, ErrorKind::ConnectionRefused);
        server.set_accept(|faults| faults.refuse = Ratio::ZERO);

        // The answer is lost.
        rig.block_replies(true);
        assert_eq!(rig.refusal("srv", 1).await, ErrorKind::TimedOut);
        rig.world.heal_all();
        server.power_loss();
        assert_eq!(rig.refusal("srv", 1).await, ErrorKind::TimedOut);
        server.restart();
        rig.world.sleep(SECOND).await;
        rig.connect().await;

        // Its kernel lives.
        server.kill();
        assert_eq!(rig.refusal("srv", 1).await, ErrorKind::ConnectionRefused);
    });
    assert_eq!(stats.connect_timeouts, 2);
}

/// What a reader on the client sees if `end` happens to the server.
fn seen_after(end: fn(&Node), unread: bool) -> Option<Result<u8, ErrorKind>> {
    let (seen, _) = simulate(3, holder(), async move |rig| {
        let mut connection = rig.connect().await;
        if unread {
            connection.write.write_all(&[1; 100]).await.unwrap();
        }
        rig.world.sleep(SECOND).await;

        let server = rig.server.clone();
        rig.client.spawn("fault", async move { end(&server) });
        rig.next_byte(&mut connection, 60).await
    });
    seen
}

#[test]
fn a_killed_process_closes_its_connections_but_a_machine_without_power_does_not() {
    assert_eq!(
        seen_after(Node::kill, false),
        Some(Err(ErrorKind::UnexpectedEof)),
        "the kernel sends a FIN"
    );
    assert_eq!(
        seen_after(Node::kill, true),
        Some(Err(ErrorKind::ConnectionReset)),
        "data was unread: RST"
    );
    assert_eq!(
        seen_after(Node::power_loss, false),
        None,
        "half open: silence"
    );
    assert_eq!(seen_after(Node::power_loss, true), None);
    assert_eq!(seen_after(Node::pause, true), None);

    let back = |node: &Node| {
        node.power_loss();
        node.restart();
    };
    assert_eq!(seen_after(back, false), None, "an idle end never notices");
}

#[test]
fn a_half_open_connection_is_reset_once_the_machine_is_back_and_something_is_sent() {
    let ((), stats) = simulate(4, holder(), async |rig| {
        let mut connection = rig.connect().await;
        rig.server.power_loss();
        let written = connection.write.write_u8(1).await;
        written.expect("the link has no fault yet");
        let read = rig.next_byte(&mut connection, 61).await;
        assert_eq!(read, None, "silence while it is down");

        rig.server.restart();
        let reset = ErrorKind::ConnectionReset;
        assert_eq!(rig.next_byte(&mut connection, 60).await, Some(Err(reset)));
        assert_eq!(kind(connection.write.write_u8(1).await), reset);
    });
    assert_eq!((stats.half_open, stats.resets), (1, 1));
}

#[test]
fn such_a_reset_also_comes_if_the_way_back_is_repaired_last() {
    simulate(4, holder(), async |rig| {
        let mut connection = rig.connect().await;
        let block = |from: &Node, to: &Node, is_blocked| {
            rig.world.link(from, to, |link| link.blocked = is_blocked);
        };
        rig.server.power_loss();
        rig.server.restart();
        block(&rig.client, &rig.server, true);
        block(&rig.server, &rig.client, true);
        connection.write.write_u8(1).await.unwrap();

        block(&rig.client, &rig.server, false);
        block(&rig.server, &rig.client, false);
        let reset = ErrorKind::ConnectionReset;
        assert_eq!(rig.next_byte(&mut connection, 20).await, Some(Err(reset)));
    });
}

#[test]
fn a_one_way_partition_blocks_one_direction_and_senders_give_up_eventually() {
    let ((), stats) = simulate(1, echo(), async |rig| {
        let mut connection = rig.connect().await;
        rig.block_replies(true);
        connection.write.write_u8(7).await.unwrap();
        assert_eq!(rig.next_byte(&mut connection, 30).await, None);
        rig.block_replies(false);
        let byte = connection.read.read_u8().await.unwrap();
        assert_eq!(byte, 7, "held, not lost");

        rig.world.partition(&[rig.server], &[rig.client]);
        connection.write.write_u8(8).await.unwrap();
        assert_eq!(kind(connection.read.read_u8().await), ErrorKind::TimedOut);
    });
    assert!(stats.held_segments > 0 && stats.gave_up == 1);
}

#[test]
fn resets_aborts_and_shutdowns_have_different_errors() {
    simulate(1, echo(), async |rig| {
        let mut one = rig.connect().await;
        assert_eq!(rig.world.reset_connections(&rig.server, &rig.client), 1);
        assert_eq!(kind(one.read.read_u8().await), ErrorKind::ConnectionReset);
        drop(one);

        let mut two = rig.connect().await;
        two.write.write_all(b"last words").await.unwrap();
        two.write.shutdown().await.unwrap();
        let mut answer = Vec::new();
        two.read.read_to_end(&mut answer).await.unwrap();
        assert_eq!(
            answer, b"last words",
            "what was sent before the end arrives"
        );
        assert_eq!(kind(two.write.write_u8(1).await), ErrorKind::BrokenPipe);

        let mut three = rig.connect().await;
        three.write.abort();
        assert_eq!(kind(three.read.read_u8().await), ErrorKind::ConnectionReset);
    });
}

#[test]
fn accepts_may_be_slow_or_fail_and_a_full_backlog_does_not_answer() {
    let ((), stats) = simulate(1, holder(), async |rig| {
        rig.server.set_accept(|faults| {
            faults.accept_delay_ns = (5_000_000_000, 5_000_000_000);
            faults.accept_error = Ratio::percent(50);
            faults.backlog = 2;
        });

        // A kernel answers for a paused process.
        rig.server.pause();
        let _waiting = [rig.connect().await, rig.connect().await];
        assert_eq!(rig.refusal("srv", 1).await, ErrorKind::TimedOut);

        rig.server.resume();
        rig.world.sleep(SECOND * 6).await;
        rig.connect().await;
        rig.world.sleep(SECOND * 60).await;
    });
    assert!(stats.accept_errors > 0);
}

#[test]
fn other_tasks_run_between_the_pieces_of_a_sent_file() {
    let ((), stats) = simulate(1, holder(), async |rig| {
        rig.client.disk("d").write_durable("f", &[6; 100_000]);
        let disk = rig.runtime.storage.mount("d").await.unwrap();
        let file = disk.open("f", Open::Write).await.unwrap();
        let (ours, mut theirs) = rig.both_ends().await;

        rig.client.spawn("send", async move {
            let mut ours = ours;
            ours.write.send_file(&*file, 100, 99_900).await.unwrap();
            let beyond = ours.write.send_file(&*file, 99_999, 2).await;
            assert_eq!(kind(beyond), ErrorKind::UnexpectedEof);
        });

        let mut received = Vec::new();
        theirs.read.read_to_end(&mut received).await.unwrap();
        assert!(received == [6; 99_901]);
    });
    assert_eq!(stats.file_bytes, 99_901);
    assert!(stats.segments >= 7);
}

#[test]
fn connections_may_overtake_each_other() {
    let first_to_arrive = async |rig: Rig| {
        let (mut one, mut one_at_server) = rig.both_ends().await;
        let (mut two, mut two_at_server) = rig.both_ends().await;
        one.write.write_u8(1).await.unwrap();
        two.write.write_u8(2).await.unwrap();
        select! {
            byte = one_at_server.read.read_u8() => byte.unwrap(),
            byte = two_at_server.read.read_u8() => byte.unwrap(),
        }
    };
    let firsts = (0..20).map(|seed| simulate(seed, holder(), first_to_arrive).0);
    assert_eq!(BTreeSet::from_iter(firsts), BTreeSet::from([1, 2]));
}

#[test]
fn a_reader_notices_that_the_other_end_was_dropped() {
    simulate(1, holder(), async |rig| {
        let (ours, mut theirs) = rig.both_ends().await;
        let dropped_at = rig.world.now();
        rig.client.spawn("drop", async move { drop(ours) });

        assert_eq!(theirs.read.read(&mut [0; 10]).await.unwrap(), 0);
        assert!(rig.world.now() < dropped_at + SECOND / 2);
    });
}

#[test]
fn a_delayed_connection_does_not_delay_others() {
    simulate(1, echo(), async |rig| {
        let world = &rig.world;
        let mut one = rig.connect().await;
        let until = world.now() + SECOND * 5;
        assert!(world.hold_connection(&rig.client, &rig.server, 0, until));
        let mut other = rig.connect().await;
        one.write.write_u8(1).await.unwrap();
        other.write.write_u8(2).await.unwrap();

        assert_eq!(rig.next_byte(&mut other, 1).await, Some(Ok(2)));
        one.read.read_u8().await.unwrap();
        assert!(world.now() > until);
        assert!(!world.hold_connection(&rig.server, &world.node("none"), 0, SECOND));
    });
}
