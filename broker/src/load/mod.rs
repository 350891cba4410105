//! The status that a broker reports about itself. Shell.

mod health_facts;

use std::rc::Rc;

use runtime::ring::Feature;
use tools::broker_status::BrokerStatus;

use crate::shard::Shard;

pub(crate) async fn status(shard: &Rc<Shard>) -> BrokerStatus {
    let has_uring = shard.ring.features().has(Feature::Uring);
    BrokerStatus {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        io_driver: if has_uring { "io_uring" } else { "epoll" }.to_owned(),
        health: health_facts::of(shard),
        limits: Vec::new(),
    }
}
