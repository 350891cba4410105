//! Unregisters controllers. Shell.

use std::time::Duration;

use anyhow::Result;
use protocol::error_code::ErrorCode;
use protocol::messages::UnregisterControllerRequest;
use runtime::clock;

use crate::cluster::error::{BrokerError, check_with_message};
use crate::cluster::{ANY, Cluster, RETRY_PAUSE};

/// How long a request is retried while the controllers elect a new leader.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(30);

impl Cluster {
    pub fn unregister_controller(&mut self, controller_id: i32) -> Result<()> {
        let response = self.call_with_failover(&UnregisterControllerRequest { controller_id })?;
        check_with_message(response.error_code, response.error_message)
    }

    /// Unregisters a controller that has just been removed from the voters. If it was the leader, it is still the
    /// active controller for a moment, and then there is an election.
    pub fn unregister_former_voter(&mut self, controller_id: i32) -> Result<()> {
        let deadline = clock::monotonic() + FAILOVER_TIMEOUT;
        loop {
            let result = self.unregister_controller(controller_id);
            let code = result.as_ref().err().and_then(BrokerError::code_of);
            let is_retriable =
                code.is_some_and(|code| code == ErrorCode::InvalidRequest || code.is_retriable());
            if !is_retriable || clock::monotonic() >= deadline {
                return result;
            }
            self.pause(RETRY_PAUSE);
        }
    }

    /// Like [`Self::unregister_former_voter`], but does nothing if the node is not registered as a controller, or if
    /// the cluster's release or `metadata.version` cannot unregister controllers. Returns whether it was unregistered.
    pub fn unregister_controller_if_possible(&mut self, node_id: i32) -> Result<bool> {
        if !self.supports::<UnregisterControllerRequest>(ANY)? {
            return Ok(false);
        }
        let result = self.unregister_former_voter(node_id);
        match result.as_ref().err().and_then(BrokerError::code_of) {
            Some(ErrorCode::UnsupportedVersion | ErrorCode::ControllerIdNotRegistered) => Ok(false),
            _ => result.map(|()| true),
        }
    }
}
