//! Which pods may take a new template. Pure.
//!
//! Left alone, Kubernetes gives the new template to every pod that is deleted, even while the first
//! one that got it crashes. So the partition of the StatefulSet holds all working pods back, and
//! releases one when all others are ready.

use super::live::{Live, Pod};
use super::release::Group;

/// A pod that has crashed so often with the new template will not become ready.
const RESTARTS_MAX: i32 = 3;

/// What happens before Helm changes the template of a StatefulSet.
#[derive(PartialEq, Debug)]
pub enum Start {
    /// The pods below this number keep their template.
    Hold(i32),
    /// The pods that are down must get the new template first, and together. Kubernetes would stop
    /// the last pod, whether the cluster can spare it or not.
    Repair,
}

/// What happens next, after Helm has changed the templates.
#[derive(PartialEq, Debug)]
pub enum Step {
    /// For this reason.
    Wait(String),
    /// This pod is down, and has an earlier template.
    Delete(String),
    /// The StatefulSet gets this partition.
    Release(String, i32),
    /// This pod keeps crashing with the new template.
    Fail {
        pod: String,
        trouble: String,
    },
    Done,
}

pub fn start(group: &Group, live: &Live) -> Start {
    let kept = live
        .set(group)
        .map_or(group.replicas, |set| set.replicas.min(group.replicas));

    let mut down = Vec::new();
    for pod in &live.pods {
        let is_kept = group
            .number_of(&pod.name)
            .is_some_and(|number| number < kept);
        if is_kept && is_down(pod) && pod.checksum != group.checksum {
            down.push(pod.name.clone());
        }
    }

    // Kubernetes may also have refused to create the last pod, as for a quota.
    let last = format!("{}-{}", group.name, kept - 1);
    match down.as_slice() {
        [] if kept == 0 || live.pod(&last).is_some() => Start::Hold(kept),
        [] => Start::Hold(kept - 1),
        [only] if *only == last => Start::Hold(kept - 1),
        _ => Start::Repair,
    }
}

pub fn next(groups: &[Group], live: &Live) -> Step {
    let mut obstacle = None;
    let mut release = None;

    for group in groups {
        let set = live.set(group);
        let Some((set, revision)) = set.and_then(|set| Some((set, set.revision.as_ref()?))) else {
            return Step::Wait(format!(
                "Kubernetes has not seen the change of {}",
                group.name
            ));
        };

        let mut last_outdated = None;
        for number in 0..group.replicas {
            let name = format!("{}-{number}", group.name);
            let Some(pod) = live.pod(&name) else {
                obstacle = Some(format!("{name} does not exist"));
                continue;
            };

            let is_current = pod.revision == *revision;
            if is_down(pod) && is_current && is_crashing(pod) {
                return Step::Fail {
                    pod: name,
                    trouble: pod.trouble.clone(),
                };
            }
            if is_down(pod) && !is_current && set.partition.is_none_or(|first| number >= first) {
                return Step::Delete(name);
            }

            if !pod.is_ready {
                obstacle = Some(format!("{name} is not ready. {}", pod.trouble));
            } else if !is_current && set.partition.is_some_and(|first| number >= first) {
                obstacle = Some(format!("{name} is about to be replaced"));
            } else if !is_current {
                last_outdated = Some(number);
            }
        }

        if set.partition != Some(0) && release.is_none() {
            release = Some(Step::Release(
                group.name.clone(),
                last_outdated.unwrap_or(0),
            ));
        }
    }

    if let Some(pod) = live.pods.iter().find(|pod| pod.is_stopping) {
        obstacle = Some(format!("{} is stopping", pod.name));
    }
    obstacle.map(Step::Wait).or(release).unwrap_or(Step::Done)
}

fn is_down(pod: &Pod) -> bool {
    !pod.is_ready && !pod.is_stopping
}

fn is_crashing(pod: &Pod) -> bool {
    pod.restarts >= RESTARTS_MAX && pod.is_in_crash_loop
}

#[cfg(test)]
mod tests {
    use super::super::live::Set;
    use super::*;

    fn group() -> Group {
        Group {
            name: "m".to_owned(),
            replicas: 3,
            checksum: "n".to_owned(),
            ..Group::default()
        }
    }

    /// A letter for each pod: `o` has the old template, and `n` the new one. Capitals are ready.
    fn live(pods: &str, partition: Option<i32>) -> Live {
        let pods = pods.char_indices().map(|(number, letter)| Pod {
            name: format!("m-{number}"),
            revision: letter.to_lowercase().to_string(),
            checksum: letter.to_lowercase().to_string(),
            is_ready: letter.is_uppercase(),
            ..Pod::default()
        });
        let set = Set {
            name: "m".to_owned(),
            replicas: 3,
            partition,
            revision: Some("n".to_owned()),
            ..Set::default()
        };
        Live {
            sets: vec![set],
            pods: pods.collect(),
            ..Live::default()
        }
    }

    #[test]
    fn only_pods_that_are_down_take_a_template_at_once() {
        let start = |pods| start(&group(), &live(pods, Some(0)));

        assert_eq!(start("OOO"), Start::Hold(3));
        assert_eq!(start("OOo"), Start::Hold(2));
        assert_eq!(start("nNN"), Start::Hold(3));
        assert_eq!(start("ooO"), Start::Repair);
    }

    #[test]
    fn a_repair_stops_no_working_pod_before_the_others_are_back() {
        let next = |pods| next(&[group()], &live(pods, None));

        assert_eq!(next("noO"), Step::Delete("m-1".into()));
        assert!(matches!(next("nOO"), Step::Wait(_)));
        assert_eq!(next("NOO"), Step::Release("m".into(), 2));
    }

    #[test]
    fn a_pod_is_released_only_while_all_are_ready() {
        let next = |pods, partition| next(&[group()], &live(pods, Some(partition)));

        assert_eq!(next("OOO", 3), Step::Release("m".into(), 2));
        assert_eq!(next("OON", 2), Step::Release("m".into(), 1));
        assert_eq!(next("NNN", 2), Step::Release("m".into(), 0));
        assert_eq!(next("NNo", 2), Step::Delete("m-2".into()));
        assert_eq!(next("NNN", 0), Step::Done);
        for pods in ["OOO", "OO", "OOn", "oON"] {
            assert!(matches!(next(pods, 2), Step::Wait(_)), "{pods}");
        }
    }
}
