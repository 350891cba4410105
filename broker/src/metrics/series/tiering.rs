//! Tiered storage metrics, summed over all topics. Pure.

use host::process_metrics::ProcessMetric;

use super::Scrape;
use crate::metrics::exposition::Exposition;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let prefix = "kafka_server_brokertopicmetrics_remote";
    for (name, help, tally) in [
        (
            "copyrequests",
            "Number of segments copied to remote storage.",
            ProcessMetric::RemoteCopies,
        ),
        (
            "copybytes",
            "Bytes copied to remote storage.",
            ProcessMetric::RemoteCopyBytes,
        ),
        (
            "copyerrors",
            "Number of failed copies and deletions of segments in tiered storage.",
            ProcessMetric::RemoteCopyErrors,
        ),
        (
            "fetchrequests",
            "Number of reads from remote storage.",
            ProcessMetric::RemoteFetches,
        ),
        (
            "fetchbytes",
            "Bytes read from remote storage.",
            ProcessMetric::RemoteFetchBytes,
        ),
        (
            "fetcherrors",
            "Number of failed reads from remote storage.",
            ProcessMetric::RemoteFetchErrors,
        ),
        (
            "deleterequests",
            "Number of segments deleted from remote storage.",
            ProcessMetric::RemoteDeletes,
        ),
    ] {
        out.one(
            &format!("{prefix}{name}_total {prefix}{name}persec"),
            help,
            scrape.tally(tally),
        );
    }
    out.one(
        &format!("{prefix}copylagbytes"),
        "Bytes in sealed segments that are waiting to be copied to remote storage.",
        scrape.sum(|shard| shard.copy_lag_bytes as f64),
    );
}
