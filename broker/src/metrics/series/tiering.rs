//! Tiered storage metrics, summed over all topics. Pure.

use host::tally::Tally;

use super::Scrape;
use crate::metrics::exposition::Exposition;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let prefix = "kafka_server_brokertopicmetrics_remote";
    for (name, help, tally) in [
        (
            "copyrequests",
            "Number of segments copied to remote storage.",
            Tally::RemoteCopies,
        ),
        (
            "copybytes",
            "Bytes copied to remote storage.",
            Tally::RemoteCopyBytes,
        ),
        (
            "copyerrors",
            "Number of failed runs of a partition's tiering task.",
            Tally::RemoteCopyErrors,
        ),
        (
            "fetchrequests",
            "Number of reads from remote storage.",
            Tally::RemoteFetches,
        ),
        (
            "fetchbytes",
            "Bytes read from remote storage.",
            Tally::RemoteFetchBytes,
        ),
        (
            "fetcherrors",
            "Number of failed reads from remote storage.",
            Tally::RemoteFetchErrors,
        ),
        (
            "deleterequests",
            "Number of segments deleted from remote storage.",
            Tally::RemoteDeletes,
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
