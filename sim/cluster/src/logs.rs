//! Adds what nodes log with `tracing`, and the steps that they show, to the events of the run.
//! Neither must change the run.

use std::fmt::{self, Write};
use std::sync::OnceLock;

use milena_world::{Data, World};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::{DefaultGuard, NoSubscriber};
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};

use crate::facts::{self, ClusterFact};

/// Adds what this thread logs at `level` and above to the list of events, until the guard is
/// dropped. The steps of replicas and logs are added as well.
pub fn keep_logs(world: &World, level: Level) -> DefaultGuard {
    // `tracing` caches whether any thread wants an event. If a thread without a subscriber reaches
    // the event first, the only subscriber would miss it. A second subscriber makes `tracing` ask
    // all of them.
    static SECOND_SUBSCRIBER: OnceLock<Dispatch> = OnceLock::new();
    SECOND_SUBSCRIBER.get_or_init(|| Dispatch::new(NoSubscriber::default()));

    facts::listen(world);
    tracing::subscriber::set_default(EventLogger {
        world: world.clone(),
        level,
    })
}

struct EventLogger {
    world: World,
    level: Level,
}

impl Subscriber for EventLogger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= self.level && metadata.target().starts_with("milena")
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut text = Text::default();
        event.record(&mut text);

        let level = match *event.metadata().level() {
            Level::ERROR => "error",
            Level::WARN => "warn",
            Level::INFO => "info",
            Level::DEBUG => "debug",
            Level::TRACE => "trace",
        };

        let target = event.metadata().target().to_owned();

        // nodes log while they run, and the world is not locked then
        self.world.annotate(level, || {
            let line = format!("{}{}", text.message, text.fields);
            (line, Data::Logged(target))
        });

        let level = match *event.metadata().level() {
            Level::ERROR => facts::Level::Error,
            Level::WARN => facts::Level::Warn,
            Level::INFO => facts::Level::Info,
            _ => return,
        };
        self.world.describe(|| ClusterFact::Logged {
            level,
            message: text.message,
            partition: text.partition,
        });
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

#[derive(Default)]
struct Text {
    message: String,
    fields: String,
    /// The value of the field that names a partition, its log or a file of it.
    partition: Option<String>,
}

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if matches!(field.name(), "partition" | "log") {
            self.partition = Some(format!("{value:?}"));
        }

        if field.name() == "path"
            && let Some((folder, _)) = format!("{value:?}").split_once('/')
        {
            self.partition.get_or_insert(folder.to_owned());
        }

        // writing to a string cannot fail
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }
}
