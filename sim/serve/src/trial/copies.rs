//! Starts, pauses, ends and restarts the copies of the program.

use std::fs::File;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

use milena_client::{MemberRef, TransactionState};

use super::folder::failure;
use super::look::Ending;
use super::process::{Process, with_last_output};
use super::round::{Life, POLL_INTERVAL, Round};
use crate::judge::Peer;

/// How often a copy is started in one round.
const STARTS_MAX: u32 = 20;
/// The simulated time in which the last requests of a dead process reach their nodes.
const LAST_REQUESTS: Duration = Duration::from_millis(200);
/// How long a program has between SIGTERM and SIGKILL, as in Docker.
const GRACE: Duration = Duration::from_secs(10);
/// How often the processes that a program has started are looked for.
const SEARCH_INTERVAL: Duration = Duration::from_millis(250);

impl Round {
    /// Starts a copy, unless it runs.
    pub fn start(&self, copy: u16) -> Result<(), String> {
        let life = &mut self.copies.borrow_mut()[usize::from(copy)];
        if matches!(life, Life::Running(_)) {
            return Ok(());
        }

        *self.served.lock().starts.entry(copy).or_default() += 1;
        let peer = self.served.peer(copy);
        if peer.start > STARTS_MAX {
            return Err(self.about(
                copy,
                &format!("the program has ended {STARTS_MAX} times in one round"),
            ));
        }

        let words = &self.options().command;
        let path = self.log_path(copy);
        let open = || {
            let log = File::options().create(true).append(true).open(&path);
            log.map_err(|error| failure(&path, &error))
        };
        let mut command = self.command(words, copy);
        command.stdout(open()?).stderr(open()?);
        let started = Process::start(&mut command, Some(path));
        let process =
            started.map_err(|error| format!("`{}` cannot be started: {error}", words[0]))?;
        *life = Life::Running(process);

        self.mark_progress();
        if peer.start > 1 {
            self.served.note(format!("{peer} is started again"));
        }
        Ok(())
    }

    /// Kills a copy at once, and returns which process that was.
    pub fn kill(&self, copy: u16) -> Peer {
        self.copies.borrow_mut()[usize::from(copy)] = Life::Down;
        let peer = self.served.peer(copy);
        self.endings.borrow_mut().insert(peer, Ending::Killed);
        peer
    }

    /// Stops a copy as a deployment does. The `pause` ends once the signal is sent.
    pub async fn terminate(&self, copy: u16, pause: Pause<'_>) -> Peer {
        let peer = self.served.peer(copy);
        let life = std::mem::replace(&mut self.copies.borrow_mut()[usize::from(copy)], Life::Down);
        let Life::Running(mut process) = life else {
            return peer;
        };

        let began = self.served.elapsed();
        self.endings
            .borrow_mut()
            .insert(peer, Ending::Terminated(began));
        self.served.note(format!("{peer} gets SIGTERM"));
        process.terminate();
        drop(pause);

        while !process.is_gone() {
            if self.served.elapsed() > began + GRACE {
                self.served
                    .note(format!("{peer} is killed after {GRACE:?}"));
                self.remark(format!(
                    "the program did not end within {GRACE:?} of SIGTERM"
                ));
                return peer;
            }
            self.sleep(POLL_INTERVAL).await;
        }
        self.served.note(format!("{peer} has ended"));
        peer
    }

    /// Freezes the program, as a busy machine or a garbage collector may do at any moment.
    pub fn pause(&self) -> Pause<'_> {
        self.is_quiet.set(false);
        self.pauses.update(|count| count + 1);
        self.with_processes(Process::freeze);
        Pause(self)
    }

    pub fn with_process(&self, copy: u16, act: fn(&mut Process)) {
        if let Life::Running(process) = &mut self.copies.borrow_mut()[usize::from(copy)] {
            act(process);
        }
    }

    fn with_processes(&self, act: fn(&mut Process)) {
        for copy in 0..self.options().copies {
            self.with_process(copy, act);
        }
    }

    /// The copies that are meant to run.
    pub fn deployed(&self) -> Vec<u16> {
        let copies = self.copies.borrow();
        let is_deployed = |copy: &u16| !matches!(copies[usize::from(*copy)], Life::ScaledAway);
        (0..self.options().copies).filter(is_deployed).collect()
    }

    /// The copies that have exited with status 0.
    pub fn finished(&self) -> Vec<u16> {
        let copies = self.copies.borrow();
        let has_finished = |copy: &u16| matches!(copies[usize::from(*copy)], Life::Finished);
        (0..self.options().copies).filter(has_finished).collect()
    }

    /// Restarts each copy that fails, as its operator would. Returns only with an error.
    pub async fn supervise(&self) -> Result<std::convert::Infallible, String> {
        let mut next_search = Duration::ZERO;
        loop {
            self.sleep(POLL_INTERVAL).await;
            if self.served.elapsed() >= next_search {
                next_search = self.served.elapsed() + SEARCH_INTERVAL;
                self.with_processes(Process::search);
            }

            for copy in 0..self.options().copies {
                let status = match &mut self.copies.borrow_mut()[usize::from(copy)] {
                    Life::Running(process) => process.status(),
                    Life::Down | Life::Finished | Life::ScaledAway => None,
                };
                if let Some(status) = status {
                    self.handle_exit(copy, status).await?;
                }
            }
        }
    }

    async fn handle_exit(&self, copy: u16, status: ExitStatus) -> Result<(), String> {
        let peer = self.kill(copy);
        if status.success() {
            self.endings.borrow_mut().remove(&peer);
        } else {
            self.endings.borrow_mut().insert(peer, Ending::Failed);
        }
        self.served
            .note(format!("{peer} ends by itself ({status})"));
        self.mark_progress();
        self.clear_away(peer).await?;

        let has_connected = self.served.aim.lock().transcript.peers.contains(&peer);
        if peer.start == 1 && !has_connected && !self.has_struck.get() {
            return Err(self.about(
                copy,
                &format!("the program ended before it connected ({status})"),
            ));
        }
        if !status.success() && self.is_quiet.get() {
            return Err(self.about(
                copy,
                &format!("the program failed without a fault ({status})"),
            ));
        }
        if !status.success() {
            return self.start(copy);
        }

        // A fault may have started the copy again meanwhile.
        if self.served.peer(copy) == peer {
            self.copies.borrow_mut()[usize::from(copy)] = Life::Finished;
        }
        Ok(())
    }

    /// Does at once what the timeouts of a dead process would do in a minute. If a step fails, those
    /// timeouts still do it.
    pub async fn clear_away(&self, peer: Peer) -> Result<(), String> {
        self.until_disconnected(peer).await?;
        self.sleep(LAST_REQUESTS).await;

        let ids = self.served.aim.lock().transcript.transactional_ids.clone();
        for (id, _) in ids.iter().filter(|(_, owner)| **owner == peer) {
            let described = self.client.describe_transaction(id).await;
            if described.is_ok_and(|transaction| transaction.state == TransactionState::Ongoing) {
                let _ = self.client.fence_producer(id).await;
            }
        }

        self.expel(peer).await;
        Ok(())
    }

    /// Removes a process from its groups, as its session timeout would.
    pub async fn expel(&self, peer: Peer) {
        let members = self.served.aim.lock().transcript.members.clone();
        for ((group, id), _) in members.into_iter().filter(|(_, owner)| *owner == peer) {
            // A member that has left by itself is unknown.
            let leaving = [MemberRef::Id(id)];
            let _ = self
                .client
                .remove_members(&group, &leaving, "milena-sim test")
                .await;
        }
    }

    /// Waits until a process that was killed has no connections.
    pub async fn until_disconnected(&self, peer: Peer) -> Result<(), String> {
        let deadline = self.served.elapsed() + self.options().patience;
        while self
            .served
            .lock()
            .connections
            .values()
            .any(|(from, _)| *from == peer)
        {
            if self.served.elapsed() > deadline {
                let sentence = "the program is still connected after SIGKILL: end it yourself, and \
                                run it in the foreground, not as a daemon or in a container";
                return Err(self.about(peer.copy, sentence));
            }
            self.sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// `sentence`, followed by the last output of a copy.
    pub fn about(&self, copy: u16, sentence: &str) -> String {
        with_last_output(sentence, &self.log_path(copy))
    }

    fn log_path(&self, copy: u16) -> PathBuf {
        self.folder.join(format!("app{}.log", copy + 1))
    }
}

/// While one of these exists, all copies are frozen.
pub(super) struct Pause<'r>(&'r Round);

impl Pause<'_> {
    /// Lets the program run for a moment, unless another pause holds it. The world stands still
    /// meanwhile: on a busy machine, its own sleeps can be off by more than a batch takes.
    pub fn run_for(&self, span: Duration) {
        let Pause(round) = self;
        if round.pauses.get() == 1 {
            round.with_processes(Process::thaw);
            std::thread::sleep(span);
            round.with_processes(Process::freeze);
        }
    }
}

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        let Pause(round) = self;
        round.pauses.update(|count| count - 1);
        if round.pauses.get() == 0 {
            round.with_processes(Process::thaw);
        }
    }
}
