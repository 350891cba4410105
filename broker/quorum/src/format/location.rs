//! Finds out whether a bootstrap server is this node, from its listeners and this machine's addresses. Shell. It
//! connects to nothing.

use std::net::{SocketAddr, ToSocketAddrs as _};

use config::Settings;
use config::cluster::ControllerAddress;
use config::effective::Listener;
use host::interfaces;

/// Whether this node is a controller, and its quorum settings name no other node. May block.
pub fn is_alone(settings: &Settings) -> bool {
    let is_own = |address: &ControllerAddress| match address.id {
        Some(id) => id == settings.node_id,
        None => is_this_node(address, &settings.listeners),
    };
    settings.cluster.has_controller && settings.cluster.controllers.iter().all(is_own)
}

/// Whether a server is the advertised controller listener, or leads to a listener on this machine. May block.
pub(crate) fn is_this_node(server: &ControllerAddress, listeners: &[Listener]) -> bool {
    let is_advertised = |listener: &Listener| {
        listener.controller
            && listener.advertised_port == server.port
            && listener.advertised_host.eq_ignore_ascii_case(&server.host)
    };
    if listeners.iter().any(is_advertised) {
        return true;
    }
    let addresses = resolve(&server.host, server.port);
    addresses.iter().all(|at| interfaces::is_local(at.ip()))
        && listeners.iter().any(|own| accepts(own, &addresses))
}

/// Whether a listener accepts connections to one of these addresses of this machine.
fn accepts(listener: &Listener, addresses: &[SocketAddr]) -> bool {
    let host = &listener.endpoint.host;
    let port = listener.endpoint.port;
    let covers = |bound: &SocketAddr| bound.ip().is_unspecified() || addresses.contains(bound);
    addresses.iter().any(|address| address.port() == port)
        && (host.is_empty() || resolve(host, port).iter().any(covers))
}

fn resolve(host: &str, port: u16) -> Vec<SocketAddr> {
    let addresses = (host, port).to_socket_addrs();
    addresses.map(Iterator::collect).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use config::effective::Machine;
    use config::layers::Layers;

    use super::*;

    fn is_own(bound_host: &str, server_host: &str, port: u16) -> bool {
        let listeners = format!("PLAINTEXT://:1,CONTROLLER://{bound_host}:{port}");
        let advertised = format!("PLAINTEXT://node:1,CONTROLLER://node:{port}");
        let values = [
            ("listeners", listeners.as_str()),
            ("advertised.listeners", advertised.as_str()),
            ("controller.listener.names", "CONTROLLER"),
        ];
        let layers = Layers::of(values.into_iter());
        let machine = Machine {
            cores: 1,
            memory_bytes: None,
            host_name: || String::from("node"),
        };
        let (settings, _) = Settings::resolve(layers, &machine).unwrap();
        let server = ControllerAddress {
            id: None,
            host: server_host.to_owned(),
            port,
        };
        is_this_node(&server, &settings.listeners)
    }

    #[test]
    fn a_server_is_this_node_if_it_is_advertised_or_leads_to_a_listener() {
        for (bound_host, server_host, expected) in [
            ("127.0.0.2", "NODE", true),
            ("", "localhost", true),
            ("0.0.0.0", "127.0.0.2", true),
            ("127.0.0.1", "localhost", true),
            ("127.0.0.2", "127.0.0.3", false),
            ("", "192.0.2.1", false),
        ] {
            let found = is_own(bound_host, server_host, 2);
            assert_eq!(found, expected, "{server_host} for {bound_host}");
        }
    }
}
