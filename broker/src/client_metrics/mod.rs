//! Client metrics (KIP-714): which clients are asked for what, and how often each may send it. What
//! they send is exported with the metrics. As long as there is no subscription,
//! clients that connect are not told that they could send any, as by a Kafka without a receiver. Pure.

pub(crate) mod instances;
pub(crate) mod software;
pub(crate) mod subscriptions;

use std::cell::RefCell;
use std::rc::Rc;

use crate::client_metrics::instances::ClientInstances;
use crate::client_metrics::subscriptions::Subscriptions;
use crate::metadata::image::ClusterImage;

/// What one shard knows; a client that comes to another shard starts anew there.
#[derive(Debug, Default)]
pub(crate) struct Telemetry {
    pub(crate) instances: RefCell<ClientInstances>,
    subscriptions: RefCell<Option<Rc<Subscriptions>>>,
}

impl Telemetry {
    /// The subscriptions of this image, read once.
    pub(crate) fn subscriptions(&self, image: &ClusterImage) -> Rc<Subscriptions> {
        let mut known = self.subscriptions.borrow_mut();
        Rc::clone(known.get_or_insert_with(|| Rc::new(Subscriptions::read(&image.configs))))
    }

    /// The image has changed.
    pub(crate) fn forget(&self) {
        *self.subscriptions.borrow_mut() = None;
    }
}
