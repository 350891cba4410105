//! The client behind a group request. Pure values.

/// The identity of the client that sent a request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientInfo {
    pub client_id: String,
    pub client_host: String,
    /// The id to assign to a member that has none.
    pub fresh_id: String,
}
