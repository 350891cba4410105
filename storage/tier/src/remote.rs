//! The interface of the object store for shards. Each call runs on the tier's threads, and
//! continues even if its caller stops waiting. Shell.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use object_store::path::Path as Key;
use object_store::{ObjectStore, ObjectStoreExt as _};
use storage::log::indexes::aborted::AbortedIndex;
use storage::log::indexes::leader_epochs::LeaderEpochs;
use storage::log::producer_state::producers::{Expiry, Producers};
use storage::log::{Copyable, TimestampOffset};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Semaphore;

use crate::cache::Cache;
use crate::catalog::Link;
use crate::layout::{INDEXES, Index, LOG, MANIFEST, PROBE};
use crate::option_checks::VALUE_BYTES_MAX;
use crate::segment::Segment;
use crate::spill::Spill;
use crate::throttle::TransferThrottle;
use crate::{backend, layout, snapshot};

/// One concurrent upload is allowed for each this many bytes of `memory_bytes`.
const BYTES_FOR_A_COPY: usize = 32 << 20;
const CONCURRENT_SEARCHES_MAX: usize = 16;

#[derive(Debug)]
pub struct RemoteOptions {
    /// The directory of the disk cache, unless `fetch.chunk.cache.path` is set.
    pub directory: PathBuf,
    /// The size of the chunk cache in memory. Transfers in flight use as much again.
    pub memory_bytes: usize,
    pub threads: usize,
    pub on_thread_start: fn(),
}

/// The state that the tier's threads share.
pub(crate) struct Bucket {
    pub(crate) store: Box<dyn ObjectStore>,
    root: Option<PathBuf>,
    prefix: String,
    pub(crate) cache: Cache,
    pub(crate) copying: Semaphore,
    /// A search outlasts a request that times out. Without a limit, retries would queue ahead of every download.
    searching: Arc<Semaphore>,
    pub(crate) uploads: TransferThrottle,
    pub(crate) downloads: TransferThrottle,
}

/// A handle to the object store. Every call can fail with the store's error, or because an object
/// is invalid.
#[derive(Clone)]
pub struct Remote {
    bucket: Arc<Bucket>,
    threads: &'static Runtime,
}

impl fmt::Debug for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.bucket.store)
    }
}

/// Whether a request to the store has failed, rather than the local disk or the validation of an object.
pub fn is_store_error(error: &anyhow::Error) -> bool {
    error.is::<object_store::Error>()
}

/// Whether the error means that an object does not exist in the store.
pub fn is_missing(error: &anyhow::Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(object_store::Error::NotFound { .. })
    )
}

#[expect(clippy::missing_errors_doc, reason = "the same for all: see the type")]
impl Remote {
    /// `settings` are those of the plugin, without `rsm.config.`. Does not contact the store yet.
    /// The threads end with the process.
    pub fn start(settings: &BTreeMap<String, String>, options: &RemoteOptions) -> Result<Self> {
        let (store, root) = backend::open(settings)?;
        let directory = settings
            .get("fetch.chunk.cache.path")
            .map_or(&*options.directory, Path::new);
        let size = settings
            .get("fetch.chunk.cache.size")
            .filter(|size| *size != "-1")
            .map_or(Ok(1 << 30), |size| size.parse());
        let spill = Spill::new(
            directory,
            size.context("rsm.config.fetch.chunk.cache.size")?,
        )
        .with_context(|| format!("its cache in {}", directory.display()))?;
        let bucket = Bucket {
            store,
            root,
            prefix: settings.get("key.prefix").cloned().unwrap_or_default(),
            cache: Cache::new(options.memory_bytes, spill),
            copying: Semaphore::new(options.memory_bytes.div_ceil(BYTES_FOR_A_COPY)),
            searching: Arc::new(Semaphore::new(CONCURRENT_SEARCHES_MAX)),
            uploads: TransferThrottle::default(),
            downloads: TransferThrottle::default(),
        };
        bucket
            .key(&Segment::default(), LOG)
            .context("rsm.config.key.prefix")?;
        let threads = Builder::new_multi_thread()
            .worker_threads(options.threads)
            .max_blocking_threads(16)
            .thread_name("tier")
            .on_thread_start(options.on_thread_start)
            .enable_all()
            .build()?;
        Ok(Self {
            bucket: Arc::new(bucket),
            threads: Box::leak(Box::new(threads)),
        })
    }

    /// Sets the upload and download limits, in bytes per second.
    pub fn set_rates(&self, copy: u64, fetch: u64) {
        self.bucket.uploads.set(copy);
        self.bucket.downloads.set(fetch);
    }

    async fn run<T: Send + 'static, F: Future<Output = Result<T>> + Send + 'static>(
        &self,
        segment: &Arc<Segment>,
        call: impl FnOnce(Arc<Bucket>, Arc<Segment>) -> F,
    ) -> Result<T> {
        let bucket = Arc::clone(&self.bucket);
        let id = segment.id;
        let called = Box::pin(call(Arc::clone(&self.bucket), Arc::clone(segment)));
        let done = self.threads.spawn(async move {
            let done = called.await;
            if done.as_ref().is_err_and(|error| !is_store_error(error)) {
                bucket.cache.forget(id).await;
            }
            done
        });
        done.await?
            .with_context(|| format!("remote segment {:020}-{id}", segment.offsets.start))
    }

    /// Uploads a segment, and returns when the store has all of it. `before` is the preceding
    /// segment, whose producer snapshot this one continues.
    pub async fn copy(
        &self,
        segment: &Arc<Segment>,
        local: Copyable,
        before: Option<Arc<Segment>>,
        expiry: Expiry,
        producers_max: usize,
    ) -> Result<()> {
        self.run(segment, async move |bucket, segment| {
            bucket
                .copy(&segment, &local, before, expiry, producers_max)
                .await
        })
        .await
    }

    /// Whether all three objects exist and the log object has the expected size.
    pub async fn has(&self, segment: &Arc<Segment>) -> Result<bool> {
        self.run(segment, async |bucket, segment| bucket.has(&segment).await)
            .await
    }

    pub async fn delete(&self, segment: &Arc<Segment>) -> Result<()> {
        self.run(segment, async |bucket, segment| {
            bucket.delete(&segment).await
        })
        .await
    }

    /// Reads complete batches from the link's first offset: at least one, unless there is none.
    /// Also prefetches, continuing into the `next` segment.
    pub async fn read(
        &self,
        link: &Link,
        bytes_max: usize,
        next: Option<Arc<Segment>>,
    ) -> Result<Bytes> {
        let offsets = link.offsets.clone();
        self.run(&link.segment, async move |bucket, segment| {
            match bucket.read(&segment, offsets, bytes_max, next).await {
                Err(error) if bucket.is_lost_behind_denial(&segment, &error).await? => {
                    let missing = object_store::Error::NotFound {
                        path: segment.id.to_string(),
                        source: error.into(),
                    };
                    Err(missing.into())
                }
                read => read,
            }
        })
        .await
    }

    /// Whether the cache has all that [`Self::read`] needs. Does not wait for the store.
    pub async fn is_cached(&self, link: &Link, bytes_max: usize) -> bool {
        let offsets = link.offsets.clone();
        let checked = self.run(&link.segment, async move |bucket, segment| {
            Ok(bucket.is_cached(&segment, offsets, bytes_max).await)
        });
        checked.await.unwrap_or(false)
    }

    /// The link's first record whose timestamp is at or after `timestamp`.
    pub async fn search(
        &self,
        link: &Link,
        timestamp: i64,
        decompressed_bytes_max: usize,
    ) -> Result<Option<TimestampOffset>> {
        let offsets = link.offsets.clone();
        let permit = Arc::clone(&self.bucket.searching).acquire_owned().await?;
        self.run(&link.segment, async move |bucket, segment| {
            let _permit = permit;
            bucket
                .search(&segment, offsets, timestamp, decompressed_bytes_max)
                .await
        })
        .await
    }

    /// The aborted transactions whose marker is before the link's end.
    pub async fn aborted(&self, link: &Link) -> Result<AbortedIndex> {
        let end = link.offsets.end;
        self.run(&link.segment, async move |bucket, segment| {
            let index = bucket.index(&segment, Index::Aborted).await?;
            AbortedIndex::decode(&index).context("its transaction index is corrupt")?;
            Ok(AbortedIndex::decode_before(&index, end))
        })
        .await
    }

    /// The leader epochs and the producer state at the end of a segment.
    pub async fn state_at_end(&self, segment: &Arc<Segment>) -> Result<(LeaderEpochs, Producers)> {
        self.run(segment, async |bucket, segment| {
            let epochs = LeaderEpochs::from_text(str::from_utf8(
                &bucket.index(&segment, Index::Epochs).await?,
            )?)?;
            Ok((
                epochs,
                snapshot::decode(bucket.index(&segment, Index::Producers).await?)?,
            ))
        })
        .await
    }
}

impl Bucket {
    pub(crate) fn key(&self, segment: &Segment, suffix: &str) -> Result<Key> {
        // The name is untrusted: clients can write to the metadata topic.
        ensure!(!segment.topic.contains('/'), "invalid topic name");
        let key = layout::key(&self.prefix, segment, suffix)?;
        ensure!(
            key.len() <= VALUE_BYTES_MAX,
            "the name of the object is too long"
        );
        Ok(Key::parse(key)?)
    }

    pub(crate) async fn has(&self, segment: &Segment) -> Result<bool> {
        for suffix in [LOG, INDEXES, MANIFEST] {
            match self.store.head(&self.key(segment, suffix)?).await {
                Ok(found) if suffix != LOG || found.size == u64::from(segment.bytes) => {}
                Ok(_) | Err(object_store::Error::NotFound { .. }) => return Ok(false),
                Err(object_store::Error::PermissionDenied { .. }) => {
                    if !Box::pin(self.exists_after_denial(segment, suffix)).await? {
                        return Ok(false);
                    }
                    bail!("access to its .{suffix} was denied temporarily");
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(true)
    }

    /// Whether a read was denied because an object of the segment is missing.
    pub(crate) async fn is_lost_behind_denial(
        &self,
        segment: &Segment,
        error: &anyhow::Error,
    ) -> Result<bool> {
        let is_denied = matches!(
            error.downcast_ref(),
            Some(object_store::Error::PermissionDenied { .. })
        );
        Ok(is_denied && !Box::pin(self.has(segment)).await?)
    }

    /// Without `s3:ListBucket`, S3 responds with 403 both for a missing object and for a revoked permission. The object counts
    /// as missing only if a probe beside it can be written and read, and the object still cannot be read after that.
    async fn exists_after_denial(&self, segment: &Segment, suffix: &str) -> Result<bool> {
        let probe = self.key(segment, PROBE)?;
        let denied = "access denied; check the broker's permissions for the bucket";
        self.store
            .put(&probe, Bytes::new().into())
            .await
            .context(denied)?;
        let probed = self.store.head(&probe).await;
        let repeated = self.store.head(&self.key(segment, suffix)?).await;
        // the permission may have been revoked between the two requests
        let probed = probed.and(self.store.head(&probe).await);
        drop(self.store.delete(&probe).await); // an empty object that stays does no harm
        probed.context(denied)?;
        match repeated {
            Ok(_) => Ok(true),
            Err(
                object_store::Error::PermissionDenied { .. } | object_store::Error::NotFound { .. },
            ) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    async fn delete(&self, segment: &Segment) -> Result<()> {
        for suffix in [MANIFEST, INDEXES, LOG] {
            let key = self.key(segment, suffix)?;
            match self.store.delete(&key).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            if let Some(root) = &self.root {
                // Remove the temporary file that an interrupted copy may have left.
                drop(fs::remove_file(root.join(format!("{key}#1"))));
            }
        }
        Ok(())
    }
}
