//! Validates values against each other: ids, directories and listeners. `cluster` validates the
//! quorum settings. Pure.

use super::access;
use super::address::RawAddress;
use super::cluster;
use super::effective::{Listener, Machine, Reader};
use super::layers::{Layer, Layers, Source};
use super::listener_config::LISTENER_PREFIX;
use super::listeners::{Endpoint, SecurityProtocol, is_wildcard, parse_protocol_map};
use super::problem::Problem;
use super::setting::list_elements;

pub(crate) const PROTOCOL_MAP: &str = "listener.security.protocol.map";
pub(crate) const ZERO_NEEDS_OVERRIDES: &str = "max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides property is set.";

/// Builds a problem for the effective value of `name`.
pub(crate) fn problem(layers: &Layers, name: &str, reason: impl Into<String>) -> Problem {
    let value = layers.value_of(name);
    Problem {
        origin: value.as_ref().and_then(|value| value.origin.cloned()),
        name: name.to_owned(),
        value: value.map(|value| value.text.to_owned()),
        reason: reason.into(),
    }
}

/// Runs all checks except those of the listeners.
pub(crate) fn check(layers: &Layers, problems: &mut Vec<Problem>) {
    let found = [
        node_id_conflict(layers),
        cluster_id(layers),
        cluster::check(layers),
        access::check(layers),
        super::monitoring::check(layers),
        super::monitoring::check_registry_url(layers),
        super::tiering::check(layers),
        directories(layers),
        request_memory(layers),
        ip_overrides(layers),
    ];
    problems.extend(found.into_iter().flatten());
    problems.extend(unknown_listeners(layers));
}

fn node_id_conflict(layers: &Layers) -> Option<Problem> {
    let read = Reader { layers };
    let both = layers.is_given("node.id") && read.long("broker.id") >= 0;
    let node = read.long("node.id");
    let broker = read.long("broker.id");
    (both && node != broker).then(|| {
        problem(
            layers,
            "broker.id",
            format!("differs from node.id = {node}"),
        )
    })
}

fn cluster_id(layers: &Layers) -> Option<Problem> {
    let id = Reader { layers }.optional("cluster.id")?;
    let fits = id.len() <= 64
        && id
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'));
    (!fits).then(|| {
        let reason = "expected at most 64 letters, digits, - and _, such as 22 of URL-safe base64";
        problem(layers, "cluster.id", reason)
    })
}

fn directories(layers: &Layers) -> Option<Problem> {
    let read = Reader { layers };
    let name = if read.text("log.dirs").is_empty() {
        "log.dir"
    } else {
        "log.dirs"
    };
    let none = list_elements(read.data_dir()).next().is_none();
    none.then(|| problem(layers, name, "names no directory"))
}

/// As in Kafka, a configured request memory must hold the largest request. The default need not,
/// because a larger request is then served alone.
fn request_memory(layers: &Layers) -> Option<Problem> {
    let read = Reader { layers };
    let largest = read.long("socket.request.max.bytes");
    let name = match read.long("queued.max.request.bytes") {
        1.. => "queued.max.request.bytes",
        _ => "millrace.request.memory.bytes",
    };
    let is_configured = layers.value_of(name)?.source != Source::Default;
    (is_configured && read.long(name) < largest).then(|| {
        problem(
            layers,
            name,
            format!("must be at least socket.request.max.bytes = {largest}"),
        )
    })
}

fn ip_overrides(layers: &Layers) -> Option<Problem> {
    let name = "max.connections.per.ip.overrides";
    match per_ip_overrides(Reader { layers }.text(name)) {
        Err(reason) => Some(problem(layers, name, reason)),
        Ok(overrides) if overrides.is_empty() => dynamic_limit_of_zero(layers),
        Ok(_) => None,
    }
}

/// No client could connect to undo it.
fn dynamic_limit_of_zero(layers: &Layers) -> Option<Problem> {
    let name = "max.connections.per.ip";
    let is_dynamic = layers.given(name).first()?.layer >= Layer::DynamicCluster;
    (is_dynamic && Reader { layers }.long(name) == 0)
        .then(|| problem(layers, name, ZERO_NEEDS_OVERRIDES))
}

/// Parses `address:count` pairs, which are written like `host:port`.
pub(crate) fn per_ip_overrides(text: &str) -> Result<Vec<(String, u32)>, String> {
    let pairs = list_elements(text).map(|element| {
        let invalid = || format!("{element:?} is not address:count");
        let parts = RawAddress::split(element).ok_or_else(invalid)?.trim();
        let count = parts.port.parse::<u32>().map_err(|_| invalid())?;
        let address = parts.lenient_host();
        if address.is_empty() {
            return Err(invalid());
        }
        Ok((address.to_owned(), count))
    });
    pairs.collect()
}

/// Rejects settings for an unknown listener, because a misspelt name would silently leave the
/// intended listener unsecured. A dynamic one may prepare a listener that a restart will add.
fn unknown_listeners(layers: &Layers) -> Vec<Problem> {
    let (Ok(endpoints), Ok(protocols)) = (endpoints(layers), protocols(layers)) else {
        return Vec::new();
    };
    let mapped = protocols.into_iter().map(|(name, _)| name);
    let known = endpoints.into_iter().map(|endpoint| endpoint.name);
    let known = known.chain(mapped).chain(controller_names(layers));
    let known: Vec<_> = known.map(|name| name.to_ascii_lowercase()).collect();
    let is_known = |own: &str| {
        let mut names = known.iter();
        names.any(|name| {
            own.strip_prefix(&**name)
                .is_some_and(|rest| rest.starts_with('.'))
        })
    };
    let unknown = layers.iter().filter_map(|(name, given)| {
        let own = name.strip_prefix(LISTENER_PREFIX)?;
        let mut values = given.iter();
        let origin = values
            .find(|value| value.layer < Layer::DynamicCluster)?
            .origin
            .clone();
        let reason = || format!("there is no such listener; there are {}", known.join(", "));
        (!is_known(own)).then(|| Problem {
            origin: Some(origin),
            name: name.to_owned(),
            value: None,
            reason: reason(),
        })
    });
    unknown.collect()
}

/// The listeners to open; none when there is a problem.
pub(crate) fn listeners(
    layers: &Layers,
    machine: &Machine,
    problems: &mut Vec<Problem>,
) -> Vec<Listener> {
    match (endpoints(layers), advertised(layers), protocols(layers)) {
        (Ok(endpoints), Ok(advertised), Ok(protocols)) => {
            let before = problems.len();
            let names = controller_names(layers);
            check_advertised(layers, &endpoints, &advertised, problems);
            check_endpoints(layers, &endpoints, &names, problems);
            problems.extend(unmapped_controllers(layers, &endpoints, &protocols));
            let listeners = endpoints.into_iter().filter_map(|endpoint| {
                let controller = names.contains(&endpoint.name);
                let protocol = match protocol_of(&endpoint.name, &protocols, controller) {
                    Ok(protocol) => protocol,
                    Err(reason) => {
                        problems.push(problem(layers, "listeners", reason));
                        return None;
                    }
                };
                Some(listener(
                    endpoint,
                    protocol,
                    controller,
                    &advertised,
                    machine,
                ))
            });
            let listeners: Vec<_> = listeners.collect();
            check_inter_broker(layers, &listeners, problems);
            if problems.len() > before {
                Vec::new()
            } else {
                listeners
            }
        }
        (endpoints, advertised, protocols) => {
            problems.extend(
                [endpoints.err(), advertised.err(), protocols.err()]
                    .into_iter()
                    .flatten(),
            );
            Vec::new()
        }
    }
}

/// As in Kafka, a broker with advertised listeners but no `listeners` binds every interface.
fn endpoints(layers: &Layers) -> Result<Vec<Endpoint>, Problem> {
    let name = "listeners";
    let text = if layers.is_given(name) || !layers.is_given("advertised.listeners") {
        Reader { layers }.text(name)
    } else {
        "PLAINTEXT://:9092"
    };
    let endpoints = Endpoint::parse_list(text).map_err(|reason| problem(layers, name, reason))?;
    if endpoints.is_empty() {
        return Err(problem(layers, name, "names no listener"));
    }
    Ok(endpoints)
}

fn advertised(layers: &Layers) -> Result<Vec<Endpoint>, Problem> {
    let name = "advertised.listeners";
    Endpoint::parse_list(Reader { layers }.text(name))
        .map_err(|reason| problem(layers, name, reason))
}

pub(crate) fn protocols(layers: &Layers) -> Result<Vec<(String, SecurityProtocol)>, Problem> {
    parse_protocol_map(Reader { layers }.text(PROTOCOL_MAP))
        .map_err(|reason| problem(layers, PROTOCOL_MAP, reason))
}

pub(crate) fn controller_names(layers: &Layers) -> Vec<String> {
    let text = Reader { layers }.text("controller.listener.names");
    list_elements(text).map(str::to_ascii_uppercase).collect()
}

fn check_advertised(
    layers: &Layers,
    endpoints: &[Endpoint],
    advertised: &[Endpoint],
    problems: &mut Vec<Problem>,
) {
    for endpoint in advertised {
        let name = &endpoint.name;
        let reason = if !endpoint.host.is_empty() && is_wildcard(&endpoint.host) {
            format!("{endpoint} cannot be connected to; name a host that clients can reach")
        } else if !endpoints.iter().any(|other| other.name == *name) {
            format!("{name} is not among listeners")
        } else {
            continue;
        };
        problems.push(problem(layers, "advertised.listeners", reason));
    }
}

fn check_endpoints(
    layers: &Layers,
    endpoints: &[Endpoint],
    controllers: &[String],
    problems: &mut Vec<Problem>,
) {
    let mut reject = |reason: String| problems.push(problem(layers, "listeners", reason));
    for (index, endpoint) in endpoints.iter().enumerate() {
        let same = |other: &&Endpoint| {
            let hosts_overlap = other.host == endpoint.host
                || other.is_on_every_interface()
                || endpoint.is_on_every_interface();
            endpoint.port != 0 && other.port == endpoint.port && hosts_overlap
        };
        if let Some(other) = endpoints[..index].iter().find(same) {
            reject(format!(
                "{} and {} have the same address",
                other.name, endpoint.name
            ));
        }
    }
    let has_broker = cluster::has_broker(&Reader { layers });
    let mut client_endpoints = endpoints
        .iter()
        .filter(|endpoint| !controllers.contains(&endpoint.name));
    match (has_broker, client_endpoints.next()) {
        (true, None) => {
            reject("no listener is left for clients besides controller.listener.names".to_owned());
        }
        (false, Some(endpoint)) => reject(format!(
            "{} is not in controller.listener.names, and process.roles=controller has no clients",
            endpoint.name
        )),
        (true, Some(_)) | (false, None) => {}
    }
}

/// A controller listener may be left out of the protocol map only where no listener uses SSL or SASL.
fn unmapped_controllers(
    layers: &Layers,
    endpoints: &[Endpoint],
    protocols: &[(String, SecurityProtocol)],
) -> Option<Problem> {
    let is_opened = |name: &str| endpoints.iter().any(|endpoint| endpoint.name == name);
    let has_controller = cluster::has_controller(&Reader { layers });
    let controllers = controller_names(layers);
    let unmapped: Vec<&str> = controllers
        .iter()
        .map(String::as_str)
        .filter(|name| is_opened(name) || !has_controller)
        .filter(|name| protocols.iter().all(|(mapped, _)| mapped != name))
        .collect();
    if unmapped.is_empty() {
        return None;
    }
    // The default map names every protocol, so only its entries that are in use count.
    let inter_broker = super::replication::listener(layers);
    let mut entries = protocols.to_vec();
    if !layers.is_given(PROTOCOL_MAP) {
        entries.retain(|(name, _)| {
            is_opened(name) || *name == inter_broker || controllers.contains(name)
        });
    }
    let (secured, protocol) = entries
        .iter()
        .filter(|(_, protocol)| *protocol != SecurityProtocol::Plaintext)
        .max_by_key(|(name, protocol)| (is_opened(name), protocol.wire_code()))?
        .clone();
    entries.extend(unmapped.iter().map(|name| ((*name).to_owned(), protocol)));
    let entries: Vec<_> = entries
        .iter()
        .map(|(name, protocol)| format!("{name}:{}", protocol.name()))
        .collect();
    let reason = format!(
        "no security protocol for {}, and PLAINTEXT is not assumed because listener {secured} is secured; \
         name the protocol that the controllers use, for example {PROTOCOL_MAP}={}",
        unmapped.join(", "),
        entries.join(",")
    );
    Some(problem(layers, "controller.listener.names", reason))
}

/// A controller listener that the map does not name is PLAINTEXT, if [`unmapped_controllers`] allows it.
fn protocol_of(
    name: &str,
    protocols: &[(String, SecurityProtocol)],
    controller: bool,
) -> Result<SecurityProtocol, String> {
    let mapped = protocols
        .iter()
        .find(|(other, _)| other == name)
        .map(|(_, protocol)| *protocol);
    match mapped {
        Some(protocol) => Ok(protocol),
        None if controller => Ok(SecurityProtocol::Plaintext),
        None => Err(format!(
            "listener {name} has no security protocol; \
             add {name}:PLAINTEXT to listener.security.protocol.map"
        )),
    }
}

fn listener(
    endpoint: Endpoint,
    protocol: SecurityProtocol,
    controller: bool,
    advertised: &[Endpoint],
    machine: &Machine,
) -> Listener {
    let advertised = advertised.iter().find(|other| other.name == endpoint.name);
    let Endpoint { host, port, .. } = advertised.unwrap_or(&endpoint);
    // as in Kafka, an empty host is this machine
    let (host, port) = if is_wildcard(host) {
        ((machine.host_name)(), *port)
    } else {
        (host.clone(), *port)
    };
    Listener {
        endpoint,
        protocol,
        controller,
        advertised_host: host,
        advertised_port: port,
    }
}

fn check_inter_broker(layers: &Layers, listeners: &[Listener], problems: &mut Vec<Problem>) {
    let name = "inter.broker.listener.name";
    let read = Reader { layers };
    if !layers.is_given(name) {
        let protocol = "security.inter.broker.protocol";
        let wanted = read.text(protocol);
        let exists = listeners
            .iter()
            .any(|listener| listener.endpoint.name == wanted);
        if wanted != "PLAINTEXT" && !exists && cluster::has_broker(&read) {
            let reason = "no listener has this name; add one, or set inter.broker.listener.name";
            problems.push(problem(layers, protocol, reason));
        }
        return;
    }
    if layers.is_given("security.inter.broker.protocol") {
        let reason = "cannot be given together with security.inter.broker.protocol";
        problems.push(problem(layers, name, reason));
    }
    if !cluster::has_broker(&read) {
        return; // a dedicated controller may be configured with the brokers' listener name
    }
    let wanted = read.text(name).to_ascii_uppercase();
    let served = |listener: &&Listener| !listener.controller && listener.endpoint.name == wanted;

    if !wanted.is_empty()
        && !listeners.is_empty()
        && !listeners.iter().any(|listener| served(&listener))
    {
        problems.push(problem(
            layers,
            name,
            "is not among the listeners for clients",
        ));
    }
}
