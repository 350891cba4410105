//! Names the user, the operation and the resource of a request that was not authorized. A broker's response has only the
//! type of the resource. Shell.

use anyhow::anyhow;
use protocol::error_code::ErrorCode;
use sasl::jaas;
use security::outbound;

use crate::cluster::Cluster;
use crate::cluster::error::{BrokerError, is_denial};
use crate::text::with_causes;

/// An operation on a resource that a command needs.
#[derive(Debug, Clone)]
pub struct Access {
    /// As in an ACL, such as `DescribeConfigs`.
    operation: &'static str,
    resource: String,
    denied_by: ErrorCode,
}

impl Access {
    pub fn cluster(operation: &'static str) -> Self {
        Self {
            operation,
            resource: "the cluster".to_owned(),
            denied_by: ErrorCode::ClusterAuthorizationFailed,
        }
    }

    pub fn topic(operation: &'static str, name: &str) -> Self {
        Self {
            operation,
            resource: format!("topic {name:?}"),
            denied_by: ErrorCode::TopicAuthorizationFailed,
        }
    }

    /// For a command that works on more topics than it can name.
    pub fn every_topic(operation: &'static str) -> Self {
        Self {
            operation,
            resource: "all topics that the command uses".to_owned(),
            denied_by: ErrorCode::TopicAuthorizationFailed,
        }
    }

    pub fn group(operation: &'static str, name: &str) -> Self {
        Self {
            operation,
            resource: format!("group {name:?}"),
            denied_by: ErrorCode::GroupAuthorizationFailed,
        }
    }

    pub fn transactional_id(operation: &'static str, name: &str) -> Self {
        Self {
            operation,
            resource: format!("transactional id {name:?}"),
            denied_by: ErrorCode::TransactionalIdAuthorizationFailed,
        }
    }

    /// For an operation whose denial has the error code of another type of resource.
    pub fn denied_by(self, denied_by: ErrorCode) -> Self {
        Self { denied_by, ..self }
    }
}

impl Cluster {
    /// Replaces an authorization error by one that names what is missing among `needed`, or at least the user. Other
    /// errors are unchanged.
    pub fn explain_denial(&self, error: anyhow::Error, needed: &[Access]) -> anyhow::Error {
        let code = BrokerError::code_of(&error);
        let denied = needed
            .iter()
            .filter(|access| Some(access.denied_by) == code);
        let denied: Vec<_> = denied
            .map(|access| format!("{} on {}", access.operation, access.resource))
            .collect();
        if denied.is_empty() {
            return if is_denial(&error) {
                anyhow!("{}: {}", self.client_principal(), with_causes(&error))
            } else {
                error
            };
        }
        anyhow!(
            "{} is not authorized for {}",
            self.client_principal(),
            denied.join(" or ")
        )
    }

    /// The principal as far as this client knows it: a broker may map the name.
    pub fn client_principal(&self) -> String {
        let module = self
            .property("sasl.jaas.config")
            .and_then(|text| jaas::setting(text).ok());
        let has_token = module.is_some_and(|module| {
            module
                .option("tokenauth")
                .is_some_and(|value| value.eq_ignore_ascii_case("true"))
        });
        match outbound::user_name(&self.route.security) {
            Some(id) if has_token => format!("the owner of delegation token {id}"),
            Some(name) => format!("User:{name}"),
            None => "the authenticated user".to_owned(),
        }
    }
}
