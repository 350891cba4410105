//! The client ids with which the nodes of Millrace and of Apache Kafka connect to each other. Pure.

use operations::auto_balance::BALANCER_CLIENT_ID;

use crate::replication::peers::is_peer_client_id;

/// The texts before and after a node id. The first is Millrace's.
const FORMS: [(&str, &str); 7] = [
    ("millrace-", ""),
    ("raft-client-", ""),
    ("broker-", "-txn-marker-sender"),
    ("AddPartitionsManager-client-", ""),
    ("NetworkPartitionMetadataClient-client-", ""),
    ("Persister-client-", ""),
    ("ShareGroupDLQManager-client-", ""),
];

pub(super) fn is_of_node(client_id: &str, is_controller_listener: bool) -> bool {
    let is_node_id = |text: &str| text.parse::<u32>().is_ok();
    let has_form = |(prefix, suffix): (&str, &str)| {
        let rest = client_id.strip_prefix(prefix);
        rest.and_then(|rest| rest.strip_suffix(suffix))
            .is_some_and(is_node_id)
    };
    // Kafka's fetchers have the same form as Millrace's, and its brokers send only their id to a controller.
    is_peer_client_id(client_id)
        || client_id == BALANCER_CLIENT_ID
        || FORMS.into_iter().any(has_form)
        || (is_controller_listener && is_node_id(client_id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_distinguished_from_clients_with_similar_ids() {
        for node in [
            "broker-2-fetcher-31",
            "broker-2-peer-0",
            "broker-2-txn-marker-sender",
            "AddPartitionsManager-client-2",
            "NetworkPartitionMetadataClient-client-2",
            "millrace-2",
        ] {
            assert!(is_of_node(node, false), "{node}");
        }
        for client in ["", "2", "broker-2", "orders-client-2", "millrace-bench"] {
            assert!(!is_of_node(client, false), "{client}");
        }
        assert!(is_of_node("2", true));
    }
}
