//! The cumulative resource usage of a process, read from /proc. Shell. CPU time comes in ticks of 10 ms.

use std::fs;
use std::io;
use std::iter::Sum;
use std::ops::{Add, Sub};

use host::proc_text::{TaskStat, kib_as_bytes, number};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Cost {
    pub(crate) user_seconds: f64,
    pub(crate) system_seconds: f64,
    /// CPU time from metrics, which do not split it into user and system time.
    pub(crate) scraped_seconds: f64,
    pub(crate) rss_bytes: u64,
    pub(crate) peak_rss_bytes: u64,
    /// Summed over the threads that are still alive.
    pub(crate) voluntary_switches: u64,
    pub(crate) involuntary_switches: u64,
    /// From and to storage, not the page cache.
    pub(crate) read_bytes: u64,
    pub(crate) written_bytes: u64,
}

impl Cost {
    pub(crate) fn cpu_seconds(&self) -> f64 {
        self.user_seconds + self.system_seconds + self.scraped_seconds
    }

    /// The cores that this CPU time keeps busy for `nanos`.
    pub(crate) fn cores(&self, nanos: u64) -> f64 {
        self.cpu_seconds() / (nanos as f64 / 1e9).max(1e-3)
    }

    /// Reads the resource usage of a process.
    ///
    /// # Errors
    /// The process does not exist, or belongs to another user.
    pub(crate) fn of(pid: u32) -> io::Result<Self> {
        let read = |name: &str| fs::read_to_string(format!("/proc/{pid}/{name}"));
        let field = |text: &str, name| number(text, name).unwrap_or(0);
        let stat = TaskStat::parse(&read("stat")?).unwrap_or_default();
        let status = read("status")?;
        // This file is unreadable for another user's process.
        let io = read("io").unwrap_or_default();
        let mut cost = Self {
            user_seconds: stat.user_seconds,
            system_seconds: stat.system_seconds,
            rss_bytes: kib_as_bytes(&status, "VmRSS").unwrap_or(0),
            peak_rss_bytes: kib_as_bytes(&status, "VmHWM").unwrap_or(0),
            read_bytes: field(&io, "read_bytes"),
            written_bytes: field(&io, "write_bytes"),
            ..Self::default()
        };
        for thread in fs::read_dir(format!("/proc/{pid}/task"))?.flatten() {
            let status = fs::read_to_string(thread.path().join("status")).unwrap_or_default();
            cost.voluntary_switches += field(&status, "voluntary_ctxt_switches");
            cost.involuntary_switches += field(&status, "nonvoluntary_ctxt_switches");
        }
        Ok(cost)
    }
}

/// The usage between two samples. Memory figures are those of the later sample.
impl Sub for Cost {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        Self {
            user_seconds: (self.user_seconds - earlier.user_seconds).max(0.0),
            system_seconds: (self.system_seconds - earlier.system_seconds).max(0.0),
            scraped_seconds: (self.scraped_seconds - earlier.scraped_seconds).max(0.0),
            voluntary_switches: self
                .voluntary_switches
                .saturating_sub(earlier.voluntary_switches),
            involuntary_switches: self
                .involuntary_switches
                .saturating_sub(earlier.involuntary_switches),
            read_bytes: self.read_bytes.saturating_sub(earlier.read_bytes),
            written_bytes: self.written_bytes.saturating_sub(earlier.written_bytes),
            ..self
        }
    }
}

/// The usage of two processes together.
impl Add for Cost {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            user_seconds: self.user_seconds + other.user_seconds,
            system_seconds: self.system_seconds + other.system_seconds,
            scraped_seconds: self.scraped_seconds + other.scraped_seconds,
            rss_bytes: self.rss_bytes.saturating_add(other.rss_bytes),
            peak_rss_bytes: self.peak_rss_bytes + other.peak_rss_bytes,
            voluntary_switches: self.voluntary_switches + other.voluntary_switches,
            involuntary_switches: self.involuntary_switches + other.involuntary_switches,
            read_bytes: self.read_bytes.saturating_add(other.read_bytes),
            written_bytes: self.written_bytes.saturating_add(other.written_bytes),
        }
    }
}

impl Sum for Cost {
    fn sum<I: Iterator<Item = Self>>(costs: I) -> Self {
        costs.fold(Self::default(), Add::add)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_is_read_for_this_process_and_fails_for_a_missing_one() {
        let cost = Cost::of(std::process::id()).unwrap();
        assert!(cost.rss_bytes > 0 && cost.peak_rss_bytes >= cost.rss_bytes);
        assert!(Cost::of(u32::MAX).is_err());
    }
}
