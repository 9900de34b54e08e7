//! The course of a round, from its new cluster to its verdict.

use std::sync::Arc;

use milena_runtime::select;

use super::baseline::Baseline;
use super::fault::{Fault, Strike};
use super::folder::failure;
use super::input::WAVES;
use super::round::Round;
use super::{Trial, Verdict};
use crate::{Extras, aim};

/// Lets `script` direct a new cluster. Then it ends the program, and writes the page.
pub(super) fn run<T: Send + 'static>(
    trial: &Arc<Trial>,
    name: &str,
    seed: u64,
    script: impl AsyncFnOnce(&Round) -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    let folder = trial.folder.create_round(name)?;
    let page = trial.folder.page(name);
    let cluster = trial.options.cluster(seed);
    let extras = Extras {
        copies: Some(trial.options.copies),
        ..trial.options.extras.clone()
    };

    let trial = trial.clone();
    let directed = crate::direct(cluster, extras, async move |served| {
        let mut round = Round::new(trial, served, folder);
        let result = Box::pin(round.play(script)).await;

        let html = aim::page(&round.served, round.finding.borrow().as_ref());
        std::fs::write(&page, html).map_err(|error| failure(&page, &error))?;
        result
    });
    directed?.expect("the cluster of a test handles no signals")
}

impl Round {
    async fn play<T>(
        &mut self,
        script: impl AsyncFnOnce(&Round) -> Result<T, String>,
    ) -> Result<T, String> {
        self.prepare().await?;

        let limit = self.time_limit();
        let value = select! {
            result = script(self) => result?,
            Err(problem) = self.supervise() => return Err(problem),
            () = self.sleep(limit) => {
                let sentence = format!("the program has not come to rest in {limit:?}");
                return Err(self.about(0, &sentence));
            }
        };

        for copy in 0..self.options().copies {
            self.until_disconnected(self.kill(copy)).await?;
        }
        Ok(value)
    }

    /// Judges the program under a fault.
    pub async fn with_fault(
        &self,
        baseline: &Baseline,
        strike: &Strike,
    ) -> Result<Verdict, String> {
        match strike.fault {
            Fault::Retention => return self.delete_unread_input(baseline).await,
            Fault::AbortedInput => self.abort_input().await?,
            Fault::KillAfterCommit if self.is_fed() => {
                self.examine_commits(baseline, strike.wave).await?
            }
            Fault::KillInWork => self.kill_in_work(baseline, strike.wave).await?,
            Fault::RollingDeploy if self.is_fed() => self.deploy(baseline, strike.wave).await?,
            Fault::Rebalance => self.rebalance(strike.wave).await?,
            Fault::Scaling => self.scale(baseline, strike.wave).await?,
            Fault::RegistryAway => self.take_registry_away(baseline).await?,
            _ => return self.strike_on_the_wire(baseline, strike).await,
        }

        self.feed_until(WAVES).await?;
        self.judge(baseline, strike.fault).await
    }

    /// Starts all copies, and waits until they are ready for input.
    pub async fn start_all(&self) -> Result<(), String> {
        for copy in self.deployed() {
            self.start(copy)?;
        }
        self.until_ready().await
    }
}
