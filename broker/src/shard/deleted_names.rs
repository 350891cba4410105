//! The names of the topics that were deleted a short time ago. Pure; time is a parameter.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::TopicImage;

/// Longer than a producer retries a batch by default.
const KEPT_FOR: Duration = Duration::from_mins(10);
const NAMES_MAX: usize = 1 << 12;

#[derive(Debug, Default)]
pub(crate) struct DeletedNames(VecDeque<(Arc<str>, Duration)>);

impl DeletedNames {
    pub(crate) fn add(&mut self, topics: &[Arc<TopicImage>], now: Duration) {
        for topic in topics {
            if self.0.len() == NAMES_MAX {
                self.0.pop_front();
            }
            self.0.push_back((Arc::clone(&topic.name), now));
        }
    }

    pub(crate) fn contains(&self, name: &str, now: Duration) -> bool {
        let mut recent = self
            .0
            .iter()
            .rev()
            .take_while(|(_, at)| now < *at + KEPT_FOR);
        recent.any(|(deleted, _)| &**deleted == name)
    }
}
