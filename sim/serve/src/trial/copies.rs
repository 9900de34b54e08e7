//! Starts, ends and restarts the copies of the program, and runs the user's other commands.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use milena_client::{MemberRef, TransactionState};

use super::folder::failure;
use super::options::is_plain;
use super::process::{Process, with_last_output};
use super::round::{Life, POLL_INTERVAL, Round};
use crate::judge::Peer;

/// The variables in which programs and their frameworks look for the brokers.
const BOOTSTRAP_VARIABLES: [&str; 7] = [
    "KAFKA_BOOTSTRAP_SERVERS",
    "BOOTSTRAP_SERVERS",
    "KAFKA_BROKERS",
    "KAFKA_BROKER",
    "KAFKA_BOOTSTRAP",
    "SPRING_KAFKA_BOOTSTRAP_SERVERS",
    "Kafka__BootstrapServers",
];
/// How often a copy is started in one round.
const STARTS_MAX: u32 = 20;
/// The simulated time in which the last requests of a dead process reach their nodes.
const LAST_REQUESTS: Duration = Duration::from_millis(200);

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
        let started = Process::start(self.command(words, copy).stdout(open()?).stderr(open()?));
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
        self.served.peer(copy)
    }

    pub fn with_process(&self, copy: u16, act: fn(&Process)) {
        if let Life::Running(process) = &self.copies.borrow()[usize::from(copy)] {
            act(process);
        }
    }

    /// The copies that have exited with status 0.
    pub fn finished(&self) -> Vec<u16> {
        let copies = self.copies.borrow();
        let has_finished = |copy: &u16| matches!(copies[usize::from(*copy)], Life::Finished);
        (0..self.options().copies).filter(has_finished).collect()
    }

    /// Restarts each copy that fails, as its operator would. Returns only with an error.
    pub async fn supervise(&self) -> Result<std::convert::Infallible, String> {
        loop {
            self.sleep(POLL_INTERVAL).await;
            for copy in 0..self.options().copies {
                let status = match &mut self.copies.borrow_mut()[usize::from(copy)] {
                    Life::Running(process) => process.status(),
                    Life::Down | Life::Finished => None,
                };
                if let Some(status) = status {
                    self.handle_exit(copy, status).await?;
                }
            }
        }
    }

    async fn handle_exit(&self, copy: u16, status: ExitStatus) -> Result<(), String> {
        let peer = self.kill(copy);
        self.served
            .note(format!("{peer} ends by itself ({status})"));
        self.mark_progress();
        self.clear_away(peer).await?;

        if peer.start == 1 && !self.served.aim.lock().transcript.peers.contains(&peer) {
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

    /// Runs the shell command of the option `flag`. The inner result has its standard output, or
    /// says how it has failed.
    pub async fn run_script(
        &self,
        flag: &str,
        script: &str,
    ) -> Result<Result<String, String>, String> {
        // In `/home/My Work`, the script `rm -r {dir}/state` would remove `/home/My`.
        let folder = self.folder.display().to_string();
        let names_folder = replace_placeholder(script, "{dir}", "") != script;
        if names_folder && !is_plain(&folder) {
            return Err(format!(
                "a shell would misread the path `{folder}`: in --{flag}, write \
                 \"$MILENA_ROUND_DIR\" with its quotes instead of {{dir}}"
            ));
        }

        let output = self.folder.join(format!("{flag}.out"));
        let errors = self.folder.join(format!("{flag}.log"));
        let create = |path: &PathBuf| File::create(path).map_err(|error| failure(path, &error));

        // The ports after those of the last copy are not watched.
        let words = ["/bin/sh", "-c", script].map(String::from);
        let mut command = self.command(&words, self.options().copies);
        let started = Process::start(command.stdout(create(&output)?).stderr(create(&errors)?));
        let mut process =
            started.map_err(|error| format!("--{flag} cannot be started: {error}"))?;

        let patience = self.options().patience;
        let deadline = self.served.elapsed() + patience;
        let status = loop {
            if let Some(status) = process.status() {
                break status;
            }
            if self.served.elapsed() > deadline {
                return Err(with_last_output(
                    &format!("--{flag} has not ended in {patience:?}"),
                    &errors,
                ));
            }
            self.sleep(POLL_INTERVAL).await;
        };

        if !status.success() {
            let has_errors = errors.metadata().is_ok_and(|file| file.len() > 0);
            let log = if has_errors { &errors } else { &output };
            return Ok(Err(with_last_output(
                &format!("--{flag} fails ({status})"),
                log,
            )));
        }
        let bytes = std::fs::read(&output).map_err(|error| failure(&output, &error))?;
        Ok(Ok(String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// `sentence`, followed by the last output of a copy.
    pub fn about(&self, copy: u16, sentence: &str) -> String {
        with_last_output(sentence, &self.log_path(copy))
    }

    fn log_path(&self, copy: u16) -> PathBuf {
        self.folder.join(format!("app{}.log", copy + 1))
    }

    /// A command with the addresses of `copy` in its variables and in place of its placeholders.
    fn command(&self, words: &[String], copy: u16) -> Command {
        let addresses = &self.served.addresses;
        let bootstrap = addresses.entrances[usize::from(copy)].join(",");
        let mut values = vec![
            ("{copy}", "MILENA_COPY", (copy + 1).to_string()),
            (
                "{dir}",
                "MILENA_ROUND_DIR",
                self.folder.display().to_string(),
            ),
        ];
        values.extend(BOOTSTRAP_VARIABLES.map(|name| ("{bootstrap}", name, bootstrap.clone())));
        values.extend(
            addresses
                .registry
                .clone()
                .map(|url| ("{registry}", "SCHEMA_REGISTRY_URL", url)),
        );

        let mut command = Command::new(&words[0]);
        for word in &words[1..] {
            let mut word = word.clone();
            for (placeholder, _, value) in &values {
                word = replace_placeholder(&word, placeholder, value);
            }
            command.arg(word);
        }
        command.envs(values.into_iter().map(|(_, name, value)| (name, value)));

        // Python would lose its last output when it is killed.
        command.env("PYTHONUNBUFFERED", "1");
        command
    }
}

/// Leaves `${dir}` alone, which is a variable of a shell.
fn replace_placeholder(word: &str, placeholder: &str, value: &str) -> String {
    let variable = format!("${placeholder}");
    let parts: Vec<String> = word
        .split(&variable)
        .map(|part| part.replace(placeholder, value))
        .collect();
    parts.join(&variable)
}
