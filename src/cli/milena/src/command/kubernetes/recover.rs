//! The Jobs that recover a lost quorum. No pod can mount the volumes of several machines, so each
//! node has a Job of its own. The surveys hold credentials, and so travel in Secrets.

use base64::prelude::{BASE64_STANDARD, Engine};
use clap::Subcommand;
use milena_node::StoppedNode;
use milena_recovery::{Choices, Plan, Survey, apply};
use milena_runtime::Runtime;
use milena_terminal::output;
use serde_json::json;

use super::api::{Api, SECRET, text};
use super::error::{Error, Refusal};
use super::node;
use super::release::{Recovery, Release};
use crate::command::cluster::recover::show_plan;
use crate::command::format::{IfEmpty, at_first_start};

/// Kubernetes' limit.
const SECRET_BYTES_MAX: usize = 1 << 20;
const COMPRESSION_LEVEL: i32 = 12;

/// The steps of `milena cluster recover`.
#[derive(Subcommand)]
pub enum Step {
    /// Store what the volume of a node has
    Survey { id: i32 },
    /// Show the new quorum and what may be lost
    Plan,
    /// Replace the metadata log of a node
    Apply { id: i32 },
}

pub async fn run(runtime: &Runtime, step: Step) -> Result<(), Error> {
    let release = &Release::read()?;
    let recovery = release.recovery.as_ref().ok_or(Refusal::NoRecovery)?;
    let api = &Api::new(runtime)?;

    match step {
        Step::Survey { id } => {
            let node = open(runtime, release, id).await?;
            let survey = Survey::take(&node).await?;
            store(api, release, &survey).await?;
        }
        Step::Plan => {
            let plan = plan(api, release, recovery).await?;
            show_plan(&plan);
            output::line(format_args!(
                "\nTo apply it, upgrade with --set-string recovery.plan={}",
                plan.id()
            ));
        }
        Step::Apply { id } => {
            let plan = plan(api, release, recovery).await?;
            if plan.id() != recovery.plan {
                return Err(Refusal::OtherPlan(recovery.plan.clone()).into());
            }

            let node = open(runtime, release, id).await?;
            let kept = apply(&node, &plan).await?;
            output::line(format_args!("the old metadata log is kept as {kept}"));
        }
    }
    Ok(())
}

/// An empty volume is formatted, so that new controllers can take the place of all old ones.
async fn open(runtime: &Runtime, release: &Release, id: i32) -> Result<StoppedNode, Error> {
    let member = release.member(id).ok_or(Refusal::UnknownNode(id))?;
    let configured = node::configuration(&member.group.layout, &member.pod)?;
    at_first_start(
        runtime,
        &configured.node,
        &configured.first_start,
        Some(IfEmpty::Join),
    )
    .await
    .map_err(Error::Command)?;

    Ok(StoppedNode::open(runtime, configured.node).await?)
}

async fn plan(api: &Api, release: &Release, recovery: &Recovery) -> Result<Plan, Error> {
    let mut surveys = Vec::new();
    for member in release.members() {
        if !recovery.lost.contains(&member.id) {
            let survey = load(api, release, member.id).await;
            surveys.push(survey.map_err(|cause| Error::Survey(member.pod, Box::new(cause)))?);
        }
    }

    let choices = Choices {
        lost: recovery.lost.clone(),
        metadata_of: recovery.metadata_of,
        holds_retention: recovery.hold_retention,
    };
    Ok(Plan::new(surveys, &choices)?)
}

async fn store(api: &Api, release: &Release, survey: &Survey) -> Result<(), Error> {
    let packed = zstd::encode_all(&survey.encode()[..], COMPRESSION_LEVEL)?;
    if packed.len() > SECRET_BYTES_MAX {
        return Err(Refusal::SurveyTooLarge(packed.len()).into());
    }

    let change = json!({ "data": { "survey": BASE64_STANDARD.encode(packed) } });
    api.patch(SECRET, &secret_name(release, survey.node), change)
        .await
}

async fn load(api: &Api, release: &Release, id: i32) -> Result<Survey, Error> {
    let secret = api.require(SECRET, &secret_name(release, id)).await?;
    let encoded = text(&secret["data"]["survey"]);
    if encoded.is_empty() {
        return Err(Refusal::NoSurvey.into());
    }

    let packed = BASE64_STANDARD.decode(encoded)?;
    let bytes = zstd::decode_all(&packed[..])?;
    Ok(Survey::decode(&bytes)?)
}

fn secret_name(release: &Release, id: i32) -> String {
    format!("{}-survey-{id}", release.name)
}
