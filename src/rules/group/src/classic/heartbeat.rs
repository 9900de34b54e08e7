//! Heartbeat: keeps a member alive, and tells it to join again when the group rebalances.

use milena_types::ErrorCode;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;

use super::{Classic, Phase};
use crate::decision::Decision;

impl Classic {
    /// Handles a Heartbeat request.
    pub(crate) fn heartbeat(
        &mut self,
        decision: &mut Decision<'_>,
        request: &HeartbeatRequest,
    ) -> Result<(), ErrorCode> {
        self.check_member(&request.member_id, request.group_instance_id.as_ref())?;
        if request.generation_id != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }

        self.renew_session(&request.member_id, decision.time());
        self.rebalance_if_leaderless(decision);
        match self.phase {
            Phase::Preparing { .. } => Err(ErrorCode::RebalanceInProgress),
            _ => Ok(()),
        }
    }
}
