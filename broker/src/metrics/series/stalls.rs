//! Background work that makes no progress. Pure.

use super::Scrape;
use crate::metrics::exposition::Exposition;
use crate::shard::stalls::StallKind;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let help = "Partitions for which an activity has made no progress for five seconds or more.";
    out.many("millrace_stalled_partitions", help, |family| {
        for kind in StallKind::ALL {
            let stalled = scrape.sum(|shard| shard.stalled[kind as usize] as f64);
            family.add(&[("activity", &kind.name())], stalled);
        }
    });
}
