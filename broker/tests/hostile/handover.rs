//! A follower's connection moves to the shard of its partitions, whatever it sends around the move.

use protocol::messages::{AclCreation, ApiVersionsRequest, CreateAclsRequest, FetchRequest};

use crate::broker::Broker;
use crate::{requests, secured};

const MOVED: &str = "moved a follower's connection";
const LOG_LEVEL: &str = "millrace.log.level=info,millrace::net::handover=debug";
const FETCH_VERSION: i16 = 12;
/// They fill several receive buffers and TLS records.
const PIPELINED: i32 = 2_000;

/// Fetches each partition of a topic with one on each shard, from a connection on each shard. Other requests
/// surround the fetch, and all must get their responses in order.
fn fetch_from_each_shard(broker: &Broker, replica_id: i32) {
    let topic = format!("of-{replica_id}");
    let created = requests::create_topic(&topic, 2, &[]);
    assert_eq!(broker.client().call(7, &created).topics[0].error_code, 0);
    for partition in [0, 1] {
        let mut fetch = FetchRequest {
            replica_id,
            ..requests::fetch(&topic, 0)
        };
        fetch.topics[0].partitions[0].partition = partition;
        let request = |id| match id {
            3 => requests::encoded(id, FETCH_VERSION, &fetch),
            _ => requests::encoded(id, 0, &ApiVersionsRequest::default()),
        };
        let all: Vec<u8> = (0..PIPELINED).flat_map(request).collect();
        for mut client in [broker.client(), broker.client()] {
            client.send(&all);
            for id in 0..PIPELINED {
                assert_eq!(client.frame()[..4], id.to_be_bytes());
            }
        }
    }
}

#[test]
fn a_move_loses_and_reorders_no_request() {
    for io in ["millrace.io=auto", "millrace.io=epoll"] {
        let broker = Broker::start_with(&[LOG_LEVEL, io]);
        fetch_from_each_shard(&broker, 2);
        broker.wait_for_log(MOVED);
        broker.assert_healthy();
    }
}

#[test]
fn only_an_authorized_follower_moves() {
    let broker = Broker::start_with(&[
        LOG_LEVEL,
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
    ]);
    fetch_from_each_shard(&broker, -1);
    assert!(!broker.log().contains(MOVED));
    // with an ACL on the cluster, it is no longer open to everyone
    let allow_other_user = AclCreation {
        resource_type: 4,
        resource_name: "kafka-cluster".to_owned(),
        resource_pattern_type: 3,
        principal: "User:other".to_owned(),
        host: "*".to_owned(),
        operation: 2,
        permission_type: 3,
    };
    let creations = vec![allow_other_user];
    let response = broker.client().call(1, &CreateAclsRequest { creations });
    assert_eq!(response.results[0].error_code, 0);
    fetch_from_each_shard(&broker, 2);
    let is_super_user = secured::is_enabled();
    assert_eq!(broker.log().contains(MOVED), is_super_user);
    broker.assert_healthy();
}
