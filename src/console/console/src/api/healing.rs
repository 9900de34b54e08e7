//! What healing plans and does.

use milena_access::{Need, Operation};
use milena_broker_admin::healing::{self, Status};

use crate::call::Call;
use crate::error::{Error, Result};

/// The moves name topics. In Kafka too, whoever may describe the cluster sees all that move.
pub async fn status(call: &Call<'_>) -> Result<Status> {
    call.caller
        .require(&[Need::cluster(Operation::Describe)])
        .await?;

    let status = healing::status(&call.connection().await?).await?;
    status.ok_or_else(|| {
        Error::not_found(
            "These brokers know no healing: they are Apache Kafka, or an earlier Milena.",
        )
    })
}
