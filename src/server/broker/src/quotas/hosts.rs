//! Resolves the host names that have a connection quota. A connection must never wait for that.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{Lane, Runtime, Shared};

use crate::metadata_view::MetadataView;

/// How often the names are resolved again, since a host may move, and a name server may return.
const REFRESH_INTERVAL: Duration = Duration::from_secs(60);

/// The host names with a quota, by the addresses to which they resolve.
pub(super) type HostsByAddress = Shared<BTreeMap<IpAddr, Vec<Arc<str>>>>;

/// Starts a task that keeps the result up to date.
pub(super) fn watch(runtime: &Runtime, metadata: &MetadataView) -> HostsByAddress {
    let published: HostsByAddress = runtime.shared(BTreeMap::new());
    let task = refresh(runtime.clone(), metadata.clone(), published.clone());
    runtime.spawn(Lane::Data, "quota-hosts", task);
    published
}

async fn refresh(runtime: Runtime, metadata: MetadataView, published: HostsByAddress) {
    let mut hosts: Vec<Arc<str>> = Vec::new();
    let mut resolved: BTreeMap<Arc<str>, Vec<IpAddr>> = BTreeMap::new();
    loop {
        let changed = metadata.until(|snapshot| snapshot.image.client_quotas().hosts().ne(&hosts));
        if hosts.is_empty() {
            changed.await;
        } else {
            let _ = runtime.timeout(REFRESH_INTERVAL, changed).await;
        }

        hosts = metadata
            .snapshot_now()
            .image
            .client_quotas()
            .hosts()
            .cloned()
            .collect();
        resolved.retain(|host, _| hosts.binary_search(host).is_ok());
        for host in &hosts {
            match runtime.network.resolve(host).await {
                Ok(addresses) => _ = resolved.insert(host.clone(), addresses),
                Err(error) => tracing::warn!(
                    %host,
                    %error,
                    "a connection quota applies only to the addresses that its host had before, if any"
                ),
            }
        }

        let mut by_address: BTreeMap<IpAddr, Vec<Arc<str>>> = BTreeMap::new();
        for (host, addresses) in &resolved {
            for address in addresses {
                by_address.entry(*address).or_default().push(host.clone());
            }
        }
        published.with(|known| *known = by_address).await;
    }
}
