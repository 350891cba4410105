//! Words why a plan by traffic is empty, or leaves a broker above the tolerance. Pure.

use planner::{Hindrance, IDLE_RATE, Measure, Uneven};

use crate::state::ClusterState;

pub(super) fn uneven(state: &ClusterState, uneven: &Uneven) -> String {
    let verb = match uneven.measure {
        Measure::Written => "writes",
        Measure::Sent => "sends",
    };
    let reason = match uneven.hindrance {
        Hindrance::HotPartition(index) => format!(
            "partition {} alone has more than a broker's share; spread its records over more partitions",
            state.partitions[index].name()
        ),
        Hindrance::DiskLimit => String::from("the other brokers would exceed the disk limit"),
        Hindrance::Placement => String::from(
            "no move was found that clearly helps; look for racks of unequal size, cordoned brokers, excluded topics, or too few partitions with traffic",
        ),
    };
    format!(
        "broker {} still {verb} {:.2} times the mean: {reason}",
        uneven.broker, uneven.times_mean
    )
}

pub(super) fn nothing_to_do(is_idle: bool, tolerance_percent: u8) -> String {
    if is_idle {
        format!(
            "nothing to do: no broker writes or sends {} KiB/s; measure under the usual load, or balance without --by-traffic",
            IDLE_RATE / 1024.0
        )
    } else {
        format!(
            "nothing to do: no broker writes or sends more than {tolerance_percent} % above the mean"
        )
    }
}
