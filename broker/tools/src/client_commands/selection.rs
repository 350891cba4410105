//! Selects topics and groups by their names or by regular expressions. Shell.

use admin::cluster::Cluster;
use anyhow::{Result, ensure};

use crate::name_pattern::NamePattern;

/// Accepts the names that match one of the patterns, or all names if there is none.
pub(super) fn filter(patterns: &[String]) -> Result<impl Fn(&str) -> bool + use<>> {
    let pattern = (!patterns.is_empty())
        .then(|| NamePattern::any_of(patterns))
        .transpose()?;
    Ok(move |name: &str| {
        pattern
            .as_ref()
            .is_none_or(|pattern| pattern.is_match(name))
    })
}

/// Leaves out the internal topics.
pub(super) fn matching_topics(cluster: &mut Cluster, pattern: &NamePattern) -> Result<Vec<String>> {
    let mut topics = cluster.all_topics()?;
    topics.retain(|name, topic| !topic.is_internal && pattern.is_match(name));
    Ok(topics.into_keys().collect())
}

/// Fails if the texts are patterns and no topic matches.
pub(super) fn topics(
    cluster: &mut Cluster,
    texts: &[String],
    are_patterns: bool,
) -> Result<Vec<String>> {
    if !are_patterns {
        return Ok(texts.to_vec());
    }
    let names = matching_topics(cluster, &NamePattern::any_of(texts)?)?;
    ensure!(!names.is_empty(), "no topic matches");
    Ok(names)
}

/// Fails if the texts are patterns and no group matches.
pub(super) fn groups(
    cluster: &mut Cluster,
    texts: &[String],
    are_patterns: bool,
) -> Result<Vec<String>> {
    if !are_patterns {
        return Ok(texts.to_vec());
    }
    let pattern = NamePattern::any_of(texts)?;
    let names = cluster.groups()?.into_iter().map(|group| group.group_id);
    let names: Vec<_> = names.filter(|name| pattern.is_match(name)).collect();
    ensure!(!names.is_empty(), "no group matches");
    Ok(names)
}
