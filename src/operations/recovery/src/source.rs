//! Chooses the copy of the metadata that a recovery starts from. Pure.

use milena_metadata::Image;
use milena_types::PartitionIndex;

use crate::error::{RecoveryError, mismatch};
use crate::survey::{Log, Survey};

/// The copy of the metadata that the recovery starts from.
pub(crate) struct Source<'a> {
    pub surveys: &'a [Survey],
    /// The metadata of each survey.
    pub images: Vec<Image>,
    chosen: usize,
}

impl<'a> Source<'a> {
    /// Chooses the metadata of the node `wanted`, or else the newest.
    pub fn choose(surveys: &'a [Survey], wanted: Option<i32>) -> Result<Source<'a>, RecoveryError> {
        let mut images = Vec::new();
        for survey in surveys {
            images.push(survey.metadata.image()?);
        }

        let chosen = (0..surveys.len())
            .filter(|index| !images[*index].is_empty())
            .filter(|index| wanted.is_none_or(|node| node == surveys[*index].node))
            .max_by_key(|index| surveys[*index].metadata.position());
        let source = match (chosen, wanted) {
            (Some(chosen), _) => Source {
                surveys,
                images,
                chosen,
            },
            (None, Some(node)) => {
                return mismatch(format!("no survey has metadata of node {node}"));
            }
            (None, None) => return mismatch("no survey has any metadata; every broker had a copy"),
        };

        if wanted.is_none() {
            source.check_undisputed()?;
        }
        Ok(source)
    }

    pub fn survey(&self) -> &'a Survey {
        &self.surveys[self.chosen]
    }

    pub fn image(&self) -> &Image {
        &self.images[self.chosen]
    }

    /// Epochs compare only within one history. Controllers that came back on empty disks may have
    /// founded another one, with a higher epoch and no topics.
    fn check_undisputed(&self) -> Result<(), RecoveryError> {
        for log in self.logs().filter(|log| !knows(self.image(), log)) {
            if let Some(index) = self.images.iter().position(|image| knows(image, log)) {
                return Err(RecoveryError::Disputed {
                    newest: self.survey().node,
                    other: self.surveys[index].node,
                    log: log.name.clone(),
                });
            }
        }
        Ok(())
    }

    /// Whether the disks prove that the old quorum decided more than the chosen metadata has.
    pub fn is_stale(&self) -> bool {
        let end = self.survey().metadata.end;
        let was_longer = self
            .surveys
            .iter()
            .any(|survey| survey.metadata.synced > end.max(survey.metadata.end));
        was_longer || self.logs().any(|log| self.is_older_than(log))
    }

    fn is_older_than(&self, log: &Log) -> bool {
        let Some(topic) = self.image().topic_by_id(log.topic_id) else {
            return !self.images.iter().any(|image| knows(image, log));
        };

        let index = log
            .name
            .rsplit_once('-')
            .and_then(|(_, index)| index.parse().ok());
        let partition = index.and_then(|index| topic.partition(PartitionIndex(index)));
        partition.is_none_or(|partition| log.last_epoch() > Some(partition.leader_epoch.get()))
    }

    fn logs(&self) -> impl Iterator<Item = &Log> {
        self.surveys.iter().flat_map(|survey| &survey.logs)
    }
}

fn knows(image: &Image, log: &Log) -> bool {
    image.topic_by_id(log.topic_id).is_some()
}
