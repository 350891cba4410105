//! The active controller's decisions that depend on the client's principal: delegation tokens and controller
//! mutation quotas. Pure but for the clock.

use std::time::Duration;

use config::access::AccessSettings;
use controller::delegation_tokens::{Tokens, remove_expired};
use controller::mutation_quotas::Mutations;
use controller::{ControllerContext, Outcome, Random};
use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use runtime::clock;
use security::principal::Requester;
use security::quota::Buckets;
use security::quota::limits::{self, MUTATIONS};

use crate::active::request::{ControlRequest, ControlResponse, map};

pub(crate) struct ClientRequests {
    settings: AccessSettings,
    mutations: Buckets,
    check_tokens_at: Duration,
}

impl ClientRequests {
    pub(crate) fn new(settings: AccessSettings) -> Self {
        Self {
            settings,
            mutations: Buckets::default(),
            check_tokens_at: Duration::ZERO,
        }
    }

    pub(crate) fn decide(
        &mut self,
        request: &ControlRequest,
        requester: &Requester,
        image: &ClusterImage,
        context: &mut ControllerContext<'_>,
        random: Random<'_>,
    ) -> Outcome<ControlResponse> {
        let principal = &requester.caller.principal;
        let tokens = Tokens {
            image,
            settings: self.settings.tokens.as_ref(),
            requester: principal,
            now_ms: clock::now_ms(),
        };
        if let ControlRequest::CreateDelegationToken(request, _) = request {
            return map(
                tokens.create(request, random),
                ControlResponse::CreateDelegationToken,
            );
        } else if let ControlRequest::RenewDelegationToken(request, _) = request {
            return map(tokens.renew(request), ControlResponse::RenewDelegationToken);
        } else if let ControlRequest::ExpireDelegationToken(request, _) = request {
            return map(
                tokens.expire(request),
                ControlResponse::ExpireDelegationToken,
            );
        }
        let (mut records, mut response) = request.decide(image, context, random);
        let client_id = requester.client_id.as_deref().unwrap_or_default();
        if let Some(limit) = limits::of_client(
            &image.client_quotas,
            MUTATIONS,
            principal.parts().1,
            client_id,
        ) {
            let (windows, now) = (self.settings.mutation_quotas, context.now);
            let rate =
                self.mutations
                    .rate(limit, windows.window.saturating_mul(windows.count), now);
            let mutations = Mutations {
                image,
                records: &mut records,
                version: request.version(),
                rate,
                now,
            };
            if let ControlResponse::CreateTopics(response) = &mut response {
                mutations.limit_creation(response);
            } else if let ControlResponse::DeleteTopics(response) = &mut response {
                mutations.limit_deletion(response);
            } else if let ControlResponse::CreatePartitions(response) = &mut response {
                mutations.limit_new_partitions(response);
            }
        }
        (records, response)
    }

    /// The time of the next check for expired tokens.
    pub(crate) fn next_due(&self) -> Option<Duration> {
        self.settings.tokens.as_ref().map(|_| self.check_tokens_at)
    }

    /// Returns the records that remove expired tokens, if a check is due and finds any.
    pub(crate) fn expire_tokens(
        &mut self,
        image: &ClusterImage,
        now: Duration,
    ) -> Option<Vec<MetadataRecord>> {
        let tokens = self
            .settings
            .tokens
            .as_ref()
            .filter(|_| now >= self.check_tokens_at)?;
        let records = remove_expired(image, clock::now_ms());
        if records.is_empty() {
            self.check_tokens_at = now + tokens.check_interval;
            return None;
        }
        Some(records)
    }
}
