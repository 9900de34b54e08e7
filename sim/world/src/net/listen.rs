//! How connections begin: listening, connecting, the handshake between two kernels, and accepting.
//! Each can be slow, refused or unanswered.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use milena_runtime::{BoxFuture, Connection, Listener, Network};

use super::stream::connection;
use crate::descriptor::{Descriptor, EMFILE};
use crate::entropy::Salt;
use crate::executor::{Alarm, Delay, now_ns};
use crate::port::Port;
use crate::state::State;
use crate::state::network::connection::{CLIENT, Conn, End, Pipe, SERVER};
use crate::state::network::{Listening, ip};
use crate::state::threads::Thread;
use crate::trace::digest;

/// How long an unanswered connect is retried.
pub const CONNECT_TIMEOUT_NS: u64 = 20_000_000_000;
/// When an unanswered connect is retried first. The time doubles.
const SYN_AGAIN_NS: u64 = 1_000_000_000;

struct SimListener {
    port: Port,
    addr: SocketAddr,
    /// The lane that has opened it. Only that lane learns when a connection arrives.
    watcher: Thread,
    timer: Alarm,
    _descriptor: Descriptor,
}

impl SimListener {
    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Connection>> {
        let node = self.port.node;
        let key = (node, self.addr.port());
        let world = self.port.world.clone();
        let mut state = world.lock();
        if !state.alive(node, self.port.incarnation) || !state.net.listening.contains_key(&key) {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }

        let threads = &mut state.nodes[node].threads;
        if threads.must_wait(self.watcher, cx.waker()) {
            return Poll::Pending;
        }

        let front = state.net.listening[&key].backlog.front().copied();
        if let Some((conn, seen_from)) = front
            && seen_from <= now_ns()
        {
            let error = state.nodes[node].faults.accept_error;
            if state.draw_chance(Salt::Network, node, error) {
                state.net.stats.accept_errors += 1;
                return Poll::Ready(Err(io::Error::from_raw_os_error(EMFILE)));
            }
            state.check_descriptors(&self.port)?;

            let listening = state.net.listening.get_mut(&key).expect("looked up above");
            listening.backlog.pop_front();
            if !state.net.conns.contains_key(&conn) {
                // the peer lost power meanwhile, and the connection is gone
                drop(state);
                return self.poll_accept(cx);
            }

            state.note(node, "accept", &[conn], || conn.to_string());
            let descriptor = Arc::new(state.take_descriptor(&self.port)?);
            let accepted = connection(&mut state, &self.port, conn, SERVER, &descriptor);
            return Poll::Ready(Ok(accepted));
        }

        let listening = state.net.listening.get_mut(&key).expect("looked up above");
        listening.waiting = Some(cx.waker().clone());
        drop(state);

        // A connection that is in the backlog but not visible yet needs a timer.
        self.timer.wake_at(front.map(|(_, at)| at), cx);
        Poll::Pending
    }
}

impl Listener for SimListener {
    fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    fn accept<'a>(&'a mut self) -> BoxFuture<'a, io::Result<Connection>> {
        Box::pin(std::future::poll_fn(|cx| self.poll_accept(cx)))
    }
}

impl Drop for SimListener {
    fn drop(&mut self) {
        let world = self.port.world.clone();
        let mut state = world.lock();
        if !state.alive(self.port.node, self.port.incarnation) || state.over {
            return;
        }

        let node = self.port.node;
        let port = self.addr.port();
        let Some(listening) = state.net.listening.remove(&(node, port)) else {
            return;
        };
        state.note(node, "unlisten", &[u64::from(port)], || {
            self.addr.to_string()
        });

        let mut woken = Vec::new();
        for (conn, _) in listening.backlog {
            woken.extend(state.close_end(conn, SERVER));
        }

        drop(state);
        woken.into_iter().for_each(Waker::wake);
    }
}

/// How the other kernel answers a connect.
enum Answer {
    Made(u64),
    Refused,
    Silence,
}

impl State {
    /// A connect from `port` reaches port `to` of `node`.
    fn syn_arrives(&mut self, port: &Port, node: usize, to: u16) -> Answer {
        if !self.nodes[node].powered {
            return Answer::Silence;
        }

        let faults = self.nodes[node].faults.clone();
        if self.draw_chance(Salt::Network, node, faults.refuse) {
            return Answer::Refused;
        }
        let Some(listening) = self.net.listening.get(&(node, to)) else {
            return Answer::Refused;
        };
        if listening.backlog.len() >= faults.backlog {
            return Answer::Silence;
        }

        let seen_from = now_ns() + self.draw_between(Salt::Network, node, faults.accept_delay_ns);
        let id = self.serial();
        let local = SocketAddr::new(ip(port.node), self.net.free_port(port.node));
        let remote = SocketAddr::new(ip(node), to);
        let conn = Conn {
            ends: [
                End::new(port.node, self.nodes[port.node].machine, local),
                End::new(node, self.nodes[node].machine, remote),
            ],
            pipes: [Pipe::default(), Pipe::default()],
        };
        self.net.conns.insert(id, conn);

        if self.is_exact {
            self.net.opened.entry(to).or_default().push(id);
        }

        self.net.stats.connects += 1;
        self.note(node, "syn", &[id, port.node as u64, u64::from(to)], || {
            format!("{id} from {local} to {remote}")
        });

        let listening = self
            .net
            .listening
            .get_mut(&(node, to))
            .expect("looked up above");
        listening.backlog.push_back((id, seen_from));
        if let Some(waiting) = listening.waiting.take() {
            waiting.wake();
        }

        Answer::Made(id)
    }
}

impl Port {
    fn alive(&self) -> io::Result<()> {
        let alive = self.world.lock().alive(self.node, self.incarnation);
        if alive {
            Ok(())
        } else {
            Err(io::ErrorKind::BrokenPipe.into())
        }
    }

    /// Tries to connect once; `None` if there is no answer.
    async fn try_connect(
        &self,
        node: usize,
        to: u16,
        deadline: u64,
        descriptor: &Arc<Descriptor>,
    ) -> io::Result<Option<Connection>> {
        let Some(syn) = self.world.lock().arrival(self.node, node, 0) else {
            return Ok(None);
        };

        Delay::until(syn).await;
        self.alive()?;

        let made = {
            let mut state = self.world.lock();
            match state.syn_arrives(self, node, to) {
                // from now on dropping the connection informs the other kernel
                Answer::Made(id) => Some(connection(&mut state, self, id, CLIENT, descriptor)),
                Answer::Refused => None,
                Answer::Silence => return Ok(None),
            }
        };

        let mut backoff_ns = SYN_AGAIN_NS;
        let back = loop {
            // the other kernel repeats its answer as long as the link is blocked
            let back = self.world.lock().arrival(node, self.node, 0);
            match back {
                Some(back) => break back,
                None if now_ns() >= deadline => return Ok(None),
                None => Delay::after(backoff_ns).await,
            }
            backoff_ns *= 2;
        };
        Delay::until(back).await;

        if made.is_none() {
            let mut state = self.world.lock();
            state.net.stats.refused += 1;
            state.note(self.node, "refused", &[node as u64, u64::from(to)], || {
                format!("port {to}")
            });
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        Ok(made)
    }
}

fn unknown_host(host: &str) -> io::Error {
    io::Error::other(format!("no address is known for host {host}"))
}

impl Network for Port {
    fn listen<'a>(
        &'a self,
        host: &'a str,
        port: u16,
    ) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            self.alive()?;
            let descriptor = self.take_descriptor()?;
            let mut state = self.world.lock();
            let is_wildcard = matches!(host, "" | "0.0.0.0" | "::");
            if !is_wildcard && state.resolve(self.node, host) != Some(self.node) {
                return Err(io::ErrorKind::AddrNotAvailable.into());
            }

            let port = if port == 0 {
                state.net.free_port(self.node)
            } else {
                port
            };
            if state.net.listening.contains_key(&(self.node, port)) {
                return Err(io::ErrorKind::AddrInUse.into());
            }

            let addr = SocketAddr::new(ip(self.node), port);
            state.note(self.node, "listen", &[u64::from(port)], || addr.to_string());
            let listening = Listening {
                backlog: VecDeque::new(),
                waiting: None,
            };
            state.net.listening.insert((self.node, port), listening);

            Ok(Box::new(SimListener {
                port: self.clone(),
                addr,
                watcher: Thread::Lane(state.running_lane),
                timer: Alarm::default(),
                _descriptor: descriptor,
            }) as Box<dyn Listener>)
        })
    }

    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Connection>> {
        Box::pin(async move {
            self.alive()?;
            let node = {
                let mut state = self.world.lock();
                let numbers = [digest(host.as_bytes()), u64::from(port)];
                state.note(self.node, "connect", &numbers, || format!("{host}:{port}"));
                state.resolve(self.node, host)
            };
            let node = node.ok_or_else(|| unknown_host(host))?;
            let descriptor = Arc::new(self.take_descriptor()?);
            let deadline = now_ns().saturating_add(CONNECT_TIMEOUT_NS);

            let mut backoff_ns = SYN_AGAIN_NS;
            loop {
                let attempt = self.try_connect(node, port, deadline, &descriptor);
                if let Some(connection) = attempt.await? {
                    return Ok(connection);
                }

                if now_ns() >= deadline {
                    let mut state = self.world.lock();
                    state.net.stats.connect_timeouts += 1;
                    state.note(self.node, "unanswered", &[node as u64], || {
                        format!("{host}:{port}")
                    });
                    return Err(io::ErrorKind::TimedOut.into());
                }

                Delay::until(now_ns().saturating_add(backoff_ns).min(deadline)).await;
                backoff_ns *= 2;
            }
        })
    }

    fn host_name(&self) -> BoxFuture<'_, io::Result<String>> {
        Box::pin(async {
            self.alive()?;
            Ok(self.world.lock().nodes[self.node].name.to_string())
        })
    }

    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move {
            self.alive()?;
            match self.world.lock().resolve(self.node, host) {
                Some(node) => Ok(vec![ip(node)]),
                None => Err(unknown_host(host)),
            }
        })
    }
}
