//! Parses the text of files in `/proc` and in a cgroup's directory. Pure.

/// `USER_HZ`, the same on every machine that Linux runs on today.
pub const TICKS_PER_SECOND: f64 = 100.0;

const SEPARATORS: [char; 3] = [':', ' ', '\t'];

/// The rest of the line that begins with `name`, as in `model name : Xeon` or `sock 4096`.
pub fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let rest = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(SEPARATORS))?;
    Some(rest.trim_start_matches(SEPARATORS).trim_end())
}

/// The number with which a field begins.
pub fn number(text: &str, name: &str) -> Option<u64> {
    field(text, name)?.split_whitespace().next()?.parse().ok()
}

/// The bytes of a field such as `MemTotal:  24685568 kB`.
pub fn kib_as_bytes(text: &str, name: &str) -> Option<u64> {
    number(text, name)?.checked_mul(1024)
}

/// The fields that are used of the `stat` file of a process or a thread.
#[derive(Debug, Default, Clone, Copy, PartialEq)]
pub struct TaskStat {
    pub flags: u64,
    pub user_seconds: f64,
    pub system_seconds: f64,
}

impl TaskStat {
    pub fn parse(text: &str) -> Option<Self> {
        // The name may contain any character.
        let (_, after_name) = text.rsplit_once(')')?;
        let column = |index| after_name.split_whitespace().nth(index)?.parse().ok();
        let seconds = |ticks: u64| ticks as f64 / TICKS_PER_SECOND;
        Some(Self {
            flags: column(6)?,
            user_seconds: seconds(column(11)?),
            system_seconds: seconds(column(12)?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_found_by_its_whole_name() {
        let text = "model name\t: b c \nsock_throttled 1\nsock 2\nVmRSS:\t  3 kB";
        assert_eq!(field(text, "model name"), Some("b c"));
        assert_eq!(number(text, "sock"), Some(2));
        assert_eq!(kib_as_bytes(text, "VmRSS"), Some(3072));
        assert_eq!(field(text, "Vm"), None);
    }

    #[test]
    fn a_stat_line_is_read_whatever_the_name_holds() {
        let line = "7 (a) b) S 1 7 7 0 -1 4194304 1 2 3 4 250 150 0 0 20 0 3 0";
        let expected = TaskStat {
            flags: 4_194_304,
            user_seconds: 2.5,
            system_seconds: 1.5,
        };
        assert_eq!(TaskStat::parse(line), Some(expected));
        assert_eq!(TaskStat::parse("nothing"), None);
    }
}
