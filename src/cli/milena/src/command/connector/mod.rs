//! `milena connector`: manages connectors through the REST API of Connect.

mod file;
mod show;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use milena_http::{HttpClient, HttpError, Method, encode};
use milena_runtime::Runtime;
use milena_terminal::input::client_file::{CONNECT_URL, CommandConfig};
use milena_terminal::input::http_login::HttpLogin;
use milena_terminal::{Problem, output};
use serde_json::{Value, json};

use self::file::{Definition, Described};
use super::dry_run::DryRun;

const DEFAULT_URL: &str = "http://127.0.0.1:8083";

/// Longer than a worker waits for its brokers.
const TIMEOUT: Duration = Duration::from_secs(40);

/// Manage the connectors of Connect.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena connector create inventory.json
  milena connector create --set name=lines --set connector.class=FileStreamSource --set file=/tmp/in.txt --set topic=lines
  milena connector status inventory                 exits with 1 if it or a task has failed
  milena connector restart inventory --only-failed
  milena connector stop inventory && milena connector offsets inventory --reset")]
pub struct Connector {
    #[command(subcommand)]
    action: Action,
    /// A worker: http[s]://[NAME:PASSWORD@]HOST:PORT [default: http://127.0.0.1:8083]
    #[arg(long, short = 'c', global = true, value_name = "URL")]
    connect: Option<String>,
    #[command(flatten)]
    login: HttpLogin,
    #[command(flatten)]
    config: CommandConfig,
    /// Print JSON
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum Action {
    /// Create a connector
    Create {
        #[command(flatten)]
        definition: Definition,
        /// Replace the configuration if the connector exists
        #[arg(long)]
        replace: bool,
    },
    /// Check a configuration; exits with 1 if it is invalid
    Validate(Definition),
    /// List the connectors with their states
    List,
    /// Show the states of a connector and its tasks; exits with 1 if one has failed
    Status(Named),
    /// Pause the tasks
    Pause(Named),
    /// Continue a paused or stopped connector
    Resume(Named),
    /// Remove the tasks, so that the offsets can be changed
    Stop(Named),
    /// Restart the tasks
    Restart {
        #[command(flatten)]
        named: Named,
        /// Only this task
        #[arg(long)]
        task: Option<usize>,
        /// Only the tasks that have failed
        #[arg(long, conflicts_with = "task")]
        only_failed: bool,
    },
    /// Delete a connector; its offsets are kept
    Delete {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        dry_run: DryRun,
    },
    /// Print the latest events of the tasks
    Logs {
        #[command(flatten)]
        named: Named,
        /// Only those of this task
        #[arg(long)]
        task: Option<usize>,
    },
    /// Show the offsets, or change those of a stopped connector
    Offsets {
        #[command(flatten)]
        named: Named,
        /// Remove all offsets
        #[arg(long)]
        reset: bool,
        /// Only show the offsets that --reset would remove
        #[arg(long, requires = "reset", conflicts_with = "alter")]
        dry_run: bool,
        /// Store the offsets in this file, which has the form that --json prints
        #[arg(long, value_name = "FILE", conflicts_with = "reset")]
        alter: Option<PathBuf>,
    },
}

#[derive(Args)]
struct Named {
    /// The name of the connector
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: String,
}

impl Named {
    fn path(&self, rest: &str) -> String {
        format!("/connectors/{}{rest}", encode(&self.name))
    }
}

struct Api {
    client: HttpClient,
    json: bool,
}

/// Runs the action.
pub async fn run(runtime: &Runtime, connector: Connector) -> Result<(), Problem> {
    let Connector {
        action,
        connect,
        login,
        config,
        json,
    } = connector;

    let file = config.read(connect.is_some())?;
    let http = login.settings(&file)?;
    let url = match (connect.as_deref(), file.first(CONNECT_URL)) {
        (None, Some(first)) => http.url(CONNECT_URL, first)?,
        (given, _) => http.url("--connect", given.unwrap_or(DEFAULT_URL))?,
    };
    let api = Api {
        client: HttpClient::new(runtime, url, TIMEOUT),
        json,
    };

    match action {
        Action::Create {
            definition,
            replace,
        } => api.create(definition.read()?, replace).await,
        Action::Validate(definition) => api.validate(definition.read()?).await,
        Action::List => {
            let all = api.get("/connectors?expand=status").await?;
            api.print(&all, show::list);
            Ok(())
        }
        Action::Status(named) => api.status(&named).await,
        Action::Pause(named) => api.order(Method::PUT, &named, "/pause", "paused").await,
        Action::Resume(named) => api.order(Method::PUT, &named, "/resume", "resumed").await,
        Action::Stop(named) => api.order(Method::PUT, &named, "/stop", "stopped").await,
        Action::Delete { named, dry_run } => {
            let method = if dry_run.is_on {
                Method::GET
            } else {
                Method::DELETE
            };
            api.order(method, &named, "", dry_run.deleted()).await
        }
        Action::Restart {
            named,
            task: Some(task),
            ..
        } => {
            let done = format!("restarted task {task} of");
            let path = format!("/tasks/{task}/restart");
            api.order(Method::POST, &named, &path, &done).await
        }
        Action::Restart {
            named, only_failed, ..
        } => {
            let path = named.path(&format!(
                "/restart?includeTasks=true&onlyFailed={only_failed}"
            ));
            let plan = api.call(Method::POST, &path, None).await?;
            api.print(&plan, show::status);
            Ok(())
        }
        Action::Logs { named, task } => api.logs(&named, task).await,
        Action::Offsets {
            named,
            reset,
            dry_run,
            alter,
        } => api.offsets(&named, reset, dry_run, alter).await,
    }
}

impl Api {
    async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, Problem> {
        let body = body.map(|body| ("application/json", body.to_string().into()));
        let response = self
            .client
            .send(method, path, body)
            .await
            .map_err(|error| match error {
                HttpError::Unsent(..) => format!(
                    "{error}; name a worker with --connect, or start one with \
                 milena serve --set http.listeners=connect://127.0.0.1:8083"
                ),
                _ => error.to_string(),
            })?;

        let status = response.status();
        let url = self.client.url();

        match serde_json::from_slice::<Value>(response.body()) {
            _ if status.is_success() && response.body().is_empty() => Ok(Value::Null),
            Ok(answer) if status.is_success() => Ok(answer),
            Ok(Value::Object(error)) if error.contains_key("message") => {
                Err(show::refusal(&error["message"]))
            }
            _ => Err(format!("{url} answered {status}, but not as Connect does")),
        }
    }

    async fn get(&self, path: &str) -> Result<Value, Problem> {
        self.call(Method::GET, path, None).await
    }

    fn print(&self, answer: &Value, for_people: impl FnOnce(&Value)) {
        if self.json {
            output::line(answer);
        } else {
            for_people(answer);
        }
    }

    /// Sends a request without a body to the connector's path plus `rest`, and prints `done`.
    async fn order(
        &self,
        method: Method,
        named: &Named,
        rest: &str,
        done: &str,
    ) -> Result<(), Problem> {
        self.call(method, &named.path(rest), None).await?;
        self.print(&json!({ "name": named.name }), |_| {
            show::done(done, &named.name)
        });
        Ok(())
    }

    async fn create(&self, described: Described, replace: bool) -> Result<(), Problem> {
        let Described {
            config,
            initial_state,
        } = described;
        let name = config
            .get("name")
            .map(show::text)
            .filter(|name| !name.trim().is_empty())
            .ok_or("the configuration has no name; add one, or --set name=NAME")?;
        let named = Named {
            name: name.trim().to_owned(),
        };

        let mut exists = false;
        if replace {
            let names = self.get("/connectors").await?;
            exists = show::items(&names).any(|name| *name == named.name);
        }

        let mut request = json!({ "name": named.name, "config": config });
        request["config"]["name"] = json!(named.name);
        let answer = if exists {
            let config = request["config"].take();
            self.call(Method::PUT, &named.path("/config"), Some(config))
                .await?
        } else {
            request["initial_state"] = initial_state.into();
            self.call(Method::POST, "/connectors", Some(request))
                .await?
        };

        let done = if exists { "updated" } else { "created" };
        self.print(&answer, |_| show::done(done, &named.name));
        show::warnings(&answer);
        Ok(())
    }

    async fn validate(&self, Described { config, .. }: Described) -> Result<(), Problem> {
        let class = config
            .get("connector.class")
            .map(show::text)
            .unwrap_or_default();
        let path = format!(
            "/connector-plugins/{}/config/validate",
            encode(class.trim())
        );
        let answer = self.call(Method::PUT, &path, Some(json!(config))).await?;
        self.print(&answer, show::validation);
        show::warnings(&answer);

        if answer["error_count"] == 0 {
            Ok(())
        } else {
            Err("the configuration is invalid".to_owned())
        }
    }

    async fn status(&self, named: &Named) -> Result<(), Problem> {
        let status = self.get(&named.path("/status")).await?;
        self.print(&status, show::status);

        let is_failed = |part: &Value| part["state"] == "FAILED";
        if is_failed(&status["connector"]) || show::items(&status["tasks"]).any(is_failed) {
            Err(format!(
                "{} has failed; fix the cause and restart it",
                named.name
            ))
        } else {
            Ok(())
        }
    }

    async fn logs(&self, named: &Named, task: Option<usize>) -> Result<(), Problem> {
        let connector = self.get(&named.path("")).await?;
        let tasks = match task {
            Some(task) => vec![task],
            None => (0..show::items(&connector["tasks"]).count()).collect(),
        };

        let mut lines = Vec::new();
        for task in tasks {
            let log = self
                .get(&named.path(&format!("/tasks/{task}/logs")))
                .await?;
            for mut line in show::items(&log).filter(|line| line.is_object()).cloned() {
                line["task"] = task.into();
                lines.push(line);
            }
        }

        lines.sort_by_key(|line| line["time"].as_i64());
        self.print(&lines.into(), show::log);
        Ok(())
    }

    async fn offsets(
        &self,
        named: &Named,
        reset: bool,
        dry_run: bool,
        alter: Option<PathBuf>,
    ) -> Result<(), Problem> {
        let path = named.path("/offsets");
        if let Some(file) = alter {
            let offsets = file::json(&file::bytes(&file)?, &file.display().to_string())?;
            self.call(Method::PATCH, &path, Some(offsets)).await?;
        } else if dry_run {
            output::progress("would delete these offsets");
        } else if reset {
            // Damaged offsets cannot be read, and a reset is the way to get rid of them.
            let former = self.get(&path).await.unwrap_or_default();
            self.call(Method::DELETE, &path, None).await?;
            for entry in show::items(&former["offsets"]) {
                output::progress(format_args!(
                    "deleted {} of {}",
                    entry["offset"], entry["partition"]
                ));
            }
        }

        let offsets = self.get(&path).await?;
        self.print(&offsets, show::offsets);
        Ok(())
    }
}
