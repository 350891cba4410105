//! The partitions of a topic, each shared by all images in which it is unchanged. Pure.

use std::ops::Index;
use std::sync::Arc;

use crate::image::{ChangedAt, PartitionImage};

/// The index is the partition's number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partitions {
    all: Vec<Arc<PartitionImage>>,
    /// When a partition was last added or got other replicas.
    pub(crate) assigned_at: ChangedAt,
}

impl Partitions {
    pub fn len(&self) -> usize {
        self.all.len()
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn get(&self, index: usize) -> Option<&PartitionImage> {
        self.all.get(index).map(Arc::as_ref)
    }

    pub fn first(&self) -> Option<&PartitionImage> {
        self.get(0)
    }

    pub fn iter(&self) -> Iter<'_> {
        Iter(self.all.iter())
    }

    /// Copies the partition if another image shares it.
    pub(crate) fn get_mut(&mut self, index: usize) -> Option<&mut PartitionImage> {
        self.all.get_mut(index).map(Arc::make_mut)
    }

    pub(crate) fn replace(&mut self, index: usize, partition: PartitionImage) {
        self.all[index] = Arc::new(partition);
    }

    pub(crate) fn push(&mut self, partition: PartitionImage) {
        self.all.push(Arc::new(partition));
    }
}

impl Index<usize> for Partitions {
    type Output = PartitionImage;

    fn index(&self, index: usize) -> &PartitionImage {
        &self.all[index]
    }
}

impl FromIterator<PartitionImage> for Partitions {
    fn from_iter<I: IntoIterator<Item = PartitionImage>>(partitions: I) -> Self {
        Self {
            all: partitions.into_iter().map(Arc::new).collect(),
            assigned_at: ChangedAt::default(),
        }
    }
}

impl<'a> IntoIterator for &'a Partitions {
    type Item = &'a PartitionImage;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

#[derive(Clone, Debug)]
pub struct Iter<'a>(std::slice::Iter<'a, Arc<PartitionImage>>);

impl<'a> Iterator for Iter<'a> {
    type Item = &'a PartitionImage;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next().map(Arc::as_ref)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}
