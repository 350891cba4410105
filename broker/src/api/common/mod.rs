//! What the request handlers share. No file here is an API. Pure and shell; each file says which.

pub(crate) mod authorization;
pub(crate) mod batch_validation;
pub(super) mod broker_configs;
pub(super) mod chunked_response;
pub(super) mod committed_offsets;
pub(super) mod cordoned_dirs;
pub(super) mod error_codes;
pub(super) mod error_responses;
pub(super) mod forwarding;
pub(super) mod group_coordinator;
pub(super) mod group_descriptions;
pub(super) mod leader_hints;
pub(super) mod member_identity;
pub(super) mod producer_fencing;
pub(super) mod request_acls;
pub(super) mod response_size;
mod throttling;
