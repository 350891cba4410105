//! Handles voter changes and `kraft.version` upgrades on the active controller, from request to response.
//! Shell.

use controller::features;
use protocol::api_error::ApiError;
use protocol::messages::add_raft_voter_request::AddRaftVoterRequest;
use protocol::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use protocol::messages::update_features_response::UpdateFeaturesResponse;
use protocol::messages::update_raft_voter_request::UpdateRaftVoterRequest;
use raft::{ChangeError, Changed, Input, Quorum, Voter, VoterChange};

use crate::active::request::{ControlRequest, ControlResponse};
use crate::driver::queue::{ControllerCall, Reply};
use crate::driver::voter_changes;
use crate::driver::{DriverError, QuorumEvent, RaftDriver};

/// A voter change in progress, with the callback for its response.
pub(super) enum Change {
    Add {
        voter: Voter,
        is_answered_early: bool,
        reply: Reply,
    },
    Remove {
        reply: Reply,
    },
    Update {
        reply: Reply,
    },
    /// A `kraft.version` upgrade. `rest` holds the request's other feature updates.
    Upgrade {
        rest: ControllerCall,
    },
}

impl RaftDriver {
    pub(super) async fn on_voters(&mut self, envelope: ControllerCall) -> Result<(), DriverError> {
        let ControllerCall {
            request,
            listener,
            requester,
            reply,
        } = envelope;
        if self.active.is_none() {
            reply(ControlResponse::Elsewhere);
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
            let rest = ControllerCall {
                request,
                listener,
                requester,
                reply,
            };
            self.upgrade(rest).await
        }
    }

    fn add(&mut self, request: &AddRaftVoterRequest, reply: Reply) {
        let listener = &self.listener;
        let voter = voter_changes::addition(request, &self.cluster_id, listener);
        let voter = voter.and_then(|voter| match self.objection(&voter) {
            Some(error) => Err(self.refusal(&error, "adding")),
            None => Ok(voter),
        });
        match voter {
            Err(refusal) => {
                let response = voter_changes::add_response(Err(refusal));
                reply(ControlResponse::AddRaftVoter(response));
            }
            Ok(voter) => {
                let endpoint = voter_changes::endpoint_of(&voter.endpoints, listener);
                let address = endpoint.map(|endpoint| (endpoint.host.clone(), endpoint.port));
                let address = address.unwrap_or_default();
                let change = self.note_change(Change::Add {
                    voter,
                    is_answered_early: !request.ack_when_committed,
                    reply,
                });
                self.notify(QuorumEvent::Probe { change, address });
            }
        }
    }

    async fn remove(
        &mut self,
        request: &RemoveRaftVoterRequest,
        reply: Reply,
    ) -> Result<(), DriverError> {
        match voter_changes::removal(request, &self.cluster_id) {
            Err(refusal) => {
                let response = voter_changes::remove_response(Err(refusal));
                reply(ControlResponse::RemoveRaftVoter(response));
                Ok(())
            }
            Ok(key) => {
                let context = self.note_change(Change::Remove { reply });
                self.change(context, VoterChange::Remove(key)).await
            }
        }
    }

    async fn update(
        &mut self,
        request: &UpdateRaftVoterRequest,
        reply: Reply,
    ) -> Result<(), DriverError> {
        match voter_changes::update(request, &self.cluster_id) {
            Err(code) => {
                let response = voter_changes::update_response(Err(code), self.node.standing());
                reply(ControlResponse::UpdateRaftVoter(response));
                Ok(())
            }
            Ok(voter) => {
                let context = self.note_change(Change::Update { reply });
                self.change(context, VoterChange::Update(voter)).await
            }
        }
    }

    async fn upgrade(&mut self, mut rest: ControllerCall) -> Result<(), DriverError> {
        let mut wanted = self.quorum.kraft_version;
        if let ControlRequest::UpdateFeatures(request, _) = &mut rest.request {
            wanted = features::take_kraft_upgrade(request).unwrap_or(wanted);
        }
        let context = self.note_change(Change::Upgrade { rest });
        self.change(context, VoterChange::Upgrade(wanted)).await
    }

    fn note_change(&mut self, change: Change) -> u64 {
        self.next_context += 1;
        self.changes.insert(self.next_context, change);
        self.next_context
    }

    async fn change(&mut self, context: u64, change: VoterChange) -> Result<(), DriverError> {
        self.step(vec![Input::Change { context, change }]).await
    }

    /// Checks what can be checked of a new voter before its supported versions are known.
    fn objection(&self, voter: &Voter) -> Option<ChangeError> {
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

    fn refusal(&self, error: &ChangeError, operation: &str) -> ApiError {
        voter_changes::refusal(error, operation, &self.node.status().quorum.voters)
    }

    pub(super) async fn on_probe(
        &mut self,
        change: u64,
        kraft_versions: Option<(i16, i16)>,
    ) -> Result<(), DriverError> {
        let Some(Change::Add {
            voter,
            is_answered_early,
            ..
        }) = self.changes.get_mut(&change)
        else {
            return Ok(());
        };
        let Some(kraft_versions) = kraft_versions else {
            let result = Err(ChangeError::Behind(voter.key));
            let context = change;
            self.complete_change(Changed { context, result });
            return Ok(());
        };
        voter.kraft_versions = kraft_versions;
        let add = VoterChange::Add {
            voter: voter.clone(),
            is_answered_early: *is_answered_early,
        };
        self.change(change, add).await
    }

    pub(super) fn complete_change(&mut self, changed: Changed) {
        let Changed { context, result } = changed;
        match self.changes.remove(&context) {
            None => {}
            Some(Change::Add { reply, .. }) => {
                let result = result.map_err(|error| self.refusal(&error, "adding"));
                reply(ControlResponse::AddRaftVoter(voter_changes::add_response(
                    result,
                )));
            }
            Some(Change::Remove { reply }) => {
                let result = result.map_err(|error| self.refusal(&error, "removing"));
                let response = voter_changes::remove_response(result);
                reply(ControlResponse::RemoveRaftVoter(response));
            }
            Some(Change::Update { reply }) => {
                let result = result.map_err(|error| self.refusal(&error, "updating").code);
                let response = voter_changes::update_response(result, self.node.standing());
                reply(ControlResponse::UpdateRaftVoter(response));
            }
            Some(Change::Upgrade { rest }) => match result {
                // Handle the other feature updates next, as a request without the upgrade.
                Ok(()) => self.remainders.push(rest),
                Err(error) => {
                    let ApiError { code, message } = self.refusal(&error, "upgrading");
                    (rest.reply)(ControlResponse::UpdateFeatures(UpdateFeaturesResponse {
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
pub(super) fn is_about_voters(request: &ControlRequest) -> bool {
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
