//! The names of the levels of `metadata.version`. Pure.

/// The level of the first name.
pub const OLDEST: i16 = 7;
/// The levels of `metadata.version` by Kafka's names. A release without `-IV` means its highest
/// level.
pub const NAMES: [&str; 27] = [
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2",
    "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0",
    "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0",
    "4.4-IV0", "4.4-IV1", "4.4-IV2",
];

/// The name of a level of `metadata.version`.
pub fn name_of(level: i16) -> &'static str {
    let index = usize::try_from(level - OLDEST).ok();
    index.and_then(|index| NAMES.get(index)).unwrap_or(&"?")
}

/// Parses a release name into a level of `metadata.version`.
///
/// # Errors
/// The name is unknown. The message lists the supported names.
pub fn level_of(release: &str) -> Result<i16, String> {
    // The patch version is ignored: 3.9.1 means 3.9.
    let key = match release.match_indices('.').nth(1) {
        Some((end, _)) => &release[..end],
        None => release,
    };
    let is_meant = |name: &str| {
        name == key
            || name
                .split_once("-IV")
                .is_some_and(|(prefix, _)| prefix == key)
    };
    let levels = (OLDEST..).zip(NAMES);
    let meant = levels.filter(|(_, name)| is_meant(name)).last();
    meant.map(|(level, _)| level).ok_or_else(|| {
        let names = NAMES.join(", ");
        format!("Unknown metadata.version '{release}'. Supported metadata.version are: {names}")
    })
}
