//! AlterClientQuotas for host names. As in Kafka, a name must resolve when it gets a quota, so that a
//! typing error is noticed. A quota can always be removed.

use std::collections::BTreeSet;

use milena_metadata::{Reply, Request, Requester};
use milena_runtime::Runtime;
use milena_security::quota::Entity;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::alter_client_quotas_request::{AlterClientQuotasRequest, EntryData};

use crate::{Answer, Controller};

/// Requests a decision about all entries but those for unknown hosts, which get an error.
pub(crate) async fn alter(
    runtime: &Runtime,
    controller: &Controller,
    mut request: AlterClientQuotasRequest,
    requester: Option<Requester>,
) -> Answer {
    let mut of_hosts = request.clone();
    of_hosts.entries.retain(|entry| host_of(entry).is_some());
    of_hosts.validate_only = true;
    if of_hosts.entries.is_empty() {
        return controller
            .call(Request::AlterClientQuotas(request), requester)
            .await;
    }

    // The trial comes first, so that only a client who may set quotas makes this node look up names.
    let trial = controller
        .call(Request::AlterClientQuotas(of_hosts), requester.clone())
        .await?;
    let Reply::AlterClientQuotas(tried) = trial.reply else {
        unreachable!("a reply has the API of its request");
    };

    let mut refused = Vec::new();
    for mut result in tried.entries {
        let host = result.entity[0].entity_name.clone().unwrap_or_default();
        if result.error_code == ErrorCode::None.code() {
            if runtime.network.resolve(&host).await.is_ok() {
                continue;
            }
            let message = format!("{} is not a valid IP or resolvable host.", host.as_str());
            result.error_code = ErrorCode::InvalidRequest.code();
            result.error_message = Some(Str::copy_from(&message));
        }
        refused.push(result);
    }

    let refused_hosts: BTreeSet<&str> = refused
        .iter()
        .filter_map(|result| result.entity[0].entity_name.as_deref())
        .collect();
    request
        .entries
        .retain(|entry| host_of(entry).is_none_or(|host| !refused_hosts.contains(host)));

    let mut committed = controller
        .call(Request::AlterClientQuotas(request), requester)
        .await?;
    if let Reply::AlterClientQuotas(response) = &mut committed.reply {
        response.entries.extend(refused);
    }
    Ok(committed)
}

/// The host name for which `entry` sets a quota. Of a repeated type the last name counts.
fn host_of(entry: &EntryData) -> Option<&str> {
    let name = entry.entity.last()?.entity_name.as_deref()?;
    let is_ip = entry
        .entity
        .iter()
        .all(|part| part.entity_type.as_str() == Entity::IP);
    let sets_value = entry.ops.iter().any(|op| !op.remove);
    (is_ip && sets_value && Entity::literal_address(name).is_none()).then_some(name)
}
