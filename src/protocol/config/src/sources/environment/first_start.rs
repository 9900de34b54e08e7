//! What the variables say about the formatting of empty directories.

use super::variables::Variables;
use crate::{ConfigError, Secret};

/// How a node with empty directories formats them, as the scripts of container images do.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FirstStart {
    /// The id for a new cluster, with the variable that sets it.
    pub cluster_id: Option<(&'static str, String)>,
    /// `KAFKA_INITIAL_CONTROLLERS`, as written.
    pub initial_controllers: Option<String>,
    /// The users that a new cluster starts with.
    pub scram_users: Vec<ScramUser>,
}

/// A user for one SCRAM mechanism.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScramUser {
    /// `SCRAM-SHA-256` or `SCRAM-SHA-512`.
    pub mechanism: &'static str,
    /// The name.
    pub name: String,
    /// The password.
    pub password: Secret,
}

pub(crate) fn first_start(
    variables: &mut Variables<'_>,
    scram_users: Vec<ScramUser>,
) -> Result<FirstStart, ConfigError> {
    let skip = variables
        .read("KAFKA_SKIP_KRAFT_STORAGE_INIT")?
        .unwrap_or_default();
    if ["true", "yes", "1"]
        .iter()
        .any(|yes| yes.eq_ignore_ascii_case(&skip))
    {
        return Ok(FirstStart::default());
    }

    let mut cluster_id = None;
    for name in ["CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"] {
        if let Some(id) = variables.read(name)? {
            cluster_id = Some((name, id));
            break;
        }
    }

    let initial_controllers = variables.read("KAFKA_INITIAL_CONTROLLERS")?;
    Ok(FirstStart {
        cluster_id,
        initial_controllers,
        scram_users,
    })
}
