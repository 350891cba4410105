//! Refuses an ACL that can never match. Brokers store such a one, and as a denial it protects nothing. Pure.

use std::net::IpAddr;

use admin::cluster::acls::{OPERATIONS, RESOURCES, ResourcePattern, supported_operations};
use anyhow::{Context as _, Result, bail, ensure};
use metadata::acls::{ALLOW, PREFIXED, WILDCARD};
use metadata::address_range::AddressRange;
use metadata::topic_names;
use protocol::messages::AclDescription;
use security::principal::java_host;

const USER_TYPE: &str = "User:";

pub(super) fn check_can_match(pattern: &ResourcePattern, entry: &AclDescription) -> Result<()> {
    check_principal(&entry.principal)?;
    check_operation(RESOURCES.name(pattern.resource_type), entry)?;
    check_name(pattern)?;
    check_host(&entry.host)
}

fn check_principal(principal: &str) -> Result<()> {
    let Some(name) = principal.strip_prefix(USER_TYPE) else {
        let name = principal.split_once(':').map_or(principal, |parts| parts.1);
        bail!(
            "no client has the principal {principal:?}; did you mean {USER_TYPE}{name}? For the types of a \
             custom principal builder, use kafka-acls.sh"
        );
    };
    ensure!(
        !name.is_empty() && name.trim() == name,
        "the user name {name:?} is empty or has surrounding spaces"
    );
    ensure!(
        !name.contains(USER_TYPE),
        "{principal:?} names {USER_TYPE} more than once; give one principal, with that type once"
    );
    // The subject of a certificate may have an asterisk elsewhere, as in CN=*.example.com.
    ensure!(
        name == WILDCARD || !(name.starts_with('*') || name.ends_with('*')),
        "{principal:?} is not a pattern; name one user, or all with {USER_TYPE}*. For a name with an asterisk, use kafka-acls.sh"
    );
    Ok(())
}

fn check_operation(resource: &str, entry: &AclDescription) -> Result<()> {
    let operation = OPERATIONS.name(entry.operation);
    let supported = supported_operations(resource);
    let is_supported = |wanted| supported.split(' ').any(|name| name == wanted);
    let implies_describe = entry.permission_type == ALLOW
        && matches!(operation, "READ" | "WRITE" | "DELETE" | "ALTER")
        && is_supported("DESCRIBE");
    // Kafka's list lacks it, but it decides on the deletion of every topic.
    let is_topic_deletion = (resource, operation) == ("CLUSTER", "DELETE");
    ensure!(
        operation == "ALL" || is_supported(operation) || implies_describe || is_topic_deletion,
        "no request needs {operation} on a {resource}; its operations are ALL {supported}"
    );
    Ok(())
}

fn check_name(pattern: &ResourcePattern) -> Result<()> {
    let name = pattern.name.as_str();
    let is_prefix = pattern.pattern_type == PREFIXED;
    if name == WILDCARD {
        ensure!(!is_prefix, "* matches every name only without --prefixed");
        return Ok(());
    }
    ensure!(
        !name.contains('*'),
        "{name:?} is not a pattern; for all names that begin alike, give their beginning and --prefixed. For a name with an asterisk, use kafka-acls.sh"
    );
    match RESOURCES.name(pattern.resource_type) {
        "TOPIC" if is_prefix && matches!(name, "." | "..") => Ok(()),
        "TOPIC" => topic_names::validate(name).or_else(|error| {
            bail!(
                "{}; name one topic, or the beginning of several with --prefixed",
                error.message.unwrap_or_default()
            )
        }),
        "USER" if is_prefix && USER_TYPE.starts_with(name) => Ok(()),
        "USER" => check_principal(name),
        _ => Ok(()),
    }
}

/// An authorizer compares a single address as text, with the way in which Java prints the client's.
fn check_host(host: &str) -> Result<()> {
    if host == WILDCARD {
        return Ok(());
    }
    if AddressRange::is_range(host) {
        let range = AddressRange::parse(host);
        return range.map(drop).with_context(|| format!("--host {host:?}"));
    }
    let Ok(address) = host.parse::<IpAddr>() else {
        bail!("--host {host:?} is not an IP address, a CIDR range or *; brokers resolve no names");
    };
    ensure!(
        !address.is_unspecified(),
        "no client has the address {host}; for all of them, omit --host"
    );
    let compared = java_host(address);
    ensure!(
        host == compared,
        "brokers compare addresses as text; write --host {compared}"
    );
    Ok(())
}
