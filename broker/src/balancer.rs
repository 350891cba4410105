//! Starts the thread of automatic balancing on a controller of a cluster. Shell.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use config::Settings;
use quorum::link::cluster_link::ClusterLink;
use security::SharedSecurity;

use crate::shard::mailbox::Lanes;
use crate::shard::{ACCEPTOR, Shard};

const SHARD_TIMEOUT: Duration = Duration::from_secs(30);

/// The thread keeps its state in the cluster, so it is not joined: it ends with the process.
pub(crate) fn start(
    settings: &Arc<Settings>,
    security: &SharedSecurity,
    link: &ClusterLink,
    lanes: &Arc<Lanes<Shard>>,
) {
    let may_have_peers = settings
        .listeners
        .iter()
        .any(|listener| listener.controller);
    let Some(control) = link.local_controller().filter(|_| may_have_peers) else {
        return;
    };
    let settings = Arc::clone(settings);
    let security = Arc::clone(security);
    let lanes = Arc::clone(lanes);
    let run = move || {
        let active_image = || {
            if control.is_stopped() || control.leader() != Some(settings.node_id) {
                return None;
            }
            let (reply, image) = mpsc::channel();
            lanes.send(ACCEPTOR, move |shard| {
                drop(reply.send(shard.image().shared()));
            });
            image.recv_timeout(SHARD_TIMEOUT).ok()
        };
        operations::auto_balance::balance_automatically(&settings, &security, &active_image);
    };
    let thread = thread::Builder::new().name(String::from("balancer"));
    if let Err(error) = thread.spawn(run) {
        tracing::warn!(%error, "cannot start the thread of automatic balancing");
    }
}
