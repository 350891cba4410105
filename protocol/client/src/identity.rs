//! The node that a client expects at an address. A stale DNS record or a reused address may lead to another. Pure.

use std::sync::Arc;

use protocol::messages::ApiVersionsRequest;

/// The first version of `ApiVersions` that names the expected node (KIP-1242).
pub(crate) const IDENTITY_FROM_VERSION: i16 = 5;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    pub cluster_id: Arc<str>,
    pub node_id: i32,
}

/// Whether the request names a node other than its receiver, which has these ids.
#[must_use]
pub fn expects_other_node(request: &ApiVersionsRequest, cluster_id: &str, node_id: i32) -> bool {
    let expected = request.cluster_id.as_deref();
    request.node_id != -1
        && expected.is_some_and(|expected| expected != cluster_id || request.node_id != node_id)
}
