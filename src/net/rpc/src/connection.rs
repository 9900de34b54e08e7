//! One connection of a server, run by one task that reads, handles requests and sends replies by
//! polling. A running request is never dropped, and a request never starts before the previous one
//! is sequenced.

use std::collections::VecDeque;
use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{BufMut, Bytes};
use milena_probe::{always, sometimes};
use milena_runtime::io::{AsyncReadExt, Error};
use milena_runtime::{BoxFuture, ReadHalf, Runtime, WriteHalf};
use milena_types::Instant;
use milena_wire::ApiKey;

use crate::admission::{Admission, admit};
use crate::authentication::{Established, Session, Verdict};
use crate::frame::PREFIX;
use crate::latch::Latch;
use crate::metrics::ListenerMetrics;
use crate::open_connections::{Idle, OpenConnection};
use crate::outbox::Outbox;
use crate::produce_window::ProduceWindow;
use crate::reply::Answer;
use crate::{
    Call, ConnectionInfo, ConnectionObserver, Cut, FrameCutter, Limits, MemoryPermit, Progress,
    Reply, ReplyFuture, RequestMemory, Service,
};

/// No request is started while this many bytes of replies are not sent yet.
const UNREAD_MAX: usize = 1024 * 1024;

/// The reason why a connection ended.
#[derive(Debug)]
pub(crate) enum End {
    /// The client closed it.
    Peer,
    /// Reading or writing failed.
    Failed(Error),
    /// The client sent invalid data, or the service closed the connection.
    Refused(String),
    /// The version of a request is not supported. The warning has been logged.
    UnsupportedVersion,
    /// The client sent a request after the end of its SASL session.
    Expired,
    /// The client's re-authentication has failed, which is logged already.
    LoginFailed,
    /// It was idle for too long.
    Idle(Duration),
    /// It was idle, and a new connection needed its place.
    Replaced,
    /// It had a descriptor that is kept for brokers, and its client is none.
    TurnedAway,
    /// The client stopped sending in the middle of a request that has claimed memory.
    Stalled(Duration),
    /// The server is stopping.
    Stopped,
}

impl End {
    /// Whether pending replies are still sent.
    fn is_orderly(&self) -> bool {
        matches!(
            self,
            End::Refused(_)
                | End::UnsupportedVersion
                | End::Expired
                | End::LoginFailed
                | End::Replaced
                | End::Stopped
        )
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            End::Peer => f.write_str("closed by the client"),
            End::Failed(error) => write!(f, "{error}"),
            End::Refused(reason) => f.write_str(reason),
            End::UnsupportedVersion => f.write_str("the version of a request is not supported"),
            End::Expired => f.write_str(
                "its SASL session has expired, and the client did not authenticate again",
            ),
            End::LoginFailed => f.write_str("its re-authentication has failed"),
            End::Idle(span) => write!(f, "idle for {} s", span.as_secs_f64()),
            End::Replaced => f.write_str("idle, and replaced by a new connection"),
            End::TurnedAway => f.write_str("no file descriptor is left for clients"),
            End::Stalled(span) => {
                let seconds = span.as_secs_f64();
                write!(
                    f,
                    "too little of a started request received for {seconds} s"
                )
            }
            End::Stopped => f.write_str("the server is stopping"),
        }
    }
}

/// Serves one connection until it ends.
pub(crate) async fn run(
    runtime: Runtime,
    established: Established,
    service: Arc<dyn Service>,
    limits: Limits,
    stop: Latch,
    open: OpenConnection,
    metrics: &ListenerMetrics,
) -> End {
    let now = runtime.clock.now();
    let observer = limits.observer.clone();
    let mut connection = Running {
        observer: observer.map(|observer| observer.connected(&established.info)),
        service: &*service,
        memory: limits.memory.for_user(&established.info.identity.principal),
        info: established.info,
        session: established.session,
        muted: None,
        read: established.read,
        write: established.write,
        cutter: FrameCutter::new(limits.max_frame_bytes, RequestMemory::FREE_BYTES),
        outbox: Outbox::default(),
        started: VecDeque::new(),
        window: ProduceWindow::OPEN,
        metrics,
        call: None,
        barrier: None,
        claim: None,
        accepts_requests: true,
        ending: None,
        closing: false,
        sends_replies: true,
        last_active: now,
        last_part: now,
        uploaded: 0,
        stall: None,
        timer: runtime.sleep_until(now.after(limits.idle)),
        must_end: open.must_end(),
        open,
        stop,
        runtime: &runtime,
        limits: &limits,
    };
    std::future::poll_fn(|cx| connection.poll(cx)).await
}

struct Running<'s> {
    runtime: &'s Runtime,
    service: &'s dyn Service,
    limits: &'s Limits,
    memory: RequestMemory,
    info: Arc<ConnectionInfo>,
    session: Option<Session>,
    /// The timer of a throttled connection. No request starts before it is ready.
    muted: Option<BoxFuture<'static, ()>>,
    read: Box<dyn ReadHalf>,
    write: Box<dyn WriteHalf>,
    cutter: FrameCutter,
    outbox: Outbox,
    /// The API and start time of each request whose reply the outbox has yet to collect, in order.
    /// `None` for one that does not reach the service.
    started: VecDeque<Option<(ApiKey, Instant)>>,
    window: ProduceWindow,
    metrics: &'s ListenerMetrics,
    observer: Option<Box<dyn ConnectionObserver>>,
    /// The request that is not sequenced yet.
    call: Option<BoxFuture<'s, Call>>,
    /// A reply that the next request must wait for. It may be dropped.
    barrier: Option<ReplyFuture>,
    /// The claim for the memory of the next frame, if it is pending.
    claim: Option<BoxFuture<'static, MemoryPermit>>,
    /// Whether new requests are accepted. After the client has closed the connection, its earlier
    /// requests still are.
    accepts_requests: bool,
    /// The reason why the connection ends.
    ending: Option<End>,
    /// Whether a reply closes the connection. No reply follows it.
    closing: bool,
    /// Whether replies are still sent.
    sends_replies: bool,
    last_active: Instant,
    /// When the last part of the current frame was received, or when memory was granted for it.
    last_part: Instant,
    /// The number of bytes received since then.
    uploaded: usize,
    /// A timer for frames that have claimed memory. It is reused for several frames.
    stall: Option<BoxFuture<'static, ()>>,
    /// The timer for idle connections. When the connection is ending, it is the deadline for that.
    timer: BoxFuture<'static, ()>,
    /// Set when the server stops.
    stop: Latch,
    open: OpenConnection,
    /// Ready when the server wants the connection to end.
    must_end: BoxFuture<'static, ()>,
}

impl Running<'_> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        // Each round does everything that is possible without waiting. The last one has registered
        // all wakers.
        loop {
            self.poll_calls(cx);
            let replied = self.poll_replies(cx);
            if let Poll::Ready(end) = self.poll_end() {
                return Poll::Ready(end);
            }

            // A reply that was sent may allow a request that is already in the buffer.
            if replied || self.poll_read(cx) {
                continue;
            }
            if !self.poll_watch(cx) {
                self.open.note_idle(self.idle());
                return Poll::Pending;
            }
        }
    }

    /// Runs requests, one after another, while complete frames are in the buffer.
    fn poll_calls(&mut self, cx: &mut Context<'_>) {
        loop {
            if let Some(call) = &mut self.call {
                let Poll::Ready(call) = call.as_mut().poll(cx) else {
                    return;
                };
                self.call = None;
                self.sequenced(call, cx);
            }

            if let Some(barrier) = &mut self.barrier {
                let Poll::Ready(reply) = barrier.as_mut().poll(cx) else {
                    return;
                };
                self.barrier = None;
                self.push_ready(reply);
            }

            if self.session.as_ref().is_some_and(Session::has_failed) && self.accepts_requests {
                self.end(End::LoginFailed);
            }

            self.poll_mute(cx);
            if !self.may_start_request() || !self.poll_start(cx) {
                return;
            }
        }
    }

    /// Adds the reply of a sequenced request after all earlier ones.
    fn sequenced(&mut self, call: Call, cx: &mut Context<'_>) {
        always!(self.barrier.is_none(), "no request starts after a barrier");
        self.note(Progress::Sequenced(call.second_name));
        if !self.sends_replies || self.closing {
            return;
        }

        match call.answer {
            // A barrier is polled separately, because the replies before it may take longer.
            Answer::Waiting(reply) if call.barrier => self.barrier = Some(reply),
            Answer::Waiting(mut reply) => match reply.as_mut().poll(cx) {
                // A reply that is ready counts as held memory.
                Poll::Ready(reply) => self.push_ready(reply),
                Poll::Pending => self.outbox.push(Answer::Waiting(reply)),
            },
            Answer::Ready(reply) => self.push_ready(reply),
        }
    }

    /// Adds the reply of the newest request.
    fn push_ready(&mut self, reply: Reply) {
        self.note(Progress::Ready);
        self.outbox.push(Answer::Ready(reply));
    }

    fn note(&mut self, progress: Progress) {
        if let Some(observer) = &mut self.observer {
            observer.note(progress);
        }
    }

    /// Starts or ends the pause of a throttled connection.
    fn poll_mute(&mut self, cx: &mut Context<'_>) {
        // Requests that a client sent before it left are still run, and a frame must not keep its
        // memory during a pause.
        if self.ending.is_some() || self.claim.is_some() || self.cutter.holds_memory() {
            self.muted = None;
            return;
        }

        loop {
            if let Some(muted) = &mut self.muted {
                if muted.as_mut().poll(cx).is_pending() {
                    return;
                }
                self.muted = None;
                self.last_active = self.runtime.clock.now();
            }

            let Some(until) = self.info.mute.take() else {
                return;
            };
            self.muted = Some(self.runtime.sleep_until(until));
        }
    }

    fn may_start_request(&self) -> bool {
        let has_room = self.outbox.in_flight() < self.limits.max_in_flight_per_connection;
        sometimes!(
            "a connection has reached its limit of requests in flight",
            !has_room
        );

        let client_reads = self.outbox.held() < UNREAD_MAX;
        sometimes!(
            "a client does not read its replies, and no new requests are started",
            !client_reads
        );

        let must_wait = self.call.is_some() || self.barrier.is_some() || self.muted.is_some();
        self.accepts_requests && !must_wait && has_room && client_reads && !self.waits_for_produce()
    }

    /// Only a Produce starts while an earlier one is unanswered, so that both share a sync. Any other
    /// request must see those records, as in Kafka.
    fn waits_for_produce(&self) -> bool {
        // A frame must not keep its memory while it waits.
        if !self.sends_replies || self.claim.is_some() || self.cutter.holds_memory() {
            return false;
        }

        let mut unanswered = self.started.iter().flatten();
        match self.cutter.next_api_key() {
            None => false,
            Some(key) if key == ApiKey::Produce as i16 => !self.window.has_room(self.started.len()),
            Some(_) => unanswered.any(|(key, _)| *key == ApiKey::Produce),
        }
    }

    /// Starts the next request if its frame is complete, or claims memory for it. Returns whether
    /// anything changed.
    fn poll_start(&mut self, cx: &mut Context<'_>) -> bool {
        always!(self.call.is_none(), "only one request may be unsequenced");
        always!(
            self.barrier.is_none(),
            "no request starts before an earlier barrier is ready"
        );

        if let Some(claim) = &mut self.claim {
            let Poll::Ready(permit) = claim.as_mut().poll(cx) else {
                return false;
            };
            self.claim = None;
            self.grant(permit);
        }

        match self.cutter.cut() {
            Ok(Cut::Frame(frame)) => self.start(frame),
            Ok(Cut::Claim(bytes)) if self.session_forbids(bytes) => self.end(End::Expired),
            Ok(Cut::Claim(bytes)) if self.receive_more(bytes) => {}
            Ok(Cut::Claim(bytes)) => match self.memory.try_claim(bytes) {
                Some(permit) => self.grant(permit),
                // The client has left, so the rest of the frame never comes. A complete frame waits
                // for memory even then: a producer with acks=0 takes its records for sent.
                None if self.ending.is_some() && !self.cutter.has_arrived(bytes) => return false,
                None => {
                    sometimes!("a request waits for memory");
                    self.claim = Some(self.memory.claim(bytes));
                }
            },
            Ok(Cut::Incomplete) => return false,
            Err(error) => self.end(End::Refused(error.to_string())),
        }

        true
    }

    fn session_forbids(&self, frame_bytes: usize) -> bool {
        self.session
            .as_ref()
            .is_some_and(|session| session.forbids(frame_bytes))
    }

    fn start(&mut self, frame: Bytes) {
        self.note(Progress::Taken(PREFIX + frame.len()));
        if let Some(trial) = &self.open.trial
            && !trial.allows(&frame, || self.service.has_broker_rights(&self.info))
        {
            return self.fail(End::TurnedAway);
        }

        let frame = match &self.session {
            None => frame,
            Some(session) => match session.check(frame) {
                Verdict::Request(frame) => {
                    session.update(&mut self.info);
                    frame
                }
                Verdict::Login(call) => {
                    self.started.push_back(None);
                    self.call = Some(call);
                    return;
                }
                Verdict::Expired => return self.end(End::Expired),
            },
        };

        match admit(frame, &self.info, self.service) {
            Admission::Call(request) => {
                request.log();
                let now = self.runtime.clock.now();
                self.metrics.count_request(request.key);
                self.started.push_back(Some((request.key, now)));
                self.note(Progress::Started(request.key));
                self.call = Some(self.service.call(request));
            }
            Admission::Answer(reply) => {
                self.started.push_back(None);
                self.push_ready(reply);
            }
            Admission::Refuse(reason) => self.end(End::Refused(reason)),
            Admission::RefuseVersion(refused) => {
                self.end(End::UnsupportedVersion);

                let now = self.runtime.clock.wall();
                self.metrics.note_refusal(refused, self.info.peer, now);
            }
        }
    }

    /// Lets more of a frame of `bytes` arrive before it claims memory, if memory is short.
    fn receive_more(&mut self, bytes: usize) -> bool {
        let is_first_step = !self.cutter.holds_memory();
        let may_receive = self
            .cutter
            .receive_more(|step| self.memory.try_receive(bytes, step));
        if may_receive && is_first_step {
            sometimes!("a request was received before it claimed memory");
            self.begin_upload();
        }
        may_receive
    }

    fn grant(&mut self, permit: MemoryPermit) {
        self.cutter.grant(permit);
        self.begin_upload();
    }

    fn begin_upload(&mut self) {
        self.uploaded = 0;
        self.last_part = self.runtime.clock.now();
    }

    /// Sends replies in order, as far as they are ready and the client reads them.
    fn poll_replies(&mut self, cx: &mut Context<'_>) -> bool {
        if !self.sends_replies {
            return false;
        }

        let mut progress = false;
        loop {
            let in_flight = self.outbox.in_flight();
            let unanswered = self.started.len();
            let count = |reply: &Reply| {
                if let Some((key, start)) = self.started.pop_front().flatten() {
                    let latency = self.runtime.clock.now().since(start);
                    self.metrics.count_reply(key, reply, latency);
                    if key == ApiKey::Produce {
                        self.window.answered(reply);
                    }
                }
                if let Some(observer) = &mut self.observer {
                    observer.note(match reply {
                        Reply::Send(response) => Progress::Collected(response.len()),
                        Reply::Nothing | Reply::Close { .. } => Progress::Skipped,
                    });
                }
            };
            if let Some(reason) = self.outbox.poll_gather(cx, count) {
                self.closing = true;
                self.barrier = None;
                self.end(End::Refused(reason));
                progress = true;
            }

            progress |= self.outbox.in_flight() < in_flight || self.started.len() < unanswered;
            if self.outbox.is_sent() {
                return progress;
            }

            match self.outbox.poll_send(cx, &mut *self.write) {
                Poll::Ready(Ok(sent)) => {
                    always!(sent > 0 || self.outbox.is_sent(), "a send makes progress");
                    self.metrics.traffic.here().bytes_out.inc_by(sent as u64);
                    self.note(Progress::Sent(sent));
                    self.last_active = self.runtime.clock.now();
                    progress = true;
                }
                Poll::Ready(Err(error)) => {
                    self.fail(End::Failed(error));
                    return true;
                }
                Poll::Pending => return progress,
            }
        }
    }

    /// Reads more data, unless there is unprocessed data. While a reply is pending, it still reads
    /// until the buffer is full, to notice when the client closes the connection.
    fn poll_read(&mut self, cx: &mut Context<'_>) -> bool {
        if self.ending.is_some() || self.claim.is_some() || self.call.is_some() {
            return false;
        }

        let is_reading_ahead = !self.may_start_request();
        let space = if is_reading_ahead {
            self.cutter.space_ahead()
        } else {
            Some(self.cutter.space())
        };
        let Some(mut space) = space else { return false };

        let offered = space.remaining_mut();
        let Poll::Ready(read) = pin!(self.read.read_buf(&mut space)).poll(cx) else {
            self.cutter.release();
            return false;
        };

        match read {
            Ok(0) => {
                sometimes!("a peer leaves while its request waits", is_reading_ahead);
                self.fail(End::Peer);
                // Complete requests are still run, as in Kafka, because a producer with acks=0 may
                // close the connection after sending.
                self.accepts_requests = is_reading_ahead;
                // The timer is their deadline now, and the old one may be about to fire.
                self.timer = self.runtime.sleep(self.limits.idle);
            }
            Ok(read) => {
                let now = self.runtime.clock.now();
                self.cutter.was_read(offered, read);
                self.cutter.was_read_at(now);
                self.metrics.traffic.here().bytes_in.inc_by(read as u64);
                self.note(Progress::Read(read));
                self.last_active = now;
                self.uploaded += read;

                if self.uploaded >= self.cutter.stride() {
                    self.uploaded = 0;
                    self.last_part = self.last_active;
                }
            }
            Err(error) => self.fail(End::Failed(error)),
        }

        true
    }

    /// Checks the timers and the request to end. Returns whether anything changed.
    fn poll_watch(&mut self, cx: &mut Context<'_>) -> bool {
        if self.must_end.as_mut().poll(cx).is_ready() {
            self.must_end = Box::pin(std::future::pending());
            if self.stop.is_set() {
                self.end(End::Stopped);
            } else if self.client_waits() {
                // A request has arrived just after the connection was chosen for being idle.
                self.end(End::Replaced);
            } else {
                self.fail(End::Replaced);
            }
            return true;
        }

        if self.poll_stall(cx) {
            return true;
        }
        if self.timer.as_mut().poll(cx).is_pending() {
            return false;
        }

        let now = self.runtime.clock.now();
        if self.ending.is_some() {
            // The deadline has passed. Pending replies are not sent, but a running request is
            // finished.
            self.fail(End::Stopped);
            self.timer = Box::pin(std::future::pending());
            return true;
        }

        // With a full buffer, a muted connection cannot see that its client has left, and a mute
        // can last for days. So it counts as active only while it can still read.
        if self.is_busy() || (self.muted.is_some() && self.cutter.space_ahead().is_some()) {
            self.last_active = now;
        }

        if now.since(self.last_active) >= self.limits.idle {
            self.fail(End::Idle(self.limits.idle));
        } else {
            let idle_deadline = self.last_active.after(self.limits.idle);
            self.timer = self.runtime.sleep_until(idle_deadline);
        }

        true
    }

    fn idle(&self) -> Option<Idle> {
        if self.client_waits() {
            return None;
        }

        let is_partial = self.outbox.in_flight() > 0 || !self.cutter.is_between_frames();
        Some(Idle {
            since: self.last_active,
            is_partial,
        })
    }

    /// Whether the client is waiting for the server. Such a connection is not idle; one whose
    /// client does not read its replies is.
    fn client_waits(&self) -> bool {
        self.is_busy() || self.muted.is_some()
    }

    /// Whether a request runs or waits for memory.
    fn is_busy(&self) -> bool {
        self.call.is_some()
            || self.barrier.is_some()
            || self.claim.is_some()
            || (self.outbox.in_flight() > 0 && self.outbox.is_sent())
    }

    /// Checks the timer for a frame that has claimed memory but is not complete. Returns whether
    /// anything changed.
    fn poll_stall(&mut self, cx: &mut Context<'_>) -> bool {
        if self.ending.is_some() || self.claim.is_some() || !self.cutter.holds_memory() {
            return false;
        }

        let until = self.last_part.after(self.limits.upload_stall);
        let stall = self
            .stall
            .get_or_insert_with(|| self.runtime.sleep_until(until));
        if stall.as_mut().poll(cx).is_pending() {
            return false;
        }

        self.stall = None;
        if self.runtime.clock.now() >= until {
            sometimes!("an upload stalls");
            self.fail(End::Stalled(self.limits.upload_stall));
        }

        true
    }

    /// Stops accepting requests. Pending replies are still sent.
    fn end(&mut self, end: End) {
        always!(end.is_orderly());
        self.accepts_requests = false;
        self.claim = None;

        if self.ending.is_none() {
            self.ending = Some(end);
            self.timer = self.runtime.sleep(self.limits.drain);
        }
    }

    /// Stops accepting requests and sending replies. The first reason is kept.
    fn fail(&mut self, end: End) {
        self.accepts_requests = false;
        self.claim = None;
        self.barrier = None;
        self.outbox = Outbox::default();
        self.sends_replies = false;
        self.ending.get_or_insert(end);
        sometimes!(
            "a connection ends while a request runs",
            self.call.is_some()
        );
    }

    fn poll_end(&mut self) -> Poll<End> {
        let has_work = self.is_busy() || !self.outbox.is_empty();
        if has_work {
            return Poll::Pending;
        }
        self.ending.take().map_or(Poll::Pending, Poll::Ready)
    }
}
