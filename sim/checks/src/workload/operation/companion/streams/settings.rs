//! The settings of Streams on the line of a service. The queries of SQL servers take the same.

use milena_streams::{Guarantee, StreamsConfig};

use crate::plan::{Args, DATA};

/// `settings` have the keys of Kafka Streams. Unlike there, the default is `exactly_once_v2`.
pub(crate) fn config(settings: &Args) -> Result<StreamsConfig, String> {
    let mut config = StreamsConfig::default();
    config.guarantee = Guarantee::ExactlyOnce;
    for (key, value) in settings.iter() {
        config.set(key, value).map_err(|error| error.to_string())?;
    }

    DATA.clone_into(&mut config.state_dir);
    Ok(config)
}
