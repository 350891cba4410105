//! Chooses the decoding of a key or value, and caches the registry's schemas and failures. Shell.
#![expect(
    clippy::disallowed_types,
    reason = "the console's threads share the cache; no shard uses it"
)]

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use runtime::clock;

use crate::decoding::{DecodeError, Decoded, Decoding};
use crate::large_stack::with_large_stack;
use crate::registry::{FetchError, Registry};
use crate::schema::{Schema, check_size, split_schema_id};
use crate::subject::Subject;

/// The cache is emptied when it exceeds either limit.
const CACHED_SCHEMAS_MAX: usize = 1000;
const CACHED_TEXT_BYTES_MAX: usize = 4 << 20;
/// For this long, a failure is repeated to the following records without a new request.
const RETRY_BACKOFF: Duration = Duration::from_secs(10);

/// A subject and a schema id.
type CacheKey = (String, i32);

/// Decodes keys and values. Threads may share it.
pub struct Decoder {
    registry: Option<Registry>,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    schemas: HashMap<CacheKey, Result<Arc<Schema>, Failure>>,
    text_bytes: usize,
    /// Applies to every schema that is not cached.
    registry_failure: Option<Failure>,
}

struct Failure {
    error: DecodeError,
    retry_at: Duration,
}

impl Decoder {
    #[must_use]
    pub fn new(registry: Option<Registry>) -> Self {
        Self {
            registry,
            cache: Mutex::default(),
        }
    }

    #[must_use]
    pub fn has_registry(&self) -> bool {
        self.registry.is_some()
    }

    /// Blocks while it fetches a schema.
    ///
    /// # Errors
    /// The bytes do not fit the decoding or their schema, or the schema is unavailable.
    pub fn decode(
        &self,
        decoding: Decoding,
        subject: Subject<'_>,
        bytes: &[u8],
    ) -> Result<Decoded, DecodeError> {
        let Some(registry) = &self.registry else {
            return decoding.decode_without_registry(bytes);
        };
        match (decoding, split_schema_id(bytes)) {
            (Decoding::Auto | Decoding::Registry, Some((id, data))) => {
                let schema = self.schema(registry, subject, id)?;
                check_size(id, data)?;
                let data = data.to_vec();
                with_large_stack(move || schema.decode(id, &data))
            }
            (Decoding::Registry, None) => Err(DecodeError::new(
                "it does not begin with a zero byte and a schema id",
            )),
            _ => decoding.decode_without_registry(bytes),
        }
    }

    fn schema(
        &self,
        registry: &Registry,
        subject: Subject<'_>,
        id: i32,
    ) -> Result<Arc<Schema>, DecodeError> {
        let key = (subject.to_string(), id);
        if let Some(cached) = self.cache().get(&key) {
            return cached;
        }
        let (schema, text_bytes) = match registry.fetch(&key.0, id) {
            Ok(source) => {
                let text_bytes = source.bytes();
                let compiled = with_large_stack(move || Schema::compile(id, &source));
                (compiled.map(Arc::new), text_bytes)
            }
            Err(FetchError::Schema(error)) => (Err(error), 0),
            Err(FetchError::Unavailable(error)) => {
                self.cache().registry_failure = Some(Failure::new(error.clone()));
                return Err(error);
            }
        };
        self.cache()
            .insert(key, schema.clone().map_err(Failure::new), text_bytes);
        schema
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Decoder {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Decoder")
            .field("registry", &self.registry)
            .finish_non_exhaustive()
    }
}

impl Cache {
    /// `None` if the schema must be fetched.
    fn get(&self, key: &CacheKey) -> Option<Result<Arc<Schema>, DecodeError>> {
        let schema_failure = match self.schemas.get(key) {
            Some(Ok(schema)) => return Some(Ok(Arc::clone(schema))),
            Some(Err(failure)) => Some(failure),
            None => None,
        };
        let mut failures = schema_failure.into_iter().chain(&self.registry_failure);
        let recent = failures.find(|failure| clock::monotonic() < failure.retry_at)?;
        Some(Err(recent.error.clone()))
    }

    fn insert(&mut self, key: CacheKey, schema: Result<Arc<Schema>, Failure>, text_bytes: usize) {
        if self.schemas.len() >= CACHED_SCHEMAS_MAX
            || self.text_bytes + text_bytes > CACHED_TEXT_BYTES_MAX
        {
            self.schemas.clear();
            self.text_bytes = 0;
        }
        self.text_bytes += text_bytes;
        self.schemas.insert(key, schema);
    }
}

impl Failure {
    fn new(error: DecodeError) -> Self {
        Self {
            error,
            retry_at: clock::monotonic() + RETRY_BACKOFF,
        }
    }
}
