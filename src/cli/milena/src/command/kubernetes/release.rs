//! What the chart asks for. `templates/_release.tpl` writes it.

use std::collections::BTreeMap;

use clap::{Args, Command};
use milena_config::ConfigSources;
use milena_terminal::input::sources::LocalSources;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::error::Error;

/// The variable with the settings that all nodes share.
pub const SERVER_PROPERTIES: &str = "CHART_SERVER_PROPERTIES";
/// The variable with the settings of the `milena` command.
pub const CLIENT_PROPERTIES: &str = "CHART_CLIENT_PROPERTIES";

/// One revision of a Helm release.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Release {
    /// The start of the names of its objects.
    pub name: String,
    /// The label selector of its StatefulSets, their pods and their claims.
    pub selector: String,
    /// In the order in which they are updated.
    pub groups: Vec<Group>,
    /// How long all pods must have been ready before the next one stops.
    pub probation_seconds: u64,
    /// `None` if the values leave it out, perhaps by mistake.
    pub authorizer: Option<bool>,
    pub declared: Declared,
    pub recovery: Option<Recovery>,
}

/// The nodes of one StatefulSet.
#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase")]
pub struct Group {
    pub name: String,
    pub replicas: i32,
    /// Of the template of its pods.
    pub checksum: String,
    pub size: String,
    pub class_name: String,
    pub layout: Layout,
}

/// How the number of a pod decides its id, roles and addresses. It leaves out the number of pods,
/// since a change of the layout restarts them.
#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase")]
pub struct Layout {
    pub first_id: i32,
    pub is_broker: bool,
    /// So many of the first pods are controllers.
    pub controllers: i32,
    pub domain: String,
    pub listeners: Vec<Listener>,
    pub new_cluster: Option<bool>,
    pub rack_label: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Listener {
    pub name: String,
    pub port: i32,
    #[serde(default)]
    pub is_of_controller: bool,
    /// The advertised host, if not the pod's name. Empty: the pod's machine.
    pub host: Option<String>,
    /// The advertised port of node 0, if each node has its own.
    pub first_port: Option<i32>,
}

/// The topics, users and ACLs of the values.
#[derive(Deserialize)]
pub struct Declared {
    pub topics: Vec<Topic>,
    pub users: Vec<String>,
    /// Each as the arguments of `milena acl remove`.
    pub acls: Vec<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Topic {
    pub name: String,
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    pub settings: BTreeMap<String, String>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
pub struct Recovery {
    pub lost: Vec<i32>,
    pub plan: String,
    pub metadata_of: Option<i32>,
    pub hold_retention: bool,
}

/// A node that the release has.
pub struct Member<'a> {
    pub id: i32,
    pub pod: String,
    pub is_voter: bool,
    pub group: &'a Group,
}

impl Release {
    pub fn read() -> Result<Release, Error> {
        json_variable("CHART_RELEASE")
    }

    pub fn members(&self) -> impl Iterator<Item = Member<'_>> {
        self.groups.iter().flat_map(|group| {
            (0..group.replicas).map(move |number| Member {
                id: group.layout.first_id + number,
                pod: format!("{}-{number}", group.name),
                is_voter: number < group.layout.controllers,
                group,
            })
        })
    }

    pub fn member(&self, id: i32) -> Option<Member<'_>> {
        self.members().find(|member| member.id == id)
    }

    /// The id of the node in `pod`, also if the release no longer has so many.
    pub fn id_of(&self, pod: &str) -> Option<i32> {
        let mut groups = self.groups.iter();
        groups.find_map(|group| Some(group.layout.first_id + group.number_of(pod)?))
    }
}

impl Group {
    /// `None` for a pod of another group.
    pub fn number_of(&self, pod: &str) -> Option<i32> {
        pod.strip_prefix(&self.name)?
            .strip_prefix('-')?
            .parse()
            .ok()
    }
}

pub fn variable(name: &str) -> Result<String, Error> {
    let value = LocalSources.variable(name);
    value.ok_or_else(|| Error::NoVariable(name.to_owned()))
}

pub fn json_variable<T: DeserializeOwned>(name: &str) -> Result<T, Error> {
    serde_json::from_str(&variable(name)?).map_err(|cause| Error::OtherVersion {
        name: name.to_owned(),
        cause,
    })
}

/// Reads `words` as the options of another command.
pub fn options<T: Args>(words: &[impl AsRef<str>]) -> Result<T, Error> {
    T::augment_args(Command::new("milena").no_binary_name(true))
        .try_get_matches_from(words.iter().map(|word| word.as_ref().to_owned()))
        .and_then(|matches| T::from_arg_matches(&matches))
        .map_err(Error::Options)
}
