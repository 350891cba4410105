//! Idle connections, which only send a periodic `ApiVersions` request. Shell.

use std::rc::Rc;
use std::time::Duration;

use client::{Connection, ConnectionError};
use protocol::messages::ApiVersionsRequest;
use runtime::tasks;

use super::context::Context;
use crate::client::cluster::ClusterError;
use crate::client::connector::Endpoint;

/// As often as members of groups send heartbeats.
const INTERVAL: Duration = Duration::from_secs(3);
/// Connections that are opened at once. The broker's listen backlog may be short.
const OPENING_MAX: u32 = 64;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Opens `count` connections.
pub(crate) async fn open(
    context: &Rc<Context>,
    count: u32,
) -> Result<Vec<Connection>, ClusterError> {
    let mut connections = Vec::new();
    if count == 0 {
        return Ok(connections);
    }
    let first = context.setup.connector.open_any(&context.ring).await?;
    let endpoint = Endpoint {
        host: first.host().to_owned(),
        address: first.address(),
    };
    drop(first);
    let open_one = |_| {
        let (context, endpoint) = (Rc::clone(context), endpoint.clone());
        tasks::spawn(async move { context.setup.connector.open(&context.ring, &endpoint).await })
    };
    let mut left = count;
    while left > 0 {
        let wave = left.min(OPENING_MAX);
        // All tasks of a wave start before the first is awaited.
        let mut opening = Vec::new();
        opening.extend((0..wave).map(open_one));
        for opened in opening {
            connections.push(opened.await?);
        }
        left -= wave;
    }
    Ok(connections)
}

/// Keeps a connection until the run is over.
pub(crate) async fn keep_alive(context: Rc<Context>, mut connection: Connection, number: usize) {
    let request = ApiVersionsRequest {
        client_software_name: "idle".to_owned(),
        client_software_version: "1".to_owned(),
        ..Default::default()
    };
    let part = u32::try_from(number % 60).unwrap_or(0);
    let mut wait = INTERVAL / 60 * part;
    loop {
        let mut waited = Duration::ZERO;
        while waited < wait {
            if context.consumers_stop() {
                return connection.outlet.close();
            }
            tasks::sleep(POLL_INTERVAL).await;
            waited += POLL_INTERVAL;
        }
        wait = INTERVAL;
        let response: Result<_, ConnectionError> = connection.call(&request).await;
        if let Err(error) = response {
            return context.fail(&format!("an idle connection: {error}"));
        }
    }
}
