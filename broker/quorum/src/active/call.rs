//! A request to the controller, with its origin and the callback for its response. Pure.

use std::sync::Arc;

use security::principal::Requester;

use crate::active::request::{ControlRequest, ControlResponse};

/// Called exactly once, with the response.
pub(crate) type Reply = Box<dyn FnOnce(ControlResponse) + Send>;

pub struct ControllerCall {
    pub request: ControlRequest,
    /// The controller listener on which it arrived. None for a request from this process.
    pub listener: Option<Arc<str>>,
    /// The client behind the request. `None` for a node's own requests.
    pub requester: Option<Box<Requester>>,
    pub reply: Reply,
}

impl std::fmt::Debug for ControllerCall {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("ControllerCall")
            .field("request", &self.request.key())
            .finish_non_exhaustive()
    }
}
