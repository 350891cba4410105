//! Per-listener settings. The prefix `listener.name.NAME.` overrides a setting for one listener,
//! and `listener.name.NAME.MECHANISM.` for one of its SASL mechanisms. Pure.

use std::str::FromStr;
use std::time::Duration;

use super::effective::Reader;
use super::layers::Layers;
use super::listeners::SecurityProtocol;
use super::relations::protocols;
use super::setting::list_elements;

/// The prefix that precedes a listener's name.
pub const LISTENER_PREFIX: &str = "listener.name.";
pub const EXPECTED_ISSUER: &str = "sasl.oauthbearer.expected.issuer";
/// For a listener that [`lacks_issuer`].
pub const ISSUER_REMEDY: &str = "sasl.oauthbearer.expected.issuer is not set, so tokens of every issuer that shares the \
                                 provider's keys would be accepted: set it to the iss of your tokens";

/// Reads validated values for one listener.
#[derive(Clone, Debug)]
pub struct ListenerConfig<'a> {
    layers: &'a Layers,
    /// In lower case.
    listener: String,
    /// Each ends with a dot. The most specific comes first, and there is at least one.
    prefixes: Vec<String>,
}

impl<'a> ListenerConfig<'a> {
    pub fn new(layers: &'a Layers, listener: &str) -> Self {
        let listener = listener.to_ascii_lowercase();
        let prefixes = vec![format!("{LISTENER_PREFIX}{listener}.")];
        Self {
            layers,
            listener,
            prefixes,
        }
    }

    /// Reads a client's settings, which have the same names without a prefix.
    pub fn for_client(layers: &'a Layers) -> Self {
        Self {
            layers,
            listener: String::new(),
            prefixes: vec![String::new()],
        }
    }

    pub fn for_mechanism(&self, mechanism: &str) -> Self {
        let mut narrower = self.clone();
        if !self.listener.is_empty() {
            narrower
                .prefixes
                .insert(0, self.own_name(&mechanism.to_ascii_lowercase()) + ".");
        }
        narrower
    }

    pub fn listener(&self) -> &str {
        &self.listener
    }

    /// PLAINTEXT for a listener that the map does not name.
    pub fn protocol(&self) -> SecurityProtocol {
        let mut mapped = protocols(self.layers).into_iter().flatten();
        let own = mapped.find(|(name, _)| name.eq_ignore_ascii_case(&self.listener));
        own.map_or(SecurityProtocol::Plaintext, |(_, protocol)| protocol)
    }

    /// Returns the setting's name with the prefix of this listener or mechanism.
    pub fn own_name(&self, name: &str) -> String {
        format!("{}{name}", self.prefixes[0])
    }

    /// Returns the value set under the prefixed name, which may be empty.
    pub fn own(&self, name: &str) -> Option<&'a str> {
        self.layers
            .given(&self.own_name(name))
            .first()
            .map(|given| given.text.trim())
    }

    /// Returns the listener's override or else the broker-wide value. An empty value is `None`.
    pub fn get(&self, name: &str) -> Option<&'a str> {
        Some(self.text(name)).filter(|text| !text.is_empty())
    }

    pub fn text(&self, name: &str) -> &'a str {
        let layers = self.layers;
        Reader { layers }.text(&self.name_of(name))
    }

    pub fn list(&self, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        list_elements(self.text(name))
    }

    /// Returns 0 if the value does not fit the type.
    pub fn number<T: FromStr + Default>(&self, name: &str) -> T {
        self.text(name).parse().unwrap_or_default()
    }

    pub fn millis(&self, name: &str) -> Duration {
        Duration::from_millis(self.number(name))
    }

    /// The maximum message size before authentication. Two settings can set it.
    pub fn unauthenticated_bytes_max(&self) -> usize {
        let layers = self.layers;
        let own = "millrace.unauthenticated.request.bytes";
        if layers.is_given(own) {
            Reader { layers }.i32(own).unsigned_abs() as usize
        } else {
            self.number("sasl.server.max.receive.size")
        }
    }

    /// Returns the name under which the effective value was set, for use in messages.
    pub fn name_of(&self, name: &str) -> String {
        let mut names = self.prefixes.iter().map(|prefix| format!("{prefix}{name}"));
        names
            .find(|own| self.layers.is_given(own))
            .unwrap_or_else(|| name.to_owned())
    }
}

/// For the settings of OAUTHBEARER.
pub fn accepts_unsigned_tokens(config: &ListenerConfig<'_>) -> bool {
    let handler = config.text("sasl.server.callback.handler.class");
    handler.is_empty() || handler.contains("Unsecured")
}

/// Whether the settings of OAUTHBEARER neither name the issuer of signed tokens nor confirm that any is accepted.
pub fn lacks_issuer(settings: &ListenerConfig<'_>) -> bool {
    let allows_any = settings.text("sasl.oauthbearer.allow.unverified.issuer");
    settings.get(EXPECTED_ISSUER).is_none() && !allows_any.eq_ignore_ascii_case("true")
}

/// Whether certificates of clients are required; `None` when none is asked for.
pub fn client_auth(settings: &ListenerConfig<'_>, has_sasl: bool) -> Option<bool> {
    let name = "ssl.client.auth";
    let text = if has_sasl {
        settings.own(name).unwrap_or_default()
    } else {
        settings.text(name)
    };
    match text.to_ascii_lowercase().as_str() {
        "required" => Some(true),
        "requested" => Some(false),
        _ => None,
    }
}
