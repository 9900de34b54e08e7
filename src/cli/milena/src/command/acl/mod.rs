//! `milena acl`: adds, lists, explains and removes ACLs.

pub(super) mod selection;

use clap::{Args, Subcommand};
use milena_admin::acls::to_json;
use milena_admin::verdict::Rules;
use milena_client::{AclBinding, AclFilter, Client, Permission};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};

use self::selection::Selection;
use super::Bootstrap;

/// Manage ACLs.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena acl allow ann --producer --topic orders
  milena acl allow bo --consumer --topic orders --group billing
  milena acl allow ops --cluster --operation describe,alter
  milena acl deny 'User:*' --topic audit- --prefixed --operation write --host 10.1.0.0/16
  milena acl list --topic orders --matching       also wildcards and prefixes that include it
  milena acl explain bo --consumer --topic orders --group billing
  milena acl remove ann --producer --topic orders")]
pub struct Acl {
    #[command(subcommand)]
    action: Action,
}

#[derive(Args)]
struct Common {
    #[command(flatten)]
    selection: Selection,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

#[derive(Subcommand)]
enum Action {
    /// Allow operations on resources
    Allow(Common),
    /// Deny operations on resources, whatever other ACLs allow
    Deny(Common),
    /// List all ACLs, or those that the options select
    List {
        #[command(flatten)]
        common: Common,
        /// Also the wildcards and prefixes that include the named resources
        #[arg(long, conflicts_with = "prefixed")]
        matching: bool,
    },
    /// Say why a user may or may not do something; exits with 1 if not
    Explain(Common),
    /// Remove the ACLs that the options select, and print them
    Remove {
        #[command(flatten)]
        common: Common,
        /// Remove ACLs that deny, instead of those that allow
        #[arg(long)]
        deny: bool,
        /// Only print them
        #[arg(long)]
        dry_run: bool,
    },
}

/// Runs the action.
pub async fn run(runtime: &Runtime, acl: Acl) -> Result<(), Problem> {
    match acl.action {
        Action::Allow(common) => add(runtime, &common, Permission::Allow).await,
        Action::Deny(common) => add(runtime, &common, Permission::Deny).await,
        Action::List { common, matching } => {
            let filters = common.selection.filters(Permission::Any, matching)?;
            let client = common.bootstrap.client(runtime).await?;
            let acls = find(&client, &filters).await?;
            print(&acls, common.json);
            Ok(())
        }
        Action::Explain(common) => explain(runtime, &common).await,
        Action::Remove {
            common,
            deny,
            dry_run,
        } => {
            let permission = if deny {
                Permission::Deny
            } else {
                Permission::Allow
            };
            let filters = common.selection.removal(permission)?;

            let client = common.bootstrap.client(runtime).await?;
            let removed = if dry_run {
                find(&client, &filters).await?
            } else {
                client
                    .delete_acls(&filters)
                    .await
                    .map_err(|error| error.to_string())?
            };

            if removed.is_empty() {
                return Err(
                    "no ACL matches; see `milena acl list`, and the options --prefixed and --deny"
                        .to_owned(),
                );
            }

            print(&removed, common.json);
            Ok(())
        }
    }
}

async fn add(runtime: &Runtime, common: &Common, permission: Permission) -> Result<(), Problem> {
    let acls = common.selection.acls(permission)?;
    let client = common.bootstrap.client(runtime).await?;
    client
        .create_acls(&acls)
        .await
        .map_err(|error| error.to_string())?;

    print(&acls, common.json);
    Ok(())
}

async fn explain(runtime: &Runtime, common: &Common) -> Result<(), Problem> {
    let questions = common.selection.acls(Permission::Allow)?;
    let client = common.bootstrap.client(runtime).await?;
    let rules = Rules::read(&client, true)
        .await
        .map_err(|error| error.to_string())?;

    let mut verdicts = Vec::new();
    for wanted in &questions {
        verdicts.push((wanted, rules.judge(wanted)?));
    }

    if common.json {
        output::json_array(
            verdicts
                .iter()
                .map(|(wanted, verdict)| verdict.to_json(wanted)),
        );
    } else {
        for (wanted, verdict) in &verdicts {
            output::line(output::printable(&verdict.sentence(wanted)));
            for acl in &verdict.acls {
                output::line(format_args!("  {acl}"));
            }
            for doubt in &verdict.doubts {
                output::line(format_args!("  but {doubt}"));
            }
        }
    }

    if verdicts.iter().any(|(_, verdict)| !verdict.is_allowed) {
        return Err("a permission is missing".to_owned());
    }
    Ok(())
}

/// The ACLs that match any of the filters.
async fn find(client: &Client, filters: &[AclFilter]) -> Result<Vec<AclBinding>, Problem> {
    // A request holds one filter, so several are applied here.
    let all = match filters {
        [only] => client.describe_acls(only).await,
        _ => client.describe_acls(&AclFilter::ANY).await,
    };
    let mut all = all.map_err(|error| error.to_string())?;
    all.retain(|acl| filters.iter().any(|filter| filter.matches(acl)));
    Ok(all)
}

fn print(acls: &[AclBinding], as_json: bool) {
    if as_json {
        output::json_array(acls.iter().map(to_json));
        return;
    }

    let heading = [
        "PRINCIPAL",
        "PERMISSION",
        "OPERATION",
        "RESOURCE",
        "NAME",
        "PATTERN",
        "HOST",
    ];
    let mut rows = Vec::new();
    for acl in acls {
        let cells = [
            &acl.principal,
            acl.permission.name(),
            acl.operation.name(),
            acl.resource_type.name(),
            &acl.name,
            acl.pattern_type.name(),
            &acl.host,
        ];
        rows.push(cells.map(str::to_owned).to_vec());
    }
    output::table(&heading, &rows);
}
