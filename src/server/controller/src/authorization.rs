//! Authorizes requests with the committed ACLs of this node, without waiting for decisions or
//! disks. Until the node has read the metadata log, its ACLs are incomplete, so it must admit only
//! super users. The active controller checks the requests that it decides once more, with its own
//! image.

use milena_metadata::{ApiError, Image, Requester, check_api, cluster_operation};
use milena_rpc::Request;
use milena_security::acl::{Access, Authorizer, DenialLimit, Outcome, audit};
use milena_types::{ErrorCode, Instant, Offset};
use milena_wire::{ApiKey, Str};

/// The authorizer of a controller.
pub(crate) struct Authorization {
    authorizer: Authorizer,
    /// Whether the committed image has reached a high watermark since the start.
    is_loaded: bool,
    early_denials: DenialLimit,
}

impl Authorization {
    pub(crate) fn new(authorizer: Authorizer) -> Authorization {
        Authorization {
            authorizer,
            is_loaded: false,
            early_denials: DenialLimit::default(),
        }
    }

    /// Checks the permission that all requests of the API need, and returns the sender's
    /// permissions. `NOT_CONTROLLER`, which clients retry, if `image` has never reached a
    /// `high_watermark`.
    pub(crate) fn admit(
        &mut self,
        image: &Image,
        high_watermark: Option<Offset>,
        requester: &Requester,
        key: ApiKey,
        now: Instant,
    ) -> Result<Access, ApiError> {
        self.is_loaded |= high_watermark.is_some_and(|end| image.next_offset() >= end);

        let caller = requester.caller(key);
        if !self.is_loaded && !self.authorizer.is_super_user(&caller.principal) {
            let message = "This controller has not read the ACLs yet, and admits only super.users \
                           until then.";
            audit(
                &caller,
                Outcome::Denied(&self.early_denials, now),
                format_args!("{message}"),
            );
            return Err(ApiError::new(ErrorCode::NotController, message));
        }

        let access = Access::new(&self.authorizer, image.acls(), caller, now);

        // An allowed request for a decision is left to that decision, which writes it to the audit
        // log.
        let is_checked_later = milena_metadata::Request::KEYS.contains(&key)
            && cluster_operation(key).is_none_or(|operation| access.allows_cluster(operation));
        if !is_checked_later {
            check_api(&access, key)?;
        }

        Ok(access)
    }
}

/// The sender of a request that no broker has forwarded.
pub(crate) fn requester_of(request: &Request) -> Requester {
    Requester {
        identity: request.connection.identity.clone(),
        address: request.connection.peer.ip(),
        client_id: request
            .client_id
            .as_ref()
            .map(Str::to_string)
            .unwrap_or_default(),
        version: request.version,
    }
}

#[cfg(test)]
mod tests {
    use milena_security::acl::{
        AclBinding, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType,
    };
    use milena_security::{Identity, Principal};
    use milena_types::Uuid;
    use milena_wire::metadata_record::MetadataRecord;

    use super::*;
    use crate::apis;

    fn admit(
        authorization: &mut Authorization,
        (image, end): (&Image, Option<i64>),
        user: &str,
        key: ApiKey,
    ) -> Result<(), ErrorCode> {
        let requester = Requester {
            identity: Identity::of(Principal::user(user)),
            address: [10, 0, 0, 1].into(),
            client_id: String::new(),
            version: 0,
        };
        let admitted = authorization.admit(image, end.map(Offset), &requester, key, Instant(1));
        admitted.map(drop).map_err(|error| error.code)
    }

    /// An image at offset 8, in which `User:node` has this permission on the cluster.
    fn image(operation: Operation) -> Image {
        let acl = AclBinding {
            resource_type: ResourceType::Cluster,
            name: CLUSTER_NAME.to_owned(),
            pattern_type: PatternType::Literal,
            principal: "User:node".to_owned(),
            host: "*".to_owned(),
            operation,
            permission: Permission::Allow,
        };

        let mut image = Image::new();
        image.apply(
            &MetadataRecord::AccessControlEntry(acl.to_record(Uuid::ONE)),
            Offset(7),
        );
        image
    }

    #[test]
    fn only_super_users_are_admitted_until_the_image_has_caught_up() {
        let mut authorization =
            Authorization::new(Authorizer::new(["User:admin".to_owned()], true));
        let image = image(Operation::ClusterAction);
        let mut vote = |end, user| admit(&mut authorization, (&image, end), user, ApiKey::Vote);
        assert_eq!(vote(None, "admin"), Ok(()));
        assert_eq!(vote(None, "node"), Err(ErrorCode::NotController));
        assert_eq!(vote(Some(9), "node"), Err(ErrorCode::NotController));
        assert_eq!(vote(Some(8), "node"), Ok(()));
        assert_eq!(vote(Some(99), "node"), Ok(()), "a later lag does not count");
        assert_eq!(
            vote(Some(99), "ann"),
            Err(ErrorCode::ClusterAuthorizationFailed)
        );
    }

    #[test]
    fn each_permission_on_the_cluster_opens_only_its_apis() {
        let opened = |operation| {
            let mut authorization = Authorization::new(Authorizer::new([], false));
            let image = image(operation);
            let mut is_admitted =
                |user, key| admit(&mut authorization, (&image, Some(8)), user, key).is_ok();
            let served = ApiKey::ALL
                .iter()
                .filter(|key| apis::versions(**key).is_some());
            let opened =
                served.filter(|key| is_admitted("node", **key) && !is_admitted("ann", **key));
            opened.map(|key| key.name()).collect::<Vec<_>>().join(" ")
        };

        assert_eq!(
            opened(Operation::ClusterAction),
            "Fetch Vote BeginQuorumEpoch EndQuorumEpoch AlterPartition Envelope FetchSnapshot \
             BrokerRegistration BrokerHeartbeat AllocateProducerIds ControllerRegistration \
             AssignReplicasToDirs UpdateRaftVoter"
        );
        assert_eq!(
            opened(Operation::Describe),
            "DescribeAcls ListPartitionReassignments DescribeUserScramCredentials DescribeQuorum"
        );
        assert_eq!(opened(Operation::AlterConfigs), "AlterClientQuotas");
    }
}
