//! Keeps virtual time in step with real time, and lets other threads wake tasks of the world.
//!
//! The thread of a world can do neither by itself. The system's clocks show virtual time there, and
//! its executor loses a wake-up that comes from another thread. So it takes turns with a thread that
//! waits in real time and collects such wake-ups.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::{Context, Wake, Waker};
use std::time::{Duration, Instant, SystemTime};

use milena_world::World;

/// The longest wait of a turn while clients are active. Their replies are late by at most this.
const BUSY_TURN: Duration = Duration::from_millis(1);
/// The longest wait otherwise, and the most virtual time that passes in one turn.
const IDLE_TURN: Duration = Duration::from_millis(20);
/// For how long after a wake-up clients count as active.
const BUSY_FOR: Duration = Duration::from_millis(100);
/// How far a world that does not catch up may be behind.
const LAG_MAX: Duration = Duration::from_millis(300);
/// The virtual time in which the tasks that were woken run, before the world waits again.
const MOMENT: Duration = Duration::from_micros(10);

/// The world's side of the turns.
pub(super) struct Pacer {
    /// Until when the other thread may wait, in real time since the first turn.
    deadlines: Sender<Duration>,
    turns: Receiver<Turn>,
    outside: Outside,
}

/// The end of a wait.
struct Turn {
    /// The real time since the first turn.
    elapsed: Duration,
    wall: SystemTime,
    woken: Vec<Waker>,
}

/// Lets a task of the world wait for something that another thread does.
#[derive(Clone)]
pub(super) struct Outside(Sender<Waker>);

impl Pacer {
    /// Starts the other thread, which ends with this value.
    pub fn start() -> io::Result<Pacer> {
        let (deadlines, next_deadline) = channel();
        let (end_turn, turns) = channel();
        let (wake, wake_ups) = channel();

        std::thread::Builder::new()
            .name("sim-pacer".to_owned())
            .spawn(move || wait_in_turns(&next_deadline, &wake_ups, &end_turn))?;

        Ok(Pacer {
            deadlines,
            turns,
            outside: Outside(wake),
        })
    }

    pub fn outside(&self) -> Outside {
        self.outside.clone()
    }

    /// The real date and time. Real time counts from the first call on.
    pub fn begin(&self) -> SystemTime {
        self.turn(Duration::ZERO).wall
    }

    /// Holds the world back, so that its time since `began` follows real time. It never returns.
    ///
    /// Unless it `catches_up`, the world gives up the time that it loses on a busy machine. A wait
    /// in the world then takes at least as long in real time.
    pub async fn keep_pace(&self, world: &World, began: Duration, catches_up: bool) {
        let mut lost = Duration::ZERO;
        let mut busy_until = began + BUSY_FOR;
        loop {
            let now = world.now();
            let patience = if now < busy_until {
                BUSY_TURN
            } else {
                IDLE_TURN
            };
            let turn = self.turn(now - began + lost + patience);
            if !catches_up {
                lost = lost.max(turn.elapsed.saturating_sub(now - began + LAG_MAX));
            }

            // A world that has fallen behind catches up in steps, and hears its clients in between.
            let real_now = began + turn.elapsed - lost;
            world.sleep_until(real_now.min(now + IDLE_TURN)).await;

            if !turn.woken.is_empty() {
                busy_until = world.now() + BUSY_FOR;
                turn.woken.into_iter().for_each(Waker::wake);
                world.sleep(MOMENT).await;
            }
        }
    }

    /// Blocks the whole world until `deadline` or the next wake-up.
    fn turn(&self, deadline: Duration) -> Turn {
        const ALIVE: &str = "the other thread lives as long as the pacer";
        self.deadlines.send(deadline).expect(ALIVE);
        self.turns.recv().expect(ALIVE)
    }
}

fn wait_in_turns(deadlines: &Receiver<Duration>, wake_ups: &Receiver<Waker>, turns: &Sender<Turn>) {
    let mut began = None;
    for deadline in deadlines {
        let began = *began.get_or_insert_with(Instant::now);
        let first = wake_ups.recv_timeout(deadline.saturating_sub(began.elapsed()));

        let turn = Turn {
            elapsed: began.elapsed(),
            wall: SystemTime::now(),
            woken: first.into_iter().chain(wake_ups.try_iter()).collect(),
        };
        if turns.send(turn).is_err() {
            return;
        }
    }
}

impl Outside {
    /// Waits for `future`, which another thread wakes. Every use of a real socket, and of a channel
    /// from another thread, must go through here.
    pub async fn wait<T>(&self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        poll_fn(|cx| {
            let deferred = Waker::from(Arc::new(Deferred {
                waker: cx.waker().clone(),
                outside: self.clone(),
            }));
            future.as_mut().poll(&mut Context::from_waker(&deferred))
        })
        .await
    }
}

/// Wakes a task at the end of the next turn, on the thread of the world.
struct Deferred {
    waker: Waker,
    outside: Outside,
}

impl Wake for Deferred {
    fn wake(self: Arc<Self>) {
        // Sending fails only after the world has ended.
        let _ = self.outside.0.send(self.waker.clone());
    }
}
