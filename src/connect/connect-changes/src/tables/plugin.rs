//! The plugin and the validator of a sink.

use std::marker::PhantomData;
use std::sync::Arc;

use milena_connect_api::{
    BoxFuture, Config, Context, Open, Opening, Plugin, Problem, Result, Sink, Validator,
};

use crate::tables::keys::Flavor;
use crate::tables::parameters::{self, Judge, Role};
use crate::tables::settings::Settings;
use crate::tables::zones::Zones;

/// What a sink writes to.
pub trait Database: Send + Sync + 'static {
    /// What is wrong with the keys of the connection.
    fn check(flavor: Flavor, config: &Config) -> Vec<Problem>;

    /// What judges the parameters of the connection.
    fn judge(config: &Config) -> Judge;

    /// What a request to validate finds at the server.
    fn validate(flavor: Flavor, context: Context) -> BoxFuture<'static, Vec<Problem>>;

    /// Opens a connection, and closes it.
    fn log_in(flavor: Flavor, context: Context) -> BoxFuture<'static, Result<()>>;

    fn open(flavor: Flavor, context: Context) -> Opening<dyn Sink>;
}

pub fn plugin<D: Database>(flavor: Flavor) -> Plugin {
    // A plugin holds plain functions, which cannot capture the flavor.
    let open: fn(Context) -> Opening<dyn Sink> = match flavor {
        Flavor::Confluent => |context| D::open(Flavor::Confluent, context),
        Flavor::Aiven => |context| D::open(Flavor::Aiven, context),
        Flavor::Debezium => |context| D::open(Flavor::Debezium, context),
    };
    let check: fn(&Config) -> Vec<Problem> = match flavor {
        Flavor::Confluent => |config| problems::<D>(Flavor::Confluent, config),
        Flavor::Aiven => |config| problems::<D>(Flavor::Aiven, config),
        Flavor::Debezium => |config| problems::<D>(Flavor::Debezium, config),
    };

    Plugin {
        max_tasks: usize::MAX,
        check,
        ..Plugin::new(flavor.class(), flavor.keys(), Open::Sink(open))
    }
}

fn problems<D: Database>(flavor: Flavor, config: &Config) -> Vec<Problem> {
    let mut problems = Settings::read(flavor, config).err().unwrap_or_default();
    problems.extend(D::check(flavor, config));
    problems
}

pub fn validator<D: Database>(flavor: Flavor) -> Arc<dyn Validator> {
    Arc::new(SinkValidator::<D>(flavor, PhantomData))
}

struct SinkValidator<D>(Flavor, PhantomData<D>);

impl<D: Database> Validator for SinkValidator<D> {
    fn class(&self) -> &'static str {
        self.0.class()
    }

    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        D::validate(self.0, context)
    }

    fn log_in(&self, context: Context) -> BoxFuture<'static, Result<()>> {
        D::log_in(self.0, context)
    }

    fn reads(&self, key: &str, config: &Config) -> bool {
        self.0.also_reads(key, config)
            || parameters::reads(D::judge(config), Role::Sink(self.0), key, config)
    }

    fn check_submitted(&self, config: &Config) -> Vec<Problem> {
        let mut problems = self.0.check_submitted(config);
        problems.extend(parameters::refusals(
            D::judge(config),
            Role::Sink(self.0),
            config,
        ));
        problems
    }

    fn warnings(&self, config: &Config) -> Vec<String> {
        let mut warnings = parameters::warnings(D::judge(config), Role::Sink(self.0), config);
        if let Ok(zones) = Zones::read(self.0, config) {
            warnings.extend(zones.warning());
        }
        warnings
    }
}
