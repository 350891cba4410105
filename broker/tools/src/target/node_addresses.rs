//! The addresses in a node's configuration at which a command can reach that node's cluster. Pure.

use config::Settings;
use config::listeners::SecurityProtocol;

pub(super) struct Servers {
    pub(super) addresses: Vec<(String, u16)>,
    /// Whether the addresses are those of controller listeners.
    pub(super) are_controllers: bool,
}

/// A broker's own advertised listeners, or the controllers that a dedicated controller names. Returns `None` if they do
/// not have the client's protocol.
pub(super) fn of(settings: &Settings, protocol: SecurityProtocol) -> Option<Servers> {
    let cluster = &settings.cluster;
    let listeners = settings.listeners.iter();
    let mut usable = listeners.filter(|listener| listener.protocol == protocol);
    let addresses: Vec<_> = if cluster.has_broker {
        usable
            .filter(|listener| !listener.controller)
            .map(|listener| (listener.advertised_host.clone(), listener.advertised_port))
            .collect()
    } else {
        usable.find(|listener| listener.endpoint.name == cluster.controller_listener)?;
        let controllers = cluster.controllers.iter();
        controllers
            .map(|controller| (controller.host.clone(), controller.port))
            .collect()
    };
    (!addresses.is_empty()).then_some(Servers {
        addresses,
        are_controllers: !cluster.has_broker,
    })
}
