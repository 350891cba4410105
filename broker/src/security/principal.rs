//! Who asks: the user that a connection belongs to, and where it comes from. Pure.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

/// The only kind that a login gives.
pub(crate) const USER: &str = "User";
const ANONYMOUS: &str = "ANONYMOUS";

/// A kind and a name, as ACLs have them: `User:alice`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Principal {
    text: Arc<str>,
    /// It logged in by a delegation token: such a user may not make another one.
    pub(crate) has_token: bool,
}

impl Principal {
    pub(crate) fn new(kind: &str, name: &str, has_token: bool) -> Self {
        Self {
            text: format!("{kind}:{name}").into(),
            has_token,
        }
    }

    pub(crate) fn named(name: &str) -> Self {
        Self::new(USER, name, false)
    }

    /// Whoever has neither shown a certificate nor logged in.
    pub(crate) fn anonymous() -> Self {
        Self::named(ANONYMOUS)
    }

    pub(crate) fn is_anonymous(&self) -> bool {
        self.parts() == (USER, ANONYMOUS)
    }

    pub(crate) fn text(&self) -> &Arc<str> {
        &self.text
    }

    pub(crate) fn parts(&self) -> (&str, &str) {
        kind_and_name(&self.text)
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Of a principal as the metadata has it.
pub(crate) fn kind_and_name(principal: &str) -> (&str, &str) {
    principal.split_once(':').unwrap_or((USER, principal))
}

/// What rights depend on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Caller {
    pub(crate) principal: Principal,
    pub(crate) address: IpAddr,
    /// The address as ACLs have it.
    pub(crate) host: String,
}

impl Caller {
    pub(crate) fn new(principal: Principal, address: IpAddr) -> Self {
        Self {
            principal,
            address,
            host: java_host(address),
        }
    }
}

/// The client for whom a broker asks the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Requester {
    pub(crate) caller: Caller,
    pub(crate) client_id: Option<String>,
}

/// An address as Java writes it: without the short form of IPv6.
pub(crate) fn java_host(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address
            .segments()
            .map(|segment| format!("{segment:x}"))
            .join(":"),
    }
}
