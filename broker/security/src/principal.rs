//! The principal and the address of a connection. Pure.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

/// The only principal type that authentication produces.
pub const USER: &str = "User";
const ANONYMOUS: &str = "ANONYMOUS";

/// A principal type and name, as in ACLs: `User:alice`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    text: Arc<str>,
    /// Whether it authenticated with a delegation token. Such a principal may not create another
    /// token.
    pub has_token: bool,
}

impl Principal {
    pub fn new(kind: &str, name: &str, has_token: bool) -> Self {
        Self {
            text: format!("{kind}:{name}").into(),
            has_token,
        }
    }

    pub fn named(name: &str) -> Self {
        Self::new(USER, name, false)
    }

    /// The principal of a client that authenticated with neither a certificate nor SASL.
    pub fn anonymous() -> Self {
        Self::named(ANONYMOUS)
    }

    pub fn is_anonymous(&self) -> bool {
        self.parts() == (USER, ANONYMOUS)
    }

    pub fn text(&self) -> &Arc<str> {
        &self.text
    }

    pub fn parts(&self) -> (&str, &str) {
        kind_and_name(&self.text)
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Splits a principal from the metadata into its type and name.
pub fn kind_and_name(principal: &str) -> (&str, &str) {
    principal.split_once(':').unwrap_or((USER, principal))
}

/// The inputs of authorization: principal and host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    pub principal: Principal,
    pub address: IpAddr,
    /// The address as ACLs have it.
    pub host: String,
}

impl Caller {
    pub fn new(principal: Principal, address: IpAddr) -> Self {
        Self {
            principal,
            address,
            host: java_host(address),
        }
    }
}

/// The client on whose behalf a broker forwards a request to the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requester {
    pub caller: Caller,
    pub client_id: Option<String>,
}

/// Formats an address like Java, which does not abbreviate IPv6 addresses.
pub fn java_host(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address
            .segments()
            .map(|segment| format!("{segment:x}"))
            .join(":"),
    }
}
