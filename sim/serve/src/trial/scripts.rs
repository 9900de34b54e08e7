//! Runs the user's scripts, and gives them and the program the addresses of a round.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use super::folder::failure;
use super::options::is_plain;
use super::process::{Process, with_last_output};
use super::round::{MOMENT, Round};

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

/// What a script has done.
pub(super) struct Ran {
    pub output: String,
    /// How it has failed, or that it has not ended in time.
    pub failure: Option<String>,
    pub has_ended: bool,
}

impl Round {
    /// Runs the shell command of the option `flag`, which must end within the user's patience.
    pub async fn run_script(&self, flag: &str, script: &str) -> Result<Ran, String> {
        match self
            .try_script(flag, script, self.options().patience)
            .await?
        {
            Ran {
                has_ended: false,
                failure: Some(failure),
                ..
            } => Err(failure),
            ran => Ok(ran),
        }
    }

    /// Runs the script that calls the program, if there is one, and notes what was accepted.
    pub async fn drive(&self) -> Result<(), String> {
        let Some(script) = &self.options().drive else {
            return Ok(());
        };

        let ran = self.try_script("drive", script, self.time_limit()).await?;
        match ran.failure {
            Some(failure) if self.is_quiet.get() => return Err(failure),
            Some(_) => {
                self.remark("--drive failed, and only what it had printed was judged".to_owned())
            }
            None => {}
        }

        let lines = ran.output.lines().filter(|line| !line.trim().is_empty());
        self.accepted
            .replace(Some(lines.map(str::to_owned).collect()));
        self.mark_progress();
        Ok(())
    }

    /// Runs the shell command of the option `flag` for at most `limit`.
    pub async fn try_script(
        &self,
        flag: &str,
        script: &str,
        limit: Duration,
    ) -> Result<Ran, String> {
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
        let started = Process::start(
            command.stdout(create(&output)?).stderr(create(&errors)?),
            None,
        );
        let mut process =
            started.map_err(|error| format!("--{flag} cannot be started: {error}"))?;

        let began = self.served.elapsed();
        while process.status().is_none() && self.served.elapsed() < began + limit {
            self.sleep(MOMENT).await;
        }

        let status = process.status();
        let problem = match status {
            Some(status) if status.success() => None,
            Some(status) => Some(format!("--{flag} fails ({status})")),
            None => Some(format!("--{flag} has not ended in {limit:?}")),
        };
        let has_errors = errors.metadata().is_ok_and(|file| file.len() > 0);
        let log = if has_errors { &errors } else { &output };
        let bytes = std::fs::read(&output).map_err(|error| failure(&output, &error))?;
        Ok(Ran {
            output: String::from_utf8_lossy(&bytes).into_owned(),
            failure: problem.map(|problem| with_last_output(&problem, log)),
            has_ended: status.is_some(),
        })
    }

    /// A command with the addresses of `copy` in its variables and in place of its placeholders.
    pub fn command(&self, words: &[String], copy: u16) -> Command {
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

        // Scripts get the port of the first copy.
        let port = self.ports.get(usize::from(copy)).or(self.ports.first());
        values.extend(port.map(|port| ("{port}", "MILENA_APP_PORT", port.to_string())));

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
