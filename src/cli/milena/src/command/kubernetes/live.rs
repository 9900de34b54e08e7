//! What Kubernetes has of a release now.

use serde_json::Value;

use super::api::{Api, CLAIM, POD, STATEFUL_SET, items, text};
use super::error::Error;
use super::release::{CLIENT_PROPERTIES, Group, Release, SERVER_PROPERTIES};

/// The annotation of a claim that says what the cluster needs its volume for.
pub const ROLE: &str = "milena/role";
/// The annotation of a pod that has [`Group::checksum`].
const CHECKSUM: &str = "milena/checksum";
/// The annotation of a pod that has the id of the last step in a change of the nodes' password.
pub const PASSWORD_STEP: &str = "milena/password-step";

#[derive(Default)]
pub struct Live {
    pub sets: Vec<Set>,
    pub pods: Vec<Pod>,
    pub claims: Vec<Claim>,
}

/// A StatefulSet.
#[derive(Default)]
pub struct Set {
    pub name: String,
    pub replicas: i32,
    /// Pods with lower numbers keep their revision, also if they are deleted. `None` during a
    /// repair: Kubernetes stops no pod, and each deleted one gets the new template.
    pub partition: Option<i32>,
    /// That of its template; `None` until its controller has seen the last change.
    pub revision: Option<String>,
    pub checksum: String,
    pub password_step: String,
    pub size: String,
    pub class_name: String,
}

#[derive(Default)]
pub struct Pod {
    pub name: String,
    pub revision: String,
    pub checksum: String,
    pub is_ready: bool,
    pub is_stopping: bool,
    pub restarts: i32,
    pub is_in_crash_loop: bool,
    /// What Kubernetes knows about why it is not ready.
    pub trouble: String,
    /// `None` in a pod of an earlier chart, which mounts a ConfigMap.
    pub properties: Option<Properties>,
}

#[derive(Clone, PartialEq)]
pub struct Properties {
    pub server: String,
    pub client: String,
}

/// The PersistentVolumeClaim of a node. It outlives the pod, and the release.
pub struct Claim {
    pub name: String,
    pub pod: String,
    pub role: String,
    pub has_volume: bool,
    pub size: String,
    pub class_name: String,
}

impl Live {
    pub async fn read(api: &Api, release: &Release) -> Result<Live, Error> {
        let sets = api.list(STATEFUL_SET, &release.selector).await?;
        let pods = api.list(POD, &release.selector).await?;
        let claims = api.list(CLAIM, &release.selector).await?;

        Ok(Live {
            sets: sets.iter().map(Set::of).collect(),
            pods: pods.iter().map(Pod::of).collect(),
            claims: claims.iter().filter_map(Claim::of).collect(),
        })
    }

    pub fn set(&self, group: &Group) -> Option<&Set> {
        self.sets.iter().find(|set| set.name == group.name)
    }

    pub fn pod(&self, name: &str) -> Option<&Pod> {
        self.pods.iter().find(|pod| pod.name == name)
    }

    pub fn has_ready_pod(&self) -> bool {
        self.pods.iter().any(|pod| pod.is_ready)
    }
}

impl Set {
    fn of(object: &Value) -> Set {
        let spec = &object["spec"];
        let status = &object["status"];
        let claim = &spec["volumeClaimTemplates"][0]["spec"];
        let annotations = &spec["template"]["metadata"]["annotations"];
        let strategy = &spec["updateStrategy"];
        let is_observed = status["observedGeneration"] == object["metadata"]["generation"];

        Set {
            name: text(&object["metadata"]["name"]),
            replicas: number(&spec["replicas"]),
            partition: (strategy["type"] != "OnDelete")
                .then(|| number(&strategy["rollingUpdate"]["partition"])),
            revision: is_observed.then(|| text(&status["updateRevision"])),
            checksum: text(&annotations[CHECKSUM]),
            password_step: text(&annotations[PASSWORD_STEP]),
            size: text(&claim["resources"]["requests"]["storage"]),
            class_name: text(&claim["storageClassName"]),
        }
    }
}

impl Pod {
    fn of(object: &Value) -> Pod {
        let metadata = &object["metadata"];
        let conditions = &object["status"]["conditions"];
        let status = entry(&object["status"]["containerStatuses"], "name", "milena");
        let is_stopping = !metadata["deletionTimestamp"].is_null();

        let remarks = [
            &entry(conditions, "type", "PodScheduled")["message"],
            &status["state"]["waiting"]["reason"],
            &status["state"]["waiting"]["message"],
            &status["lastState"]["terminated"]["reason"],
            &status["lastState"]["terminated"]["message"],
        ];

        // The last remark is the end of a log, whose last line has the reason.
        let lines = remarks
            .into_iter()
            .filter_map(|remark| remark.as_str()?.lines().next_back());

        let container = entry(&object["spec"]["containers"], "name", "milena");
        let variable = |name| {
            let escaped = entry(&container["env"], "name", name)["value"].as_str()?;
            Some(escaped.replace("$$", "$"))
        };
        let properties = variable(SERVER_PROPERTIES).zip(variable(CLIENT_PROPERTIES));

        Pod {
            name: text(&metadata["name"]),
            revision: text(&metadata["labels"]["controller-revision-hash"]),
            checksum: text(&metadata["annotations"][CHECKSUM]),
            is_ready: entry(conditions, "type", "Ready")["status"] == "True" && !is_stopping,
            is_stopping,
            restarts: number(&status["restartCount"]),
            is_in_crash_loop: status["state"]["waiting"]["reason"] == "CrashLoopBackOff",
            trouble: Vec::from_iter(lines).join(": "),
            properties: properties.map(|(server, client)| Properties { server, client }),
        }
    }
}

impl Claim {
    fn of(object: &Value) -> Option<Claim> {
        let name = text(&object["metadata"]["name"]);
        let spec = &object["spec"];

        Some(Claim {
            pod: name.strip_prefix("data-")?.to_owned(),
            name,
            role: text(&object["metadata"]["annotations"][ROLE]),
            has_volume: !text(&spec["volumeName"]).is_empty(),
            size: text(&spec["resources"]["requests"]["storage"]),
            class_name: text(&spec["storageClassName"]),
        })
    }
}

/// The element of `list` whose `key` is `wanted`, or null.
fn entry<'a>(list: &'a Value, key: &str, wanted: &str) -> &'a Value {
    let found = items(list).iter().find(|entry| entry[key] == wanted);
    found.unwrap_or(&Value::Null)
}

fn number(value: &Value) -> i32 {
    i32::try_from(value.as_i64().unwrap_or(0)).unwrap_or(i32::MAX)
}
