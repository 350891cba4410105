//! Whether a caller of the HTTP port on another machine gets the names of topics, groups, users and clients. Shell.
//!
//! It authenticates as on the port's listener, and needs Describe on the cluster, with which Kafka's requests list those
//! names too. The node decides alone, so a controller can, and a scrape needs no other node.

use config::Settings;
use console::{Names, Peer, Presented, Refusal};
use metadata::acls::{CLUSTER_NAME, Operation, Resource};
use metadata::image::ClusterImage;
use runtime::clock;
use security::authentication::AuthenticationContext;
use security::authorizer::{self, Action};
use security::principal::{Caller, Principal};
use security::{ListenerSecurity, Security};

use crate::metrics::console_access::{NEEDS_HTTPS, is_protected};
use crate::metrics::http;
use crate::net::close_log;

const DESCRIBE_CLUSTER: Action<'static> = Action {
    operation: Operation::Describe,
    resource: Resource::Cluster,
    name: CLUSTER_NAME,
};

/// # Errors
/// The credentials are wrong, have come unencrypted, or lack the ACL. A scraper then fails visibly.
pub(super) fn decide(
    settings: &Settings,
    security: &Security,
    image: &ClusterImage,
    peer: Peer,
    presented: &Presented,
) -> Result<Names, Refusal> {
    let Some(authorizer) = settings.access.enforced(!image.acls.is_empty()) else {
        return Ok(Names::Shown);
    };
    let Some((_, secured)) = http::listener_of_port(settings, security) else {
        return Ok(Names::Hidden);
    };
    let Some(principal) = authenticate(settings, secured, image, peer, presented)? else {
        return Ok(Names::Hidden);
    };
    let caller = Caller::new(principal, peer.address.ip());
    if authorizer::authorize(authorizer, &image.acls, &caller, DESCRIBE_CLUSTER).allows() {
        return Ok(Names::Shown);
    }
    let reason = format!(
        "{} is not authorized for Describe on the cluster",
        caller.principal
    );
    close_log::closed(peer.address, &format!("HTTP request denied: {reason}"));
    Err(Refusal::Forbidden(reason))
}

/// `None` if the caller has presented nothing that this listener takes. As in Kafka, a certificate names the principal
/// only without SASL.
fn authenticate(
    settings: &Settings,
    secured: &ListenerSecurity,
    image: &ClusterImage,
    peer: Peer,
    presented: &Presented,
) -> Result<Option<Principal>, Refusal> {
    let Some(sasl) = &secured.sasl else {
        let tls = secured.tls.as_ref();
        let principal = tls.and_then(|tls| tls.principal_of(Some(&presented.certificates)));
        return Ok(principal.filter(|principal| !principal.is_anonymous()));
    };
    let Some(header) = &presented.authorization else {
        return Ok(None);
    };
    if !is_protected(settings, peer) {
        return Err(Refusal::Forbidden(NEEDS_HTTPS.to_owned()));
    }
    let context = AuthenticationContext {
        image,
        tokens: None,
        wall_ms: clock::now_ms(),
        now: clock::monotonic(),
    };
    let authenticated = sasl.authenticate_http(header, context);
    authenticated.map(Some).map_err(|denied| {
        close_log::closed(
            peer.address,
            &format!("HTTP authentication failed: {denied}"),
        );
        Refusal::Unauthenticated(sasl.failure_delay)
    })
}
