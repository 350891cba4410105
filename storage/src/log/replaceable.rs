//! A value that can be replaced while it is borrowed. Old values stay in memory, so it suits only
//! rare changes. Pure.

use std::cell::OnceCell;
use std::ops::Deref;

pub(super) struct Replaceable<T> {
    value: T,
    next: OnceCell<Box<Self>>,
}

impl<T> Replaceable<T> {
    pub(super) fn new(value: T) -> Self {
        Self {
            value,
            next: OnceCell::new(),
        }
    }

    pub(super) fn replace(&self, value: T) {
        self.last().next.get_or_init(|| Box::new(Self::new(value)));
    }

    fn last(&self) -> &Self {
        let mut last = self;
        while let Some(next) = last.next.get() {
            last = next;
        }
        last
    }
}

impl<T> Deref for Replaceable<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.last().value
    }
}
