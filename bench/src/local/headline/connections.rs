//! Measures the broker's memory per idle connection. Shell.

use std::time::Duration;

use anyhow::{Result, anyhow};
use client::Connection;
use host::Resource;
use runtime::ring::Ring;
use runtime::tasks;

use super::results::Measured;
use crate::client::cluster::{ClusterError, identity};
use crate::client::connector::Connector;
use crate::local::cluster::{Cluster, new_ring};
use crate::local::figures::grouped;
use crate::local::layout::Layout;
use crate::local::site::Site;
use crate::local::time::sleep;
use crate::measure::process::Cost;

/// `--scale` does not reduce them: the first thousand fit into memory that the broker already has.
const CONNECTIONS: u64 = 10_000;
/// How long the broker gets to finish its startup.
const SETTLE_TIME: Duration = Duration::from_secs(2);

pub(super) fn measure(site: &Site<'_>, layout: Layout, scale: f64) -> Result<Measured> {
    let descriptors = CONNECTIONS + host::DESCRIPTORS_MIN;
    let allowance = host::raise(Resource::Descriptors, descriptors);
    let allowance = allowance.map_err(|error| anyhow!("the limit of open files: {error}"))?;
    let count = match allowance.hard {
        Some(limit) if limit < descriptors => CONNECTIONS.min(limit / 4),
        Some(_) | None => CONNECTIONS,
    };
    let mut cluster = Cluster::start(site, layout)?;
    let options = cluster.options();
    let rss_bytes = || {
        let cost = Cost::of(options.broker_pids[0]);
        let cost = cost.map_err(|error| anyhow!("the broker's memory: {error}"))?;
        anyhow::Ok(cost.rss_bytes)
    };
    let ring = new_ring()?;
    sleep(SETTLE_TIME.mul_f64(scale));
    let before = rss_bytes()?;
    let mut connections = Vec::new();
    for number in 1..=count {
        site.check_interrupted()?;
        let opened = tasks::block_on(&ring, Box::pin(open(&ring, &options.connector)));
        cluster.check_running()?;
        connections.push(opened.map_err(|error| anyhow!("connection {number}: {error}"))?);
    }
    let growth = rss_bytes()?.saturating_sub(before);
    let shortage = allowance
        .shortage(descriptors)
        .filter(|_| count < CONNECTIONS);
    Ok(Measured {
        values: vec![growth as f64 / 1024.0 / connections.len() as f64],
        limit: None,
        conditions: format!(
            "growth of the resident memory with {} connections that have each had a Metadata \
             response",
            grouped(count as f64)
        ),
        caveats: Vec::from_iter(
            shortage.map(|why| format!("fewer connections understate it: {why}")),
        ),
        searches: Vec::new(),
    })
}

async fn open(ring: &Ring, connector: &Connector) -> Result<Connection, ClusterError> {
    let mut connection = connector.open_any(ring).await?;
    identity(&mut connection).await?;
    Ok(connection)
}
