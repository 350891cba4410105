//! The name by which a running node shows its id and its roles to `kafka-server-stop`. Pure.
//!
//! A command line cannot tell: client commands run the same binary, and settings also come from the environment. So a
//! node keeps an empty in-memory file open, whose name is visible in `/proc/PID/fd`.

const PREFIX: &str = "millrace-node";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Marker {
    pub(super) node_id: i32,
    pub(super) has_broker: bool,
    pub(super) has_controller: bool,
}

impl Marker {
    pub(super) fn file_name(self) -> String {
        format!(
            "{PREFIX} id={} broker={} controller={}",
            self.node_id, self.has_broker, self.has_controller
        )
    }

    /// Parses the target of a link in `/proc/PID/fd`.
    pub(super) fn from_link(target: &str) -> Option<Self> {
        let name = target.strip_prefix("/memfd:")?.strip_prefix(PREFIX)?;
        let mut words = name.strip_prefix(' ')?.split(' ');
        Some(Self {
            node_id: words.next()?.strip_prefix("id=")?.parse().ok()?,
            has_broker: words.next()?.strip_prefix("broker=")?.parse().ok()?,
            has_controller: words.next()?.strip_prefix("controller=")?.parse().ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_in_memory_file_with_the_name_is_a_marker() {
        let marker = Marker {
            node_id: 7,
            has_broker: false,
            has_controller: true,
        };
        let name = marker.file_name();
        let link = format!("/memfd:{name} (deleted)");
        assert_eq!(Marker::from_link(&link), Some(marker));
        assert_eq!(Marker::from_link(&format!("/tmp/memfd:{name}")), None);
        assert_eq!(Marker::from_link("/memfd:millrace-node (deleted)"), None);
    }
}
