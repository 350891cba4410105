//! Uploads a segment to the store: its log file, then its indexes, and its manifest last. Shell.

use std::ops::Range;
use std::sync::Arc;
use std::{fmt, fs};

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use object_store::{MultipartUpload, ObjectStoreExt as _};
use storage::log::Copyable;
use storage::log::producer_state::producers::{Expiry, Producers};
use storage::scheduler::DiskScheduler;
use storage::throttle::background_delay;
use tokio::task::JoinSet;

use crate::direct::DirectFile;
use crate::layout::{INDEXES, Index, LOG, MANIFEST};
use crate::remote::Bucket;
use crate::scan::Scan;
use crate::segment::Segment;
use crate::{is_missing, layout, snapshot};

const PART_BYTES: usize = 8 << 20;
const PARTS_IN_FLIGHT_MAX: usize = 2;

/// The context of an upload's error if the local segment is the cause.
#[derive(Debug)]
pub struct UnreadableSegment;

impl fmt::Display for UnreadableSegment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the local segment is corrupt; run `millrace log verify` to find where")
    }
}

impl Bucket {
    pub(crate) async fn copy(
        &self,
        segment: &Segment,
        local: &Copyable,
        before: Option<Arc<Segment>>,
        expiry: Expiry,
        producers_max: usize,
    ) -> Result<()> {
        let _turn = self.copying.acquire().await?;
        let mut scan = Scan::new(
            segment,
            self.producers_after(before).await?,
            expiry,
            producers_max,
        );
        let file = DirectFile::new(fs::File::open(&local.path).context(UnreadableSegment)?);
        let key = self.key(segment, LOG)?;
        let bytes = segment.bytes as usize;
        if bytes <= PART_BYTES {
            self.store
                .put(
                    &key,
                    self.part(&file, &local.scheduler, 0..bytes, &mut scan)
                        .await?
                        .into(),
                )
                .await?;
        } else {
            let mut upload = self.store.put_multipart(&key).await?;
            if let Err(error) = self
                .send_parts(&mut *upload, &file, &local.scheduler, bytes, &mut scan)
                .await
            {
                drop(upload.abort().await); // the first error says more
                return Err(error);
            }
        }
        let indexes = scan.finish(local).context(UnreadableSegment)?;
        self.store
            .put(&self.key(segment, INDEXES)?, indexes.concat().into())
            .await?;
        self.store
            .put(
                &self.key(segment, MANIFEST)?,
                layout::manifest(segment, &indexes).into(),
            )
            .await?;
        ensure!(
            self.has(segment).await?,
            "an object is missing or has the wrong size after the upload"
        );
        Ok(())
    }

    async fn producers_after(&self, before: Option<Arc<Segment>>) -> Result<(i64, Producers)> {
        let Some(before) = before else {
            return Ok(Default::default());
        };
        match self
            .index(&before, Index::Producers)
            .await
            .and_then(snapshot::decode)
        {
            Ok(producers) => Ok((before.offsets.end, producers)),
            Err(error) => {
                let is_corrupt = !error.is::<object_store::Error>();
                let is_lost = is_corrupt
                    || is_missing(&error)
                    || self.is_lost_behind_denial(&before, &error).await?;
                if !is_lost {
                    return Err(error);
                }
                // one lost object must not stop all copies after it
                tracing::error!(
                    topic = before.topic,
                    "lost a remote producer snapshot; new replicas will lack the producer state from before offset {}: {error:#}",
                    before.offsets.end
                );
                Ok(Default::default())
            }
        }
    }

    async fn send_parts(
        &self,
        upload: &mut dyn MultipartUpload,
        file: &DirectFile,
        scheduler: &DiskScheduler,
        bytes: usize,
        scan: &mut Scan<'_>,
    ) -> Result<()> {
        let mut in_flight: JoinSet<object_store::Result<()>> = JoinSet::new();
        for position in (0..bytes).step_by(PART_BYTES) {
            if in_flight.len() == PARTS_IN_FLIGHT_MAX
                && let Some(sent) = in_flight.join_next().await
            {
                sent??;
            }
            let part = self
                .part(
                    file,
                    scheduler,
                    position..bytes.min(position + PART_BYTES),
                    scan,
                )
                .await?;
            in_flight.spawn(upload.put_part(part.into()));
        }
        while let Some(sent) = in_flight.join_next().await {
            sent??;
        }
        upload.complete().await?;
        Ok(())
    }

    async fn part(
        &self,
        file: &DirectFile,
        scheduler: &DiskScheduler,
        range: Range<usize>,
        scan: &mut Scan<'_>,
    ) -> Result<Bytes> {
        self.uploads.admit(range.len()).await;
        tokio::time::sleep(background_delay(scheduler, range.len())).await;
        let part = file.read(range.start as u64, range.len()).await;
        let part = part.context(UnreadableSegment)?;
        scan.take(&part).context(UnreadableSegment)?;
        Ok(part)
    }
}
