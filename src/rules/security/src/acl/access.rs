//! What one request may do: an authorizer, the ACLs at one offset, and the sender.

use std::fmt;
use std::sync::Arc;

use milena_types::{ErrorCode, Instant};

use super::{Acls, Authorizer, CLUSTER_NAME, Caller, Operation, Outcome, ResourceType, audit};

/// The permissions of one request. Clones are cheap. Without an authorizer, each question costs one
/// branch.
///
/// Use [`Access::check`] for a resource that the request names, and [`Access::allows`] to filter a
/// list.
#[derive(Clone, Debug)]
pub struct Access(Option<Arc<Checked>>);

#[derive(Debug)]
struct Checked {
    authorizer: Authorizer,
    acls: Acls,
    caller: Caller,
    now: Instant,
}

impl Access {
    /// Allows everything and logs nothing: for a node without an authorizer, and for a node's own
    /// work.
    pub const OPEN: Access = Access(None);

    /// The permissions of `caller` under `acls`. `now` serves only the limit on logged denials.
    pub fn new(authorizer: &Authorizer, acls: &Acls, caller: Caller, now: Instant) -> Access {
        Access(Some(Arc::new(Checked {
            authorizer: authorizer.clone(),
            acls: acls.clone(),
            caller,
            now,
        })))
    }

    /// The permissions of the same request under newer ACLs.
    #[inline]
    pub fn under(&self, acls: &Acls) -> Access {
        match &self.0 {
            Some(checked) => Access::new(
                &checked.authorizer,
                acls,
                checked.caller.clone(),
                checked.now,
            ),
            None => Access::OPEN,
        }
    }

    /// The sender; `None` without an authorizer.
    #[inline]
    pub fn caller(&self) -> Option<&Caller> {
        self.0.as_ref().map(|checked| &checked.caller)
    }

    /// Whether there is no authorizer.
    #[inline]
    pub fn is_open(&self) -> bool {
        self.0.is_none()
    }

    /// Whether `operation` on the resource is allowed. Logs nothing.
    #[inline]
    pub fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        match &self.0 {
            Some(checked) => checked.allows(operation, resource_type, name),
            None => true,
        }
    }

    /// As [`Access::allows`], for the cluster.
    #[inline]
    pub fn allows_cluster(&self, operation: Operation) -> bool {
        self.allows(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// As [`Authorizer::allows_any`]. Logs nothing.
    pub fn allows_any(&self, operation: Operation, resource_type: ResourceType) -> bool {
        let Some(checked) = &self.0 else {
            return true;
        };

        let sender = (&checked.caller.principal, checked.caller.address);
        checked
            .authorizer
            .allows_any(&checked.acls, sender, operation, resource_type)
    }

    /// `Ok` if `operation` on the resource is allowed, otherwise the error for its type. Writes to
    /// the audit log if it is denied, or if it is Create, Delete, Alter, AlterConfigs or
    /// CreateTokens.
    #[inline]
    pub fn check(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ErrorCode> {
        match &self.0 {
            Some(checked) => checked.check(operation, resource_type, name),
            None => Ok(()),
        }
    }

    /// As [`Access::check`], for the cluster.
    #[inline]
    pub fn check_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// The allowed operations on a resource, each as the bit with the number of its code (KIP-430).
    /// Logs nothing.
    pub fn authorized_operations(&self, resource_type: ResourceType, name: &str) -> i32 {
        let mut bits = 0;
        for &operation in resource_type.operations() {
            if self.allows(operation, resource_type, name) {
                bits |= 1 << operation.code();
            }
        }
        bits
    }

    /// Writes the details of a change to the audit log, if there is an authorizer. See [`audit`].
    pub fn changed(&self, change: fmt::Arguments<'_>) {
        if let Some(checked) = &self.0 {
            audit(&checked.caller, Outcome::Changed, change);
        }
    }
}

impl Checked {
    fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        let sender = (&self.caller.principal, self.caller.address);
        self.authorizer
            .allows(&self.acls, sender, operation, resource_type, name)
    }

    fn check(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ErrorCode> {
        let log = |outcome| {
            audit(
                &self.caller,
                outcome,
                format_args!("{operation} {resource_type} {name:?}"),
            )
        };

        if !self.allows(operation, resource_type, name) {
            log(Outcome::Denied(self.authorizer.denials(), self.now));
            return Err(resource_type.denied());
        }

        if operation.is_administrative() {
            log(Outcome::Allowed);
        }

        Ok(())
    }
}
