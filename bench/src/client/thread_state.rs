//! What the producers and consumers of one thread share, as the users of one Java client do. Pure.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use runtime::ring::Ring;

use super::cluster::Topic;
use super::compression_ratio::CompressionRatio;
use super::connector::Connector;
use super::leaders::Leaders;

/// The number of distinct messages that a thread shows.
const MESSAGES_MAX: usize = 100;

#[derive(Debug)]
pub(crate) struct ThreadState {
    pub(crate) leaders: Leaders,
    /// By topic.
    pub(crate) compression_ratios: Vec<Rc<CompressionRatio>>,
    shown: RefCell<BTreeSet<String>>,
}

impl ThreadState {
    pub(crate) fn new(ring: &Ring, connector: &Connector, topics: &[Topic]) -> Self {
        Self {
            leaders: Leaders::new(ring.clone(), connector.clone(), topics),
            compression_ratios: topics.iter().map(|_| Rc::default()).collect(),
            shown: RefCell::default(),
        }
    }

    /// Whether to show a message. Hundreds of clients may meet the same error.
    pub(crate) fn is_new(&self, message: &str) -> bool {
        let mut shown = self.shown.borrow_mut();
        shown.len() < MESSAGES_MAX && shown.insert(message.to_owned())
    }
}
