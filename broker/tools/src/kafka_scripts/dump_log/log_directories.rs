//! Opens a segment together with its newest batches, which only the journals have until a checkpoint. Shell; read-only.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs;
use std::path::{self, Path, PathBuf};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use metadata::records::MetadataRecord;
use protocol::records::{DECOMPRESSED_BYTES_MAX, RecordIter, records_of};
use protocol::types::Uuid;
use quorum::log::metadata_log;
use storage::log::DirectoryTopic;
use storage::offline::{Journals, PartitionFiles, SegmentBytes};

use super::segment::{Segment, base_offset};

/// The journals of the log directories seen so far.
#[derive(Debug, Default)]
pub(super) struct LogDirectories(BTreeMap<PathBuf, Journals>);

impl LogDirectories {
    /// A file outside of a partition's directory, such as a copy, is read as it is.
    pub(super) fn open(&mut self, path: &Path) -> Result<Segment<'_>> {
        let content = match partition_of(path).zip(base_offset(path).ok()) {
            Some((partition, base)) => {
                let journals = self.journals(partition.dir.parent().unwrap_or(&partition.dir))?;
                SegmentBytes::with_journals(path, base, &partition, journals)
            }
            None => SegmentBytes::open(path),
        };
        Ok(Segment::new(content.context("cannot open the segment")?))
    }

    fn journals(&mut self, directory: &Path) -> Result<&Journals> {
        Ok(match self.0.entry(directory.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => {
                let journals = Journals::read(directory);
                let journals = journals.with_context(|| directory.display().to_string())?;
                for (path, reason) in &journals.unreadable {
                    let path = path.display();
                    errln!("The newest batches may be missing: cannot read {path}: {reason}");
                }
                unknown.insert(journals)
            }
        })
    }
}

/// A new partition has no directory before its first checkpoint, so its topic id comes from the metadata log.
fn partition_of(segment: &Path) -> Option<PartitionFiles> {
    let absolute = path::absolute(segment).ok()?;
    let directory = absolute.parent()?;
    if let Ok(directory) = directory.canonicalize() {
        let partition = PartitionFiles::read(&directory, None).ok();
        return partition.filter(|partition| matches!(partition.topic_id, DirectoryTopic::Is(_)));
    }
    let (topic, _) = directory.file_name()?.to_str()?.rsplit_once('-')?;
    let topic_id = topic_id(&directory.with_file_name(metadata_log::DIRECTORY), topic).ok()??;
    let mut partition = PartitionFiles::read(directory, Some(topic_id)).ok()?;
    partition.topic_id = DirectoryTopic::Is(topic_id);
    Some(partition)
}

/// The id of the newest topic with this name.
fn topic_id(metadata_directory: &Path, name: &str) -> Result<Option<Uuid>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(metadata_directory)? {
        let path = entry?.path();
        let extension = path.extension().unwrap_or_default();
        if extension == "checkpoint" || extension == "log" {
            files.push((extension == "log", path));
        }
    }
    // Snapshots first, and the oldest of each kind first.
    files.sort();
    let mut newest = None;
    for (_, path) in files {
        let mut segment = Segment::new(SegmentBytes::open(&path)?);
        let mut position = 0;
        while let Some(header) = segment.header_at(position)? {
            let batch = segment.read(position, header.size_bytes())?;
            position += batch.len() as u64;
            for record in RecordIter::new(&records_of(&batch, &header, DECOMPRESSED_BYTES_MAX)?) {
                let value = Bytes::copy_from_slice(record?.value.unwrap_or_default());
                if let Ok(MetadataRecord::Topic(topic)) = MetadataRecord::decode(value)
                    && topic.name == name
                {
                    newest = Some(topic.topic_id);
                }
            }
        }
    }
    Ok(newest)
}
