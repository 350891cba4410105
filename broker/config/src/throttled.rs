//! Parses `leader.replication.throttled.replicas` and `follower.replication.throttled.replicas`.
//! Pure.

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ThrottledReplicas {
    All,
    /// Pairs of partition index and broker id.
    Some(Vec<(i32, i32)>),
}

impl ThrottledReplicas {
    /// Reads `*`, or `partition:broker` pairs; none if it is neither.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        if text == "*" {
            return Some(Self::All);
        }
        let number = |text: &str| text.parse::<i32>().ok().filter(|number| *number >= 0);
        let pair = |pair: &str| {
            let (partition, broker) = pair.trim().split_once(':')?;
            Some((number(partition)?, number(broker)?))
        };
        let pairs = text.split(',').filter(|_| !text.is_empty()).map(pair);
        pairs.collect::<Option<_>>().map(Self::Some)
    }

    pub fn contains(&self, partition: i32, broker: i32) -> bool {
        match self {
            Self::All => true,
            Self::Some(pairs) => pairs.contains(&(partition, broker)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_all_or_pairs() {
        let throttled = |text| ThrottledReplicas::parse(text).unwrap();
        assert!(throttled("*").contains(7, 2));
        assert!(throttled("0:1, 7:2").contains(7, 2));
        assert!(!throttled("0:1,7:2").contains(7, 1));
        assert_eq!(throttled(" "), ThrottledReplicas::Some(Vec::new()));
        for wrong in ["7", "7:", "a:b", "-1:2", "0:1,"] {
            assert_eq!(ThrottledReplicas::parse(wrong), None, "{wrong:?}");
        }
    }
}
