//! Parses the ISO 8601 durations of Kafka's settings and scripts. Pure; `units` has Millrace's own form.

use std::time::Duration;

/// The designators before and after the `T`, in their order, each with its length in seconds.
const DATE_UNITS: &[(char, f64)] = &[('D', 86_400.0)];
const TIME_UNITS: &[(char, f64)] = &[('H', 3600.0), ('M', 60.0), ('S', 1.0)];

/// Parses `PnDTnHnMn.nS`, in upper case, into milliseconds. Every component is optional.
pub fn parse_ms(text: &str) -> Option<i64> {
    let components = text.strip_prefix('P')?;
    let (date, time) = components.split_once('T').unwrap_or((components, ""));
    let mut seconds = 0.0;
    for (mut rest, units) in [(date, DATE_UNITS), (time, TIME_UNITS)] {
        for (designator, unit_seconds) in units {
            if let Some((number, after)) = rest.split_once(*designator) {
                seconds += number.parse::<f64>().ok()? * unit_seconds;
                rest = after;
            }
        }
        if !rest.is_empty() {
            return None;
        }
    }
    let duration = Duration::try_from_secs_f64(seconds).ok()?;
    duration.as_millis().try_into().ok()
}
