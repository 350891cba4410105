//! The list of the brokers in maintenance, which lead a partition only if no other replica can. Pure.

use crate::setting::list_elements;

/// A cluster-wide list, rather than a flag of each broker: any broker can describe it and change it, also for a broker
/// that is down, and a controller that does not know it refuses to append to it.
pub const MAINTENANCE_BROKERS: &str = "millrace.maintenance.brokers";

/// Invalid elements, which Apache Kafka's controller stores unchecked, are left out.
pub fn broker_ids(list: &str) -> Vec<i32> {
    list_elements(list).filter_map(broker_id).collect()
}

pub(crate) fn is_valid(list: &str) -> bool {
    list_elements(list).all(|element| broker_id(element).is_some())
}

/// An id has one spelling, because elements are subtracted as text.
fn broker_id(element: &str) -> Option<i32> {
    let id = element.parse::<i32>().ok()?;
    (id >= 0 && id.to_string() == element).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_ids_are_valid() {
        assert!(is_valid("") && is_valid("0, 12"));
        for invalid in ["a", "-1", "+1", "01", "1;2"] {
            assert!(!is_valid(invalid), "{invalid}");
        }
        assert_eq!(broker_ids("3,a, 1"), [3, 1]);
    }
}
