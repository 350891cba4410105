//! A time in which a thread did not look for new work, and what it did instead. Pure.

use std::time::Duration;

use crate::thread_times::ThreadTimes;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StallKind {
    Computing,
    /// The thread slept in a system call or a page fault, or was stopped.
    Blocked,
    WaitingForCore,
}

impl StallKind {
    pub const ALL: [Self; 3] = [Self::Computing, Self::Blocked, Self::WaitingForCore];

    pub fn name(self) -> &'static str {
        match self {
            Self::Computing => "computing",
            Self::Blocked => "blocked",
            Self::WaitingForCore => "waiting_for_core",
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Stall {
    pub length: Duration,
    /// The longest step: a task, or a part of the event loop.
    pub task: &'static str,
    pub task_time: Duration,
    /// They may include a little of the time before it.
    pub(super) times: ThreadTimes,
}

impl Stall {
    /// The times of all kinds add up to the length.
    pub fn time_of(&self, kind: StallKind) -> Duration {
        let cpu = self.times.cpu.min(self.length);
        let busy = self.times.busy().min(self.length);
        match kind {
            StallKind::Computing => cpu,
            StallKind::Blocked => self.length - busy,
            StallKind::WaitingForCore => busy - cpu,
        }
    }

    /// What it mostly was.
    pub fn kind(&self) -> StallKind {
        let longest = StallKind::ALL
            .into_iter()
            .max_by_key(|kind| self.time_of(*kind));
        longest.unwrap_or(StallKind::Blocked)
    }
}

/// The function in the name of a future's or a closure's type, without its type arguments.
pub(super) fn function_of(type_name: &str) -> &str {
    let mut before_brackets = type_name.match_indices('<').map(|(at, _)| &type_name[..at]);
    let generic = before_brackets.find(|path| path.ends_with(char::is_alphanumeric));
    generic
        .unwrap_or(type_name)
        .trim_end_matches("::{{closure}}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_is_named_by_its_function() {
        assert_eq!(
            function_of("a::each<b::<impl C>::d>::{{closure}}"),
            "a::each"
        );
        assert_eq!(function_of("b::<impl C>::d::{{closure}}"), "b::<impl C>::d");
    }

    #[test]
    fn a_stall_is_of_the_kind_that_took_longest() {
        let ms = Duration::from_millis;
        for (cpu, core_wait, kind) in [
            (101, 1, StallKind::Computing),
            (30, 30, StallKind::Blocked),
            (40, 62, StallKind::WaitingForCore),
        ] {
            let times = ThreadTimes {
                cpu: ms(cpu),
                core_wait: ms(core_wait),
            };
            let stall = Stall {
                length: ms(100),
                task: "",
                task_time: ms(90),
                times,
            };
            assert_eq!(stall.kind(), kind);
            let parts = StallKind::ALL.map(|kind| stall.time_of(kind));
            assert_eq!(parts.iter().sum::<Duration>(), stall.length);
        }
    }
}
