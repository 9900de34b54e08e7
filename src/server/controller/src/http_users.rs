//! The service at which the users of `/metrics` log in on a node without a broker. It tells them
//! what they may do with the cluster, as a broker does in DescribeCluster, and nothing else. The
//! controller listener would need Alter on the cluster for that request.

use std::ops::RangeInclusive;
use std::sync::Arc;

use milena_rpc::{Call, Reply, Request, Service};
use milena_runtime::BoxFuture;
use milena_security::acl::{CLUSTER_NAME, ResourceType};
use milena_types::ErrorCode;
use milena_wire::ApiKey;
use milena_wire::messages::describe_cluster_response::DescribeClusterResponse;

use crate::handler::Outcome;
use crate::{ControllerService, apis};

struct HttpUsers(Arc<ControllerService>);

impl ControllerService {
    /// The service for the loopback listener at which the node checks its HTTP users.
    pub fn for_http_users(self: &Arc<Self>) -> Arc<dyn Service> {
        Arc::new(HttpUsers(self.clone()))
    }
}

impl Service for HttpUsers {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        match key {
            ApiKey::ApiVersions
            | ApiKey::SaslHandshake
            | ApiKey::SaslAuthenticate
            | ApiKey::DescribeCluster => apis::versions(key),
            _ => None,
        }
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        Box::pin(async move {
            let reply = match request.key {
                ApiKey::DescribeCluster => self.describe_operations(&request).await,
                _ => self.0.outcome(request, None).await.reply(),
            };
            Call::ready(reply)
        })
    }
}

impl HttpUsers {
    async fn describe_operations(&self, request: &Request) -> Reply {
        // DescribeQuorum needs what `/metrics` needs: Describe on the cluster.
        let describing = Request {
            key: ApiKey::DescribeQuorum,
            ..request.clone()
        };

        let mut response = DescribeClusterResponse::default();
        match self.0.admit(&describing, None).await {
            Ok(access) => {
                response.cluster_authorized_operations =
                    access.authorized_operations(ResourceType::Cluster, CLUSTER_NAME);
            }
            // The controller has not read the ACLs yet.
            Err(Outcome::NotController(_)) => response.error_code = ErrorCode::NotController.code(),
            Err(Outcome::Reply(_)) => response.cluster_authorized_operations = 0,
        }
        Reply::of(request, &response)
    }
}
