//! The recommended kernel settings, and the files that apply them at boot. Pure.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

/// The largest fetch that a follower sends by default.
const TCP_BUFFER_BYTES: u64 = 32 << 20;
const HEADER: &str = "# Written by `millrace tune --persist`, which replaces this file.\n";
/// It sorts before `99-sysctl.conf`, so an administrator's own values win.
const SYSCTL_FILE: &str = "etc/sysctl.d/60-millrace.conf";
const TMPFILES_FILE: &str = "etc/tmpfiles.d/millrace-tuning.conf";

pub(super) struct Sysctl {
    pub(super) name: &'static str,
    /// Of a value with several numbers, this and `recommended` concern the last, which is the maximum.
    acceptable: Range<u64>,
    recommended: u64,
    pub(super) reason: &'static str,
}

pub(super) static SYSCTLS: [Sysctl; 5] = [
    Sysctl {
        name: "vm.swappiness",
        acceptable: 0..11,
        recommended: 1,
        reason: "a shard that waits for swap holds up all its clients",
    },
    Sysctl {
        name: "net.core.somaxconn",
        acceptable: 4096..u64::MAX,
        recommended: 4096,
        reason: "after a restart all clients connect at once, and wait in this queue to be accepted",
    },
    Sysctl {
        name: "net.ipv4.tcp_max_syn_backlog",
        acceptable: 4096..u64::MAX,
        recommended: 4096,
        reason: "after a restart all clients connect at once, and their handshakes wait in this queue",
    },
    Sysctl {
        name: "net.ipv4.tcp_wmem",
        acceptable: TCP_BUFFER_BYTES..u64::MAX,
        recommended: TCP_BUFFER_BYTES,
        reason: "on a long link, a leader sends a follower at most one buffer in each round trip",
    },
    Sysctl {
        name: "net.ipv4.tcp_rmem",
        acceptable: TCP_BUFFER_BYTES..u64::MAX,
        recommended: TCP_BUFFER_BYTES,
        reason: "on a long link, a follower receives at most one buffer in each round trip",
    },
];

impl Sysctl {
    /// `None` if the current value is acceptable.
    pub(super) fn recommended_for(&self, current: &str) -> Option<String> {
        let (kept, last) = current.split_at(current.rfind(' ').map_or(0, |space| space + 1));
        let is_acceptable = self.acceptable.contains(&last.parse().ok()?);
        (!is_acceptable).then(|| format!("{kept}{}", self.recommended))
    }
}

/// A kernel setting and its current value.
pub(super) struct KernelSetting {
    pub(super) file: PathBuf,
    pub(super) current: String,
    /// The recommended value, or `None` if the current one is acceptable.
    pub(super) recommended: Option<String>,
    pub(super) reason: &'static str,
    /// `None` if the choice is best left to the kernel on this machine.
    pub(super) persistence: Option<Persistence>,
}

/// What applies a setting at boot.
pub(super) enum Persistence {
    Sysctl(&'static str),
    Tmpfiles,
    /// A rule that turns off the I/O scheduler of a disk.
    Udev(Disk),
}

pub(super) struct Disk {
    /// The kernel's name, which may be another after a reboot.
    pub(super) name: String,
    /// Attributes in sysfs that do not change, with their values.
    pub(super) identifiers: Vec<(&'static str, String)>,
}

impl Disk {
    fn udev_match(&self) -> String {
        // udev reads other characters as patterns or escapes.
        let is_plain =
            |character: char| character.is_ascii_alphanumeric() || " .:_-".contains(character);
        let mut identifiers = self.identifiers.iter();
        match identifiers.find(|(_, value)| !value.is_empty() && value.chars().all(is_plain)) {
            Some((attribute, value)) => format!("ATTRS{{{attribute}}}==\"{value}\""),
            None => format!("KERNEL==\"{}\"", self.name),
        }
    }
}

/// The text of each file, by its path below the root. Acceptable values are included, since they may come from
/// `tune --apply` and be lost at the next boot.
pub(super) fn boot_files(settings: &[KernelSetting]) -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    for setting in settings {
        let value = setting.recommended.as_ref().unwrap_or(&setting.current);
        let (path, line) = match &setting.persistence {
            None => continue,
            Some(Persistence::Sysctl(name)) => {
                (SYSCTL_FILE.to_owned(), format!("{name} = {value}\n"))
            }
            Some(Persistence::Tmpfiles) => (
                TMPFILES_FILE.to_owned(),
                format!("w {} - - - - {value}\n", setting.file.display()),
            ),
            // One file for each disk, so that a run for another data directory adds to it.
            Some(Persistence::Udev(disk)) => (
                format!("etc/udev/rules.d/90-millrace-{}.rules", disk.name),
                format!(
                    "ACTION==\"add|change\", SUBSYSTEM==\"block\", ENV{{DEVTYPE}}==\"disk\", {}, ATTR{{queue/scheduler}}=\"none\"\n",
                    disk.udev_match()
                ),
            ),
        };
        let text = files.entry(path).or_insert_with(|| HEADER.to_owned());
        text.push_str(&line);
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_maximum_that_is_too_low_is_raised() {
        let [swappiness, .., receive] = &SYSCTLS;
        assert_eq!(swappiness.recommended_for("60").unwrap(), "1");
        assert_eq!(swappiness.recommended_for("10"), None);
        let raised = receive.recommended_for("4096 131072 6291456");
        assert_eq!(raised.unwrap(), "4096 131072 33554432");
        assert_eq!(receive.recommended_for("4096 131072 67108864"), None);
        assert_eq!(receive.recommended_for(""), None);
    }

    #[test]
    fn a_disk_is_matched_by_an_identifier_that_udev_reads_literally() {
        let matched = |wwid: &str| {
            let (name, identifiers) = ("sda".to_owned(), vec![("wwid", wwid.to_owned())]);
            Disk { name, identifiers }.udev_match()
        };
        assert_eq!(matched("eui.01"), r#"ATTRS{wwid}=="eui.01""#);
        for unusable in ["", "a*", "a\", RUN+=\"b"] {
            assert_eq!(matched(unusable), r#"KERNEL=="sda""#);
        }
    }
}
