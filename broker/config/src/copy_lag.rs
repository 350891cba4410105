//! How long a sealed segment waits before it is copied to remote storage: `remote.copy.lag.ms` and
//! `remote.copy.lag.bytes`. Pure.

/// A segment is due when either limit is reached. `None` is never reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyLag {
    pub ms: Option<u64>,
    pub bytes: Option<u64>,
}

impl CopyLag {
    /// `age_ms` is the age of the segment's newest record, and `newer_bytes` the size of the log after the segment.
    /// A timestamp in the future does not delay the copy.
    pub fn is_due(self, age_ms: i64, newer_bytes: u64) -> bool {
        let is_old = |lag| u64::try_from(age_ms).ok().is_none_or(|age| age >= lag);
        self.ms.is_some_and(is_old) || self.bytes.is_some_and(|lag| newer_bytes >= lag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_is_due_when_either_limit_is_reached() {
        let lag = |ms, bytes| CopyLag { ms, bytes };
        assert!(lag(Some(0), None).is_due(0, 0) && lag(None, Some(0)).is_due(0, 0));
        let both = lag(Some(100), Some(50));
        assert!(!both.is_due(99, 49));
        assert!(both.is_due(100, 0) && both.is_due(0, 50) && both.is_due(-1, 0));
        assert!(!lag(None, None).is_due(i64::MAX, u64::MAX));
    }
}
