//! Finds out whether a bootstrap server is this node, from its listeners and this machine's addresses. Shell. It
//! connects to nothing.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};

use config::cluster::ControllerAddress;
use config::effective::Listener;
use host::interfaces;

use crate::format::initial_quorum::Location;

/// The bootstrap server of Kafka's sample configurations, which users often keep when they change the listener's port.
const SAMPLE_HOST: &str = "localhost";
const SAMPLE_PORT: u16 = 9093;

/// A name that does not resolve is another node, unless this node advertises it. May block.
pub(crate) fn locate(server: &ControllerAddress, listeners: &[Listener]) -> Location {
    let is_advertised = |listener: &Listener| {
        listener.advertised_port == server.port
            && listener.advertised_host.eq_ignore_ascii_case(&server.host)
    };
    let mut controller_listeners = listeners.iter().filter(|listener| listener.controller);
    if controller_listeners.clone().any(is_advertised) {
        return Location::ThisNode;
    }
    let addresses = resolve(&server.host, server.port);
    if addresses.is_empty() || !addresses.iter().all(|at| interfaces::is_local(at.ip())) {
        return Location::OtherNode;
    }
    if listeners.iter().any(|own| accepts(own, &addresses)) {
        return Location::ThisNode;
    }
    // Nodes of one machine may use the same port on different IP addresses. A host name is less exact.
    let is_ip_address = |host: &str| host.parse::<IpAddr>().is_ok();
    let is_alias = |own: &Listener| {
        own.endpoint.port == server.port
            && !(is_ip_address(&own.endpoint.host) && is_ip_address(&server.host))
    };
    let is_sample = server.host == SAMPLE_HOST && server.port == SAMPLE_PORT;
    let may_be_this_node = is_sample || controller_listeners.any(is_alias);
    if !may_be_this_node {
        Location::OtherNode
    } else if addresses.into_iter().any(interfaces::has_listener) {
        Location::InUse
    } else {
        Location::Unused
    }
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
    use std::net::TcpListener;

    use config::Settings;
    use config::effective::Machine;
    use config::layers::Layers;

    use super::*;

    fn location(bound_host: &str, server_host: &str, port: u16) -> Location {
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
        locate(&server, &settings.listeners)
    }

    #[test]
    fn a_server_is_this_node_if_it_is_advertised_or_leads_to_a_listener() {
        for (bound_host, server_host, expected) in [
            ("127.0.0.2", "NODE", Location::ThisNode),
            ("", "localhost", Location::ThisNode),
            ("0.0.0.0", "127.0.0.2", Location::ThisNode),
            ("127.0.0.1", "localhost", Location::ThisNode),
            ("127.0.0.2", "127.0.0.3", Location::OtherNode),
            ("", "192.0.2.1", Location::OtherNode),
        ] {
            let found = location(bound_host, server_host, 2);
            assert_eq!(found, expected, "{server_host} for {bound_host}");
        }
    }

    #[test]
    fn an_alias_is_in_use_while_something_listens_there() {
        let other = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = other.local_addr().unwrap().port();
        let locate = || location("127.0.0.2", "localhost", port);
        assert_eq!(locate(), Location::InUse);
        drop(other);
        assert_eq!(locate(), Location::Unused);
    }
}
