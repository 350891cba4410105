//! Which pool of request memory a request is charged to. Pure.
//!
//! A request holds its memory until its response is ready, and may wait for other nodes meanwhile. It waits only
//! for requests of a later class, and each class has its own pool, so a full pool never blocks the requests that
//! will empty it.

use std::cell::Cell;

use protocol::api_key::ApiKey;

/// The API key and version, with which every request begins.
pub(crate) const HEAD_BYTES: usize = 4;
/// Larger requests are charged as a client's, so that the reserved pools stay small. A full fetch of 30,000 partitions fits.
const RESERVED_REQUEST_BYTES_MAX: usize = 1 << 20;
/// Earlier versions of `AddPartitionsToTxn` are sent by producers.
const ADD_PARTITIONS_BY_BROKER_FROM_VERSION: i16 = 4;

/// In the order of dependency.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestClass {
    /// May wait for other brokers, replicas and the controller.
    Client,
    /// Sent by a broker on behalf of a client. May wait for replicas and the controller.
    InterBroker,
    /// ISR changes and broker liveness. May wait for the metadata quorum.
    Controller,
    /// Replication of partitions and of the metadata log. Waits for no other request.
    Replication,
}

/// Who is expected to connect to a listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListenerRole {
    Clients,
    /// Clients may use it too.
    InterBroker,
    Controller,
}

/// Classifies the requests of one connection.
#[derive(Debug, Clone)]
pub(crate) struct Classifier {
    listener: ListenerRole,
    /// The connection has sent a request that no follower sends. Its later requests may have to wait for its produces or
    /// its quota.
    is_client: Cell<bool>,
    /// A follower looks up offsets only after a fetch. A consumer begins with a lookup, which may wait for the remote tier.
    has_fetched: Cell<bool>,
    /// Its requests have shown whether the limits on the connections of clients apply to it.
    is_identified: Cell<bool>,
}

impl Classifier {
    pub(crate) fn new(listener: ListenerRole) -> Self {
        Self {
            listener,
            is_client: Cell::new(false),
            has_fetched: Cell::new(false),
            is_identified: Cell::new(false),
        }
    }

    /// The class of the connection's next request, which has `length` bytes and begins with `head`.
    pub(crate) fn classify(&self, head: [u8; HEAD_BYTES], length: usize) -> RequestClass {
        let key = ApiKey::from_code(i16::from_be_bytes([head[0], head[1]]));
        let version = i16::from_be_bytes([head[2], head[3]]);
        let class = key.map_or(RequestClass::Client, |key| class_of_api(key, version));
        let is_reserved = match (self.listener, class) {
            (ListenerRole::Clients, _) => false,
            (ListenerRole::Controller, _)
            | (ListenerRole::InterBroker, RequestClass::InterBroker) => true,
            (ListenerRole::InterBroker, RequestClass::Replication) => {
                if key == Some(ApiKey::Fetch) {
                    self.has_fetched.set(true);
                }
                let is_early_lookup = key == Some(ApiKey::ListOffsets) && !self.has_fetched.get();
                !self.is_client.get() && !is_early_lookup
            }
            (ListenerRole::InterBroker, RequestClass::Client | RequestClass::Controller) => {
                self.note_client();
                false
            }
        };
        if is_reserved && length <= RESERVED_REQUEST_BYTES_MAX {
            class
        } else {
            RequestClass::Client
        }
    }

    /// The body of a request has shown that the peer is no follower.
    pub(crate) fn note_client(&self) {
        self.is_client.set(true);
    }

    pub(crate) fn is_identified(&self) -> bool {
        self.is_identified.get()
    }

    pub(super) fn note_identified(&self) {
        self.is_identified.set(true);
    }
}

fn class_of_api(key: ApiKey, version: i16) -> RequestClass {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "only clients send the other APIs"
    )]
    match key {
        ApiKey::ApiVersions
        | ApiKey::SaslHandshake
        | ApiKey::SaslAuthenticate
        | ApiKey::Fetch
        | ApiKey::ListOffsets
        | ApiKey::OffsetForLeaderEpoch
        | ApiKey::FetchSnapshot
        | ApiKey::Vote
        | ApiKey::BeginQuorumEpoch
        | ApiKey::EndQuorumEpoch => RequestClass::Replication,
        ApiKey::AlterPartition
        | ApiKey::AssignReplicasToDirs
        | ApiKey::BrokerHeartbeat
        | ApiKey::BrokerRegistration
        | ApiKey::ControllerRegistration
        | ApiKey::UpdateRaftVoter => RequestClass::Controller,
        ApiKey::AddPartitionsToTxn if version >= ADD_PARTITIONS_BY_BROKER_FROM_VERSION => {
            RequestClass::InterBroker
        }
        ApiKey::WriteTxnMarkers
        | ApiKey::InitializeShareGroupState
        | ApiKey::ReadShareGroupState
        | ApiKey::WriteShareGroupState
        | ApiKey::DeleteShareGroupState
        | ApiKey::ReadShareGroupStateSummary
        | ApiKey::AllocateProducerIds
        | ApiKey::DescribeQuorum
        | ApiKey::Envelope => RequestClass::InterBroker,
        _ => RequestClass::Client,
    }
}

#[cfg(test)]
mod tests {
    use super::RequestClass::{Client, Controller, InterBroker, Replication};
    use super::*;

    fn head(key: ApiKey, version: u8) -> [u8; HEAD_BYTES] {
        let [high, low] = key.code().to_be_bytes();
        [high, low, 0, version]
    }

    fn classes<const N: usize>(listener: ListenerRole, keys: [ApiKey; N]) -> [RequestClass; N] {
        let classifier = Classifier::new(listener);
        keys.map(|key| classifier.classify(head(key, 4), 100))
    }

    #[test]
    fn a_connection_that_has_produced_is_no_follower() {
        let keys = [
            ApiKey::ApiVersions,
            ApiKey::Fetch,
            ApiKey::Produce,
            ApiKey::Fetch,
            ApiKey::WriteTxnMarkers,
        ];
        assert_eq!(
            classes(ListenerRole::InterBroker, keys),
            [Replication, Replication, Client, Client, InterBroker]
        );
        assert_eq!(classes(ListenerRole::Clients, keys), [Client; 5]);
    }

    #[test]
    fn an_offset_lookup_before_any_fetch_is_not_a_followers() {
        let keys = [ApiKey::ListOffsets, ApiKey::Fetch, ApiKey::ListOffsets];
        assert_eq!(
            classes(ListenerRole::InterBroker, keys),
            [Client, Replication, Replication]
        );
    }

    #[test]
    fn admin_requests_do_not_change_the_class_of_a_controller_connection() {
        let keys = [
            ApiKey::CreateTopics,
            ApiKey::Envelope,
            ApiKey::AlterPartition,
            ApiKey::Vote,
        ];
        assert_eq!(
            classes(ListenerRole::Controller, keys),
            [Client, InterBroker, Controller, Replication]
        );
    }

    #[test]
    fn large_requests_and_those_of_producers_get_no_reserved_memory() {
        let classifier = Classifier::new(ListenerRole::InterBroker);
        let fetch = head(ApiKey::Fetch, 12);
        let too_large = RESERVED_REQUEST_BYTES_MAX + 1;
        assert_eq!(classifier.classify(fetch, too_large), Client);
        assert_eq!(classifier.classify(fetch, 100), Replication);
        let add_partitions = |version| head(ApiKey::AddPartitionsToTxn, version);
        assert_eq!(classifier.classify(add_partitions(3), 100), Client);
        assert_eq!(classifier.classify(add_partitions(4), 100), InterBroker);
    }
}
