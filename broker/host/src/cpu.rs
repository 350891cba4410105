//! The CPU quota of the process's cgroup. Shell.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::cgroup;

/// The CPU quota of a cgroup.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Quota {
    pub cores: f64,
    /// The total length of the periods in which the quota ran out.
    pub exhausted: Duration,
}

/// The lowest quota of the process's cgroup and its ancestors.
pub fn quota() -> Option<Quota> {
    quota_below(Path::new("/"))
}

fn quota_below(root: &Path) -> Option<Quota> {
    let directories = cgroup::directories(root, "cpu").into_iter();
    let quotas = directories.filter_map(|directory| read_quota(&directory));
    quotas.min_by(|one, other| one.cores.total_cmp(&other.cores))
}

/// Without a quota, cgroup v2 has `max` and v1 has `-1`.
fn read_quota(directory: &Path) -> Option<Quota> {
    let read = |name| fs::read_to_string(directory.join(name)).ok();
    let limit = read("cpu.max")
        .or_else(|| Some(read("cpu.cfs_quota_us")? + &read("cpu.cfs_period_us")?))?;
    let mut micros = limit.split_whitespace().map(str::parse::<u64>);
    let (quota, period) = (micros.next()?.ok()?, micros.next()?.ok()?);
    let stat = read("cpu.stat")?;
    let mut lines = stat.lines();
    let periods = lines.find_map(|line| line.strip_prefix("nr_throttled "))?;
    Some(Quota {
        cores: quota as f64 / period as f64,
        exhausted: Duration::from_micros(period.saturating_mul(periods.parse().ok()?)),
    })
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    const STAT: &str = "nr_periods 90\nnr_throttled 30\nthrottled_usec 7\n";

    fn quota_with(cgroups: &str, files: &[(&str, &str)]) -> Option<(f64, u64)> {
        let root = tempfile::tempdir().unwrap();
        let write = |path: PathBuf, text| {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        write(root.path().join("proc/self/cgroup"), cgroups);
        for (path, text) in files {
            write(root.path().join("sys/fs/cgroup").join(path), *text);
        }
        quota_below(root.path()).map(|quota| (quota.cores, quota.exhausted.as_secs()))
    }

    #[test]
    fn the_lowest_quota_of_version_2_counts() {
        let files = [
            ("a/b/c/cpu.max", "max 100000\n"),
            ("a/b/cpu.max", "400000 100000\n"),
            ("a/b/cpu.stat", "nr_throttled 0\n"),
            ("a/cpu.max", "150000 100000\n"),
            ("a/cpu.stat", STAT),
        ];
        assert_eq!(quota_with("0::/a/b/c\n", &files), Some((1.5, 3)));
        assert_eq!(quota_with("0::/other\n", &files), None);
    }

    #[test]
    fn a_container_of_version_1_has_its_quota_at_the_top() {
        let with = |quota| {
            let files = [
                ("cpu/cpu.cfs_quota_us", quota),
                ("cpu/cpu.cfs_period_us", "100000\n"),
                ("cpu/cpu.stat", STAT),
            ];
            quota_with("3:cpuset:/x\n2:cpu,cpuacct:/docker/1\n", &files)
        };
        assert_eq!(with("50000\n"), Some((0.5, 3)));
        assert_eq!(with("-1\n"), None);
    }
}
