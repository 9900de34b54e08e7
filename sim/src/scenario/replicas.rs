//! Commands for the replicas and the leader of a partition.

use milena_client::{Client, Move};

use super::clients::{ask, failed};
use super::cluster::{Output, ScenarioCluster, partition};
use super::words::Command;

pub(super) async fn elect(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let tp = partition(command.word(0)).expect("checked when it was read");
    let unclean = command.get("unclean", String::new()) == "yes";

    let call = async move |client: Client| match client.elect_leaders(Some(&[tp]), unclean).await? {
        0 => Ok("no election is needed or possible".to_owned()),
        _ => Ok("elected".to_owned()),
    };
    ask(cluster, command, call).await
}

pub(super) async fn reassign(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let wanted = Move {
        partition: partition(command.word(0)).expect("checked when it was read"),
        to: Some(cluster.ids(command.words[1..].iter().map(String::as_str))?),
    };

    let call = async move |client: Client| match client.reassign(&[wanted]).await?.first() {
        Some((_, error)) => Ok(failed(error)),
        None => Ok("under way".to_owned()),
    };
    ask(cluster, command, call).await
}
