//! Metrics of conditions that need an operator before they cause failures: voters, certificates, reassignments and
//! replication throttles. Pure.

use console::Names;
use host::process_metrics::ProcessMetric;

use crate::metrics::exposition::Exposition;
use crate::metrics::series::Scrape;

/// The rate that means no limit.
const UNLIMITED: u64 = i64::MAX.unsigned_abs();

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    certificates(scrape, out);
    if scrape.settings.cluster.has_controller {
        voters(scrape, out);
    }
    if scrape.settings.cluster.has_broker {
        replication(scrape, out);
        let are_hidden = out.names == Names::Hidden;
        out.one(
            "millrace_metrics_names_hidden",
            "1 if this response lacks the series that name topics, groups, users or clients, because the request had no credentials.",
            are_hidden.into(),
        );
    }
}

fn certificates(scrape: &Scrape<'_>, out: &mut Exposition) {
    let listeners = scrape
        .settings
        .listeners
        .iter()
        .zip(&scrape.security.listeners);
    out.many(
        "millrace_tls_certificate_expiry_timestamp_seconds",
        "When a certificate in a listener's key store or trust store expires, in seconds since the epoch.",
        |family| {
            for (listener, secured) in listeners {
                for expiry in secured.tls.iter().flat_map(|tls| &tls.expiries) {
                    family.add(
                        &[
                            ("listener", &listener.endpoint.name),
                            ("store", &expiry.store.name()),
                            ("subject", &expiry.subject),
                        ],
                        expiry.not_after as f64,
                    );
                }
            }
        },
    );
}

fn voters(scrape: &Scrape<'_>, out: &mut Exposition) {
    out.one(
        "kafka_server_raftmetrics_number_of_voters kafka_server_raft_metrics_number_of_voters",
        "Number of voters of the metadata quorum.",
        scrape.tally(ProcessMetric::QuorumVoters),
    );
    out.one(
        "millrace_quorum_missing_voters",
        "Number of voters that have not fetched for 10 s. Only the quorum leader counts them.",
        scrape.tally(ProcessMetric::QuorumMissingVoters),
    );
}

fn replication(scrape: &Scrape<'_>, out: &mut Exposition) {
    out.one(
        "millrace_reassignment_remaining_bytes",
        "Estimated bytes that the new replicas of the partitions that this broker leads have yet to copy.",
        scrape.sum(|shard| shard.reassignment_bytes_left).round(),
    );
    let settings = &scrape.settings.replication;
    out.many(
        "millrace_replication_throttle_bytes_per_second",
        "The replication throttle of this broker as leader and as follower; 0 if there is none.",
        |family| {
            for (role, rate) in [
                ("leader", settings.leader_rate),
                ("follower", settings.follower_rate),
            ] {
                family.add(
                    &[("role", &role)],
                    if rate < UNLIMITED { rate as f64 } else { 0.0 },
                );
            }
        },
    );
}
