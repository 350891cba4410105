//! Closes the connections whose client certificates a reloaded trust store rejects. Shell.

use std::rc::Rc;
use std::sync::Arc;

use runtime::tasks;
use security::tls::TlsServer;

use crate::net::connection::Connection;
use crate::net::{close_log, node_connections};
use crate::shard::Shard;

/// Does not wait for the shards, so that a blocked one delays no reload.
pub(super) fn close_on_all_shards(shard: &Rc<Shard>) {
    for index in 0..shard.condition.shards.len() {
        let shard = Rc::clone(shard);
        tasks::spawn(async move { shard.call(index, close).await }).detach();
    }
}

async fn close(shard: Rc<Shard>) {
    let outdated: Vec<_> = (shard.clients.connections.borrow().iter())
        .filter(|(_, connection)| newer_server(connection).is_some())
        .map(|(_, connection)| Rc::downgrade(connection))
        .collect();
    let mut any = false;
    for connection in outdated {
        shard.long_work.next_piece().await;
        if let Some(connection) = connection.upgrade()
            && is_revoked(&connection)
        {
            close_log::closed(connection.peer, &"its certificate is no longer trusted");
            connection.shut_down();
            any = true;
        }
    }
    if any {
        shard.fetches.watches.fire_all();
    }
}

fn is_revoked(connection: &Connection) -> bool {
    newer_server(connection).is_some_and(|server| {
        let mut chain = connection.client_chain.borrow_mut();
        chain
            .as_mut()
            .is_some_and(|chain| !chain.revalidate(&server))
    })
}

/// The listener's configuration, if the connection's certificate has yet to be validated against it.
fn newer_server(connection: &Connection) -> Option<Arc<TlsServer>> {
    let chain = connection.client_chain.borrow();
    let (chain, shard) = (chain.as_ref()?, &connection.shard);
    let security = shard.clients.security.load();
    let server = security.listeners[connection.listener].tls.as_ref()?;
    // Without the connections between the nodes, nobody could undo such a change with `kafka-configs`.
    let would_split_cluster = server.rejects_own_certificate
        && node_connections::is_used_by_nodes(shard, connection.listener);
    (!chain.was_accepted_by(server) && !would_split_cluster).then(|| Arc::clone(server))
}
