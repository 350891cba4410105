//! Handles voter changes and `kraft.version` upgrades on the active controller, from request to response.
//! Shell.

use std::time::Duration;

use controller::features;
use protocol::api_error::ApiError;
use protocol::messages::{
    AddRaftVoterRequest, RemoveRaftVoterRequest, UpdateFeaturesResponse, UpdateRaftVoterRequest,
};
use raft::{ChangeError, ChangeResult, Input, Quorum, Voter, VoterChange};

use crate::active::call::{ControllerCall, Reply};
use crate::active::request::{ControlRequest, ControlResponse};
use crate::driver::voter_changes;
use crate::driver::{DriverError, QuorumEvent, RaftDriver};

/// An observer that has not fetched for this long counts as stopped.
const STOPPED_AFTER: Duration = Duration::from_secs(10);

/// A voter change in progress, with the callback for its response.
pub(super) enum PendingChange {
    Add {
        voter: Voter,
        responds_before_commit: bool,
        reply: Reply,
    },
    Remove {
        reply: Reply,
    },
    Update {
        reply: Reply,
    },
    /// A `kraft.version` upgrade. `remainder` holds the request's other feature updates.
    Upgrade {
        remainder: ControllerCall,
    },
}

impl RaftDriver {
    pub(super) async fn handle_voter_change(
        &mut self,
        call: ControllerCall,
    ) -> Result<(), DriverError> {
        let ControllerCall {
            request,
            listener,
            requester,
            reply,
        } = call;
        if self.active.is_none() {
            reply(ControlResponse::NotController);
            return Ok(());
        }
        if let ControlRequest::AddRaftVoter(request, _) = &request {
            self.add(request, reply);
            Ok(())
        } else if let ControlRequest::RemoveRaftVoter(request, _) = &request {
            self.remove(request, reply).await
        } else if let ControlRequest::UpdateRaftVoter(request, _) = &request {
            self.update(request, reply).await
        } else {
            let remainder = ControllerCall {
                request,
                listener,
                requester,
                reply,
            };
            self.upgrade(remainder).await
        }
    }

    fn add(&mut self, request: &AddRaftVoterRequest, reply: Reply) {
        let listener = &self.listener;
        let voter = voter_changes::validate_add(request, &self.cluster_id, listener);
        let voter = voter.and_then(|voter| match self.check_new_voter(&voter) {
            Some(error) => Err(self.api_error(&error, "adding")),
            None => Ok(voter),
        });
        match voter {
            Err(error) => {
                let response = voter_changes::add_response(Err(error));
                reply(ControlResponse::AddRaftVoter(response));
            }
            Ok(voter) => {
                let endpoint = voter_changes::endpoint_of(&voter.endpoints, listener);
                let address = endpoint.map(|endpoint| (endpoint.host.clone(), endpoint.port));
                let (id, address) = (voter.key.id, address.unwrap_or_default());
                let change = self.track_change(PendingChange::Add {
                    voter,
                    responds_before_commit: !request.ack_when_committed,
                    reply,
                });
                self.notify(QuorumEvent::Probe {
                    change,
                    id,
                    address,
                });
            }
        }
    }

    async fn remove(
        &mut self,
        request: &RemoveRaftVoterRequest,
        reply: Reply,
    ) -> Result<(), DriverError> {
        match voter_changes::validate_remove(request, &self.cluster_id) {
            Err(error) => {
                let response = voter_changes::remove_response(Err(error));
                reply(ControlResponse::RemoveRaftVoter(response));
                Ok(())
            }
            Ok(key) => {
                let context = self.track_change(PendingChange::Remove { reply });
                self.change(context, VoterChange::Remove(key)).await
            }
        }
    }

    async fn update(
        &mut self,
        request: &UpdateRaftVoterRequest,
        reply: Reply,
    ) -> Result<(), DriverError> {
        match voter_changes::validate_update(request, &self.cluster_id) {
            Err(code) => {
                let response = voter_changes::update_response(Err(code), self.node.epoch_state());
                reply(ControlResponse::UpdateRaftVoter(response));
                Ok(())
            }
            Ok(voter) => {
                let context = self.track_change(PendingChange::Update { reply });
                self.change(context, VoterChange::Update(voter)).await
            }
        }
    }

    /// Returns the response to a feature update that the active controller must reject.
    pub(super) fn reject_feature_update(
        &self,
        request: &ControlRequest,
    ) -> Option<ControlResponse> {
        let ControlRequest::UpdateFeatures(request, version) = request else {
            return None;
        };
        let image = self.active.as_ref()?.proposed();
        let status = self.node.status();
        let fetching = status
            .followers
            .iter()
            .filter(|(_, progress)| status.now.saturating_sub(progress.fetched_at) < STOPPED_AFTER);
        let members = features::QuorumMembers {
            voters: self.quorum.voters.ids().collect(),
            fetching: fetching.map(|(key, _)| key.id).collect(),
        };
        features::reject_update(image, request, *version, &self.settings, &members)
            .map(ControlResponse::UpdateFeatures)
    }

    async fn upgrade(&mut self, mut remainder: ControllerCall) -> Result<(), DriverError> {
        if let Some(rejection) = self.reject_feature_update(&remainder.request) {
            (remainder.reply)(rejection);
            return Ok(());
        }
        let mut level = self.quorum.kraft_version;
        if let ControlRequest::UpdateFeatures(request, _) = &mut remainder.request {
            level = features::take_kraft_upgrade(request).unwrap_or(level);
        }
        let context = self.track_change(PendingChange::Upgrade { remainder });
        self.change(context, VoterChange::Upgrade(level)).await
    }

    fn track_change(&mut self, change: PendingChange) -> u64 {
        self.next_context += 1;
        self.changes.insert(self.next_context, change);
        self.next_context
    }

    async fn change(&mut self, context: u64, change: VoterChange) -> Result<(), DriverError> {
        self.step(vec![Input::Change { context, change }]).await
    }

    /// Checks what can be checked of a new voter before its supported versions are known.
    fn check_new_voter(&self, voter: &Voter) -> Option<ChangeError> {
        let Quorum {
            kraft_version,
            voters,
        } = self.node.status().quorum;
        let id = voter.key.id;
        match kraft_version {
            0 => Some(ChangeError::Version(0)),
            _ => voters.get(id).map(|_| ChangeError::Duplicate(id)),
        }
    }

    fn api_error(&self, error: &ChangeError, operation: &str) -> ApiError {
        voter_changes::api_error(error, operation, &self.node.status().quorum.voters)
    }

    pub(super) async fn handle_probe_result(
        &mut self,
        change: u64,
        kraft_versions: Option<(i16, i16)>,
    ) -> Result<(), DriverError> {
        let Some(PendingChange::Add {
            voter,
            responds_before_commit,
            ..
        }) = self.changes.get_mut(&change)
        else {
            return Ok(());
        };
        let Some(kraft_versions) = kraft_versions else {
            let result = Err(ChangeError::NotCaughtUp(voter.key));
            let context = change;
            self.complete_change(ChangeResult { context, result });
            return Ok(());
        };
        voter.kraft_versions = kraft_versions;
        let add = VoterChange::Add {
            voter: voter.clone(),
            responds_before_commit: *responds_before_commit,
        };
        self.change(change, add).await
    }

    pub(super) fn complete_change(&mut self, changed: ChangeResult) {
        let ChangeResult { context, result } = changed;
        match self.changes.remove(&context) {
            None => {}
            Some(PendingChange::Add { reply, .. }) => {
                let result = result.map_err(|error| self.api_error(&error, "adding"));
                reply(ControlResponse::AddRaftVoter(voter_changes::add_response(
                    result,
                )));
            }
            Some(PendingChange::Remove { reply }) => {
                let result = result.map_err(|error| self.api_error(&error, "removing"));
                let response = voter_changes::remove_response(result);
                reply(ControlResponse::RemoveRaftVoter(response));
            }
            Some(PendingChange::Update { reply }) => {
                let result = result.map_err(|error| self.api_error(&error, "updating").code);
                let response = voter_changes::update_response(result, self.node.epoch_state());
                reply(ControlResponse::UpdateRaftVoter(response));
            }
            Some(PendingChange::Upgrade { remainder }) => match result {
                // Handle the other feature updates next, as a request without the upgrade.
                Ok(()) => self.remainders.push(remainder),
                Err(error) => {
                    let ApiError { code, message } = self.api_error(&error, "upgrading");
                    (remainder.reply)(ControlResponse::UpdateFeatures(UpdateFeaturesResponse {
                        error_code: code.code(),
                        error_message: message,
                        ..Default::default()
                    }));
                }
            },
        }
    }
}

/// Whether the request changes the voters or `kraft.version`.
pub(super) fn is_voter_change(request: &ControlRequest) -> bool {
    if let ControlRequest::UpdateFeatures(request, _) = request {
        return features::has_kraft_upgrade(request);
    }
    matches!(
        request,
        ControlRequest::AddRaftVoter(..)
            | ControlRequest::RemoveRaftVoter(..)
            | ControlRequest::UpdateRaftVoter(..)
    )
}
