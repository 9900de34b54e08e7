//! The options that name principals, resources and operations, as ACLs or as filters. Pure.

use clap::Args;
use milena_admin::acls::{UselessTopic, check_operation, check_topic, parse_host, parse_principal};
use milena_client::{AclBinding, AclFilter, Operation, PatternType, Permission, ResourceType};
use milena_security::acl::{CLUSTER_NAME, WILDCARD};
use milena_terminal::Problem;

/// Which principals may do what with which resources.
#[derive(Args)]
pub struct Selection {
    /// Principals such as User:ann, or User:* for all; a name alone is a User
    #[arg(value_name = "PRINCIPAL", value_parser = parse_principal)]
    principals: Vec<String>,
    /// A topic, or * for all; each resource option may be given several times
    #[arg(long, value_name = "NAME")]
    topic: Vec<String>,
    /// A group
    #[arg(long, value_name = "ID")]
    group: Vec<String>,
    /// A transactional id
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// A delegation token
    #[arg(long, value_name = "ID")]
    delegation_token: Vec<String>,
    /// The owner of delegation tokens, or * for all
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_owner)]
    user_principal: Vec<String>,
    /// The cluster
    #[arg(long)]
    cluster: bool,
    /// The names are prefixes
    #[arg(long)]
    prefixed: bool,
    /// Operations, separated by commas: read, write, create, delete, alter, describe,
    /// describe-configs, alter-configs, cluster-action, idempotent-write, create-tokens,
    /// describe-tokens, two-phase-commit, all
    #[arg(long, short = 'o', value_delimiter = ',', value_parser = parse_operation)]
    operation: Vec<Operation>,
    /// What a producer needs: write, describe and create on the topics; write and describe on
    /// transactional ids
    #[arg(long, requires = "topic", conflicts_with = "operation")]
    producer: bool,
    /// What a consumer needs: read and describe on the topics; read on the groups
    #[arg(
        long,
        requires = "topic",
        requires = "group",
        conflicts_with = "operation"
    )]
    consumer: bool,
    /// Also idempotent-write on the cluster, which only brokers before Kafka 2.8 ask for
    #[arg(long, requires = "producer")]
    idempotent: bool,
    /// The client's IP address, or a range such as 10.0.0.0/8 [default: all]
    #[arg(long, value_name = "ADDRESS", value_parser = parse_host)]
    host: Vec<String>,
}

/// As the name of a resource, the wildcard has no `User:` before it.
fn parse_owner(text: &str) -> Result<String, &'static str> {
    if text == WILDCARD {
        Ok(text.to_owned())
    } else {
        parse_principal(text)
    }
}

fn parse_operation(text: &str) -> Result<Operation, &'static str> {
    Operation::from_name(text.trim())
        .filter(|operation| *operation != Operation::Any)
        .ok_or("see --help for the operations")
}

impl Selection {
    fn resources(&self) -> Vec<(ResourceType, &str)> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];

        let mut resources = Vec::new();
        for (kind, names) in named {
            resources.extend(names.iter().map(|name| (kind, name.as_str())));
        }
        if self.cluster || self.idempotent {
            resources.push((ResourceType::Cluster, CLUSTER_NAME));
        }
        resources
    }

    /// Empty if no option names any.
    fn operations(&self, kind: ResourceType) -> Result<Vec<Operation>, Problem> {
        use Operation::{Create, Describe, IdempotentWrite, Read, Write};

        for operation in &self.operation {
            check_operation(kind, *operation)?;
        }

        let (of_producer, of_consumer): (&[Operation], &[Operation]) = match kind {
            ResourceType::Topic => (&[Write, Describe, Create], &[Read, Describe]),
            ResourceType::Group => (&[], &[Read]),
            ResourceType::TransactionalId => (&[Write, Describe], &[]),
            ResourceType::Cluster if self.idempotent && !self.cluster => (&[IdempotentWrite], &[]),
            _ => (&[], &[]),
        };

        let mut all = self.operation.clone();
        if self.producer {
            all.extend(of_producer);
        }
        if self.consumer {
            all.extend(of_consumer);
        }
        all.sort();
        all.dedup();

        if all.is_empty() && (self.producer || self.consumer) {
            return Err(format!(
                "this role needs nothing on a {kind}; name the operations with --operation"
            ));
        }

        Ok(all)
    }

    fn pattern_type(&self, kind: ResourceType) -> PatternType {
        if self.prefixed && kind != ResourceType::Cluster {
            PatternType::Prefixed
        } else {
            PatternType::Literal
        }
    }

    /// The ACLs to create.
    pub fn acls(&self, permission: Permission) -> Result<Vec<AclBinding>, Problem> {
        if self.principals.is_empty() {
            return Err("name a principal, such as ann or 'User:*'".to_owned());
        }
        if self.resources().is_empty() {
            return Err(
                "name a resource with --topic, --group, --transactional-id or --cluster".to_owned(),
            );
        }
        if self.operation.is_empty() && !self.producer && !self.consumer {
            return Err("say what for with --producer, --consumer or --operation".to_owned());
        }

        for name in &self.topic {
            check_topic(name, self.prefixed).map_err(|error| match error {
                UselessTopic::Wildcard(_) => {
                    format!("{error}; for a prefix, use --prefixed without it")
                }
                UselessTopic::Illegal(_) => format!("{error}; for several topics, repeat --topic"),
            })?;
        }

        let mut acls = Vec::new();
        for filter in self.filters(permission, false)? {
            acls.push(AclBinding {
                resource_type: filter.resource_type,
                name: filter.name.unwrap_or_default(),
                pattern_type: self.pattern_type(filter.resource_type),
                principal: filter.principal.unwrap_or_default(),
                host: filter.host.unwrap_or_else(|| WILDCARD.to_owned()),
                operation: filter.operation,
                permission,
            });
        }
        Ok(acls)
    }

    /// The filters of a removal. Without `--prefixed`, a name selects only literal ACLs.
    pub fn removal(&self, permission: Permission) -> Result<Vec<AclFilter>, Problem> {
        if self.principals.is_empty() && self.resources().is_empty() {
            return Err("name a principal or a resource".to_owned());
        }

        let mut filters = self.filters(permission, false)?;
        for filter in filters.iter_mut().filter(|filter| filter.name.is_some()) {
            filter.pattern_type = self.pattern_type(filter.resource_type);
        }
        Ok(filters)
    }

    /// One filter for each combination. What no option names matches everything.
    pub fn filters(
        &self,
        permission: Permission,
        is_matching: bool,
    ) -> Result<Vec<AclFilter>, Problem> {
        fn or_any<T: Clone>(given: &[T]) -> Vec<Option<T>> {
            if given.is_empty() {
                vec![None]
            } else {
                given.iter().cloned().map(Some).collect()
            }
        }

        let mut filters = Vec::new();
        for principal in or_any(&self.principals) {
            for resource in or_any(&self.resources()) {
                let resource_type = resource.map_or(ResourceType::Any, |(kind, _)| kind);
                let pattern_type = match self.pattern_type(resource_type) {
                    _ if is_matching => PatternType::Match,
                    PatternType::Literal => PatternType::Any,
                    prefixed => prefixed,
                };

                for operation in or_any(&self.operations(resource_type)?) {
                    for host in or_any(&self.host) {
                        filters.push(AclFilter {
                            resource_type,
                            name: resource.map(|(_, name)| name.to_owned()),
                            pattern_type,
                            principal: principal.clone(),
                            host,
                            operation: operation.unwrap_or(Operation::Any),
                            permission,
                        });
                    }
                }
            }
        }

        Ok(filters)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        selection: Selection,
    }

    fn selection(line: &str) -> Result<Selection, Problem> {
        let line = Line::try_parse_from(["acl"].into_iter().chain(line.split_whitespace()));
        line.map(|line| line.selection)
            .map_err(|error| error.to_string())
    }

    fn allowed(line: &str) -> Result<String, Problem> {
        let short =
            |acl: &AclBinding| format!("{}:{}:{}", acl.operation, acl.pattern_type, acl.name);
        Ok(Vec::from_iter(selection(line)?.acls(Permission::Allow)?.iter().map(short)).join(" "))
    }

    #[test]
    fn roles_stand_for_the_operations_of_kafka_acls() {
        assert_eq!(
            allowed("ann --producer --idempotent --topic t --transactional-id x --prefixed")
                .unwrap(),
            "Write:Prefixed:t Create:Prefixed:t Describe:Prefixed:t Write:Prefixed:x \
             Describe:Prefixed:x IdempotentWrite:Literal:kafka-cluster"
        );
        assert_eq!(
            allowed("ann --consumer --topic t --group g").unwrap(),
            "Read:Literal:t Describe:Literal:t Read:Literal:g"
        );
    }

    #[test]
    fn the_wildcard_stands_for_all_owners_of_tokens() {
        assert_eq!(
            allowed("ann --user-principal * --user-principal bob -o create-tokens").unwrap(),
            "CreateTokens:Literal:* CreateTokens:Literal:User:bob"
        );
    }

    #[test]
    fn acls_that_could_never_apply_are_refused() {
        let long_list = format!("ann --topic {} -o read", ["orders"; 40].join(","));
        for (line, reason) in [
            ("user:ann --topic t -o read", "with this case"),
            ("ann --topic t* -o read", "use --prefixed"),
            ("ann --topic orders,payments -o read", "repeat --topic"),
            (&long_list, "repeat --topic"),
            ("ann --group g -o write", "a Group has no operation Write"),
            (
                "ann --topic t -o read --host example.com",
                "host names never match",
            ),
            ("ann --topic t", "say what for"),
            (
                "ann --producer --topic t --group g",
                "needs nothing on a Group",
            ),
        ] {
            assert!(allowed(line).unwrap_err().contains(reason), "{line}");
        }
    }

    #[test]
    fn a_removal_selects_only_the_pattern_type_that_it_names() {
        let pattern = |line| {
            selection(line)
                .unwrap()
                .removal(Permission::Allow)
                .map(|all| all[0].pattern_type)
        };
        assert_eq!(pattern("--topic t"), Ok(PatternType::Literal));
        assert_eq!(pattern("--topic t --prefixed"), Ok(PatternType::Prefixed));
        assert_eq!(pattern("ann"), Ok(PatternType::Any));
        assert!(pattern("-o read").is_err());
    }
}
