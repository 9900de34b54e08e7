//! The changes that users can make. Each has one function for its preview and for the change
//! itself, so both make the same checks.

mod access;
mod connectors;
mod delete;
mod healing;
mod produce;
mod report;
mod reset;
mod schemas;
mod send_back;
mod topics;

use milena_admin::connectors::Order;
use serde_json::Value as Json;

use crate::call::Call;
use crate::error::{Error, Result};

/// Previews the change, or with `?apply=true` makes it.
pub async fn run(call: &Call<'_>, kind: &str) -> Result<Json> {
    call.require_changes()?;

    let applies = call.target.flag("apply");
    let report = match kind {
        "create-topic" => topics::create(call, call.body()?, applies).await?,
        "alter-topic" => topics::alter(call, call.body()?, applies).await?,
        "produce" => produce::produce(call, call.body()?, applies).await?,
        "send-back" => send_back::send_back(call, call.body()?, applies).await?,
        "reset-group" => reset::reset(call, call.body()?, applies).await?,
        "skip-record" => reset::skip(call, call.body()?, applies).await?,
        "delete-records" => delete::records(call, call.body()?, applies).await?,
        "delete-topic" => delete::topic(call, call.body()?, applies).await?,
        "delete-group" => delete::group(call, call.body()?, applies).await?,
        "create-connector" => connectors::create(call, call.body()?, applies).await?,
        "alter-connector" => connectors::alter(call, call.body()?, applies).await?,
        "pause-connector" => connectors::order(call, Order::Pause, applies).await?,
        "resume-connector" => connectors::order(call, Order::Resume, applies).await?,
        "stop-connector" => connectors::order(call, Order::Stop, applies).await?,
        "restart-connector" => connectors::order(call, Order::Restart, applies).await?,
        "delete-connector" => connectors::order(call, Order::Delete, applies).await?,
        "register-schema" => schemas::register(call, call.body()?, applies).await?,
        "add-acls" => access::add_acls(call, call.body()?, applies).await?,
        "remove-acl" => access::remove_acl(call, call.body()?, applies).await?,
        "set-user" => access::set_user(call, call.body()?, applies).await?,
        "delete-user" => access::delete_user(call, call.body()?, applies).await?,
        "set-quota" => access::set_quota(call, call.body()?, applies).await?,
        "apply-healing" => healing::apply(call, call.body()?, applies).await?,
        "pause-healing" => healing::pause(call, applies).await?,
        "resume-healing" => healing::resume(call, applies).await?,
        "cancel-healing" => healing::cancel(call, applies).await?,
        _ => return Err(Error::not_found("The console has no such change.")),
    };

    if applies {
        call.caller.audit(format_args!("{:?}", report.summary));
    }
    Ok(report.json(applies))
}
