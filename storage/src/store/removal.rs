//! Removes the files of deleted segments and logs, one at a time and in small steps. Shell.
//!
//! On a file system mounted with `discard`, freeing space stalls all writes to the disk: for half a
//! second if a gigabyte is unlinked at once, but only for milliseconds per step.

use std::io;
use std::path::Path;
use std::time::Duration;

use protocol::types::Uuid;

use super::Store;
use crate::log::partition_dir::own_files;
use runtime::clock;
use runtime::ring::{Feature, File, FileOptions, Ring};
use runtime::tasks;

/// The bytes freed per step; files are truncated at multiples of it. A slow client's socket may
/// still hold cached pieces of the file from `sendfile`, and the kernel zeroes the truncated part
/// of such a piece. A piece is never larger than this and is aligned to its size, so none is split.
const STEP_BYTES: u64 = 2 << 20;
/// A step that is faster than this does not delay writes.
const SHORT: Duration = Duration::from_millis(1);
/// How many deleted topics are remembered. They are needed only briefly, until their directories
/// are gone. The directory of a forgotten topic would be set aside instead of removed.
const DELETED_TOPICS_MAX: usize = 65_536;

impl Store {
    /// Removes a file that will not be opened again. Readers that have it open keep its data.
    ///
    /// # Errors
    /// As unlink(2), but for ENOENT.
    pub(crate) async fn remove_file(&self, path: &Path) -> io::Result<()> {
        let _turn = self.file_work.removing.acquire().await;
        // On a full disk the space is needed now, and there are no writes to delay.
        if !self.lacks_space()
            && let Err(error) = shorten(&self.ring, path).await
        {
            tracing::debug!(
                "cannot truncate {} in steps; unlinking it at once: {error}",
                path.display()
            );
        }
        self.ring.unlink_if_there(path).await
    }

    /// Removes a log's directory and files in the same way. The directory stays if it has foreign
    /// files.
    ///
    /// # Errors
    /// As unlink(2) and rmdir(2).
    pub(crate) async fn remove_dir(&self, path: &Path) -> io::Result<()> {
        let (files, has_others) = own_files(&self.ring, path)?;
        for file in files {
            self.remove_file(&file).await?;
        }
        if has_others {
            tracing::warn!(
                "kept directory {}: it has files that do not belong to the log",
                path.display()
            );
            return Ok(());
        }
        self.ring.remove_dir(path).await
    }

    /// Frees the former file of the journal in the same way.
    pub(super) fn free_replaced_journal(&self) {
        let Some(file) = self.journal.replaced.take() else {
            return;
        };
        let ring = self.ring.clone();
        if ring.features().has(Feature::Truncate) {
            // After an error, closing the file frees the rest.
            tasks::spawn(async move { drop(truncate_in_steps(&ring, &file).await) }).detach();
        }
    }

    /// Records that the metadata has deleted a topic, so that its remaining files may be removed.
    pub fn note_deleted_topic(&self, topic_id: Uuid) {
        let mut deleted = self.deleted_topics.borrow_mut();
        if deleted.back() != Some(&topic_id) {
            deleted.push_back(topic_id);
        }
        if deleted.len() > DELETED_TOPICS_MAX {
            deleted.pop_front();
        }
    }

    /// Whether the topic was recently recorded as deleted.
    pub(crate) fn is_deleted_topic(&self, topic_id: Uuid) -> bool {
        self.deleted_topics.borrow().contains(&topic_id)
    }
}

/// Truncates a file in steps from its end, pausing as long as each step took. A hard-linked file,
/// as in a backup, is left intact.
async fn shorten(ring: &Ring, path: &Path) -> io::Result<()> {
    let bytes = ring.file_info(path)?.bytes;
    if bytes <= STEP_BYTES || !ring.features().has(Feature::Truncate) {
        return Ok(());
    }
    let file = ring.open(path, FileOptions::WRITE).await?;
    if !ring.is_open_once(&file) || ring.has_other_name(&file) {
        return Ok(());
    }
    truncate_in_steps(ring, &file).await
}

async fn truncate_in_steps(ring: &Ring, file: &File) -> io::Result<()> {
    let bytes = ring.file_len(file)?;
    let steps = 1..bytes.div_ceil(STEP_BYTES);
    for end in steps.rev().map(|step| step * STEP_BYTES) {
        let begun = clock::monotonic();
        ring.truncate(file, end).await?;
        let took = clock::monotonic() - begun;
        if took > SHORT {
            tasks::sleep_until(begun + 2 * took).await;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::net::{TcpListener, TcpStream};

    use super::*;
    use runtime::ring::{RingOptions, Socket};

    const BYTES: usize = (5 << 20) + 1234;

    fn file(dir: &Path) -> std::path::PathBuf {
        let path = dir.join("0.log.deleted");
        std::fs::write(&path, vec![7; BYTES]).unwrap();
        path
    }

    fn bytes_after_shortening(path: &Path) -> u64 {
        let ring = Ring::new(&RingOptions::default()).unwrap();
        let shortening = async { shorten(&ring, path).await };
        tasks::block_on(&ring, shortening).unwrap();
        std::fs::metadata(path).unwrap().len()
    }

    /// All, where the ring cannot truncate.
    fn bytes_left() -> u64 {
        let ring = Ring::new(&RingOptions::default()).unwrap();
        let can_truncate = ring.features().has(Feature::Truncate);
        if can_truncate {
            STEP_BYTES
        } else {
            BYTES as u64
        }
    }

    #[test]
    fn only_a_file_that_is_not_open_is_truncated() {
        let dir = tempfile::tempdir().unwrap();
        let path = file(dir.path());
        let reader = std::fs::File::open(&path).unwrap();
        assert_eq!(bytes_after_shortening(&path), BYTES as u64);
        drop(reader);
        assert_eq!(bytes_after_shortening(&path), bytes_left());
    }

    #[test]
    fn a_file_with_another_name_is_not_truncated() {
        let dir = tempfile::tempdir().unwrap();
        let path = file(dir.path());
        std::fs::hard_link(&path, dir.path().join("backup")).unwrap();
        assert_eq!(bytes_after_shortening(&path), BYTES as u64);
    }

    /// Of a client that reads slowly: the file is closed, and the socket still has its pages.
    #[test]
    fn file_pages_queued_in_a_socket_are_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        let path = file(dir.path());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut client, _) = listener.accept().unwrap();
        let ring = Ring::new(&RingOptions::default()).unwrap();
        let socket = Socket::from_std(socket).unwrap();
        let options = FileOptions {
            read: true,
            ..Default::default()
        };
        let opened = tasks::block_on(&ring, ring.open(&path, options)).unwrap();
        let around = BYTES as u64 - STEP_BYTES - 16_384;
        let sent = ring.send_file_now(&socket, &opened, around, 32_768);
        drop((opened, ring));
        assert_eq!(bytes_after_shortening(&path), bytes_left());
        let mut received = vec![0; sent.unwrap()];
        client.read_exact(&mut received).unwrap();
        assert!(received.len() > 16_384 && received.iter().all(|byte| *byte == 7));
    }
}
