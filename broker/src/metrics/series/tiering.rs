//! The remote tier, for all topics together. Pure.

use super::Scrape;
use crate::metrics::exposition::Exposition;
use crate::metrics::tally::Tally;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let prefix = "kafka_server_brokertopicmetrics_remote";
    for (name, help, tally) in [
        ("copyrequests", "Segments copied.", Tally::RemoteCopies),
        ("copybytes", "Their bytes.", Tally::RemoteCopyBytes),
        (
            "copyerrors",
            "Failed rounds of a partition.",
            Tally::RemoteCopyErrors,
        ),
        ("fetchrequests", "Reads.", Tally::RemoteFetches),
        ("fetchbytes", "Their bytes.", Tally::RemoteFetchBytes),
        ("fetcherrors", "Failed reads.", Tally::RemoteFetchErrors),
        ("deleterequests", "Segments deleted.", Tally::RemoteDeletes),
    ] {
        out.one(
            &format!("{prefix}{name}_total {prefix}{name}persec"),
            help,
            scrape.tally(tally),
        );
    }
    out.one(
        &format!("{prefix}copylagbytes"),
        "Sealed segments that wait to be copied.",
        scrape.sum(|it| it.copy_lag_bytes as f64),
    );
}
