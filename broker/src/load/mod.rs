//! The status that a broker reports about itself. The request paths count in `counters`, `sampler` reduces them to the
//! `window` of each shard, and a status request adds the windows up. Shell.

pub(crate) mod byte_counts;
pub(crate) mod counters;
mod health_facts;
mod in_flight;
pub(crate) mod reached_limits;
pub(crate) mod sampler;
pub(crate) mod stalls;
pub(crate) mod unavailable;
mod window;

use std::future::ready;
use std::rc::Rc;

use admin::broker_status::{BrokerStatus, Load, diagnose};
use runtime::ring::Feature;

use self::window::Windows;
use crate::shard::Shard;
use crate::shard::owners::{in_order, on_owners};

pub(crate) async fn status(shard: &Rc<Shard>) -> BrokerStatus {
    let load = load(shard).await;
    let has_uring = shard.ring.features().has(Feature::Uring);
    BrokerStatus {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        io_driver: if has_uring { "io_uring" } else { "epoll" }.to_owned(),
        health: health_facts::of(shard).await,
        limits: diagnose(&load),
        load,
    }
}

pub(crate) async fn load(shard: &Rc<Shard>) -> Load {
    let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, ()));
    let copy =
        |owner: Rc<Shard>, ()| ready(vec![(owner.index, owner.load.window.borrow().clone())]);
    let all = in_order(on_owners(shard, shards, copy).await);
    let windows = Windows {
        all: &all,
        image: &shard.image(),
        node_id: shard.settings.node_id,
        owner_of: &|id| shard.owner_of(id),
    };
    windows.load(host::memory::pressure() as u8)
}
