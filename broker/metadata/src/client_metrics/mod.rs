//! Client metrics (KIP-714): which metrics each client should push, and how often. Pushed metrics are exported with
//! the broker's. While there is no subscription the telemetry APIs are not advertised, as on a Kafka broker without
//! a receiver plugin. Pure.

pub mod instances;
pub mod software;
pub mod subscriptions;

use std::cell::RefCell;
use std::rc::Rc;

use crate::client_metrics::instances::ClientInstances;
use crate::client_metrics::subscriptions::Subscriptions;
use crate::image::ClusterImage;

/// The telemetry state of one shard. A client that reconnects to another shard starts over there.
#[derive(Debug, Default)]
pub struct Telemetry {
    pub instances: RefCell<ClientInstances>,
    subscriptions: RefCell<Option<Rc<Subscriptions>>>,
}

impl Telemetry {
    /// The subscriptions of this image, parsed on first use.
    pub fn subscriptions(&self, image: &ClusterImage) -> Rc<Subscriptions> {
        let mut known = self.subscriptions.borrow_mut();
        Rc::clone(known.get_or_insert_with(|| Rc::new(Subscriptions::read(&image.configs))))
    }

    /// Invalidates the cached subscriptions after the image has changed.
    pub fn invalidate(&self) {
        *self.subscriptions.borrow_mut() = None;
    }
}
