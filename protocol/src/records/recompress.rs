//! Recompresses a batch with the codec that the topic's `compression.type` requires. Pure.
//!
//! Records are streamed one block at a time, so a small batch that decompresses to a huge size takes
//! no memory for them.

use std::io::{self, Write};

use super::batch::{BATCH_HEADER_BYTES, BatchHeader, COMPRESSION_BITS, LOG_OVERHEAD_BYTES, seal};
use super::compression::{Compression, convert};
use super::error::BatchError;

/// The codec and size limit with which a topic stores batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredForm {
    pub codec: Compression,
    /// For gzip and zstd; `None` is the codec's own default.
    pub level: Option<i32>,
    /// The maximum size of the whole batch.
    pub bytes_max: usize,
}

/// Returns the batch with the same records, compressed as `to` specifies.
///
/// # Errors
/// The payload is malformed or decompresses to more than `decompressed_bytes_max` bytes, or the new
/// batch is too large.
pub fn recompress(
    batch: &[u8],
    header: &BatchHeader,
    decompressed_bytes_max: usize,
    to: StoredForm,
) -> Result<Vec<u8>, BatchError> {
    let payload = batch.get(BATCH_HEADER_BYTES..).unwrap_or_default();
    let mut output = BoundedBatch::new(payload.len(), to.bytes_max);
    let from = (header.compression()?, payload);
    convert(
        from,
        decompressed_bytes_max,
        (to.codec, to.level),
        &mut output,
    )?;
    output.finish(&BatchHeader {
        attributes: (header.attributes & !COMPRESSION_BITS) | to.codec.id(),
        ..*header
    })
}

/// A batch whose payload is being written. Bytes beyond `bytes_max` are counted but not stored.
pub(super) struct BoundedBatch {
    batch: Vec<u8>,
    bytes: usize,
    bytes_max: usize,
}

impl BoundedBatch {
    /// `payload_bytes` is an estimate.
    pub(super) fn new(payload_bytes: usize, bytes_max: usize) -> Self {
        let mut batch = Vec::with_capacity((BATCH_HEADER_BYTES + payload_bytes).min(bytes_max));
        batch.extend_from_slice(&[0; BATCH_HEADER_BYTES]);
        Self {
            batch,
            bytes: BATCH_HEADER_BYTES,
            bytes_max,
        }
    }

    /// Returns the batch with this header, whose length and CRC are replaced.
    pub(super) fn finish(self, header: &BatchHeader) -> Result<Vec<u8>, BatchError> {
        let Self {
            mut batch,
            bytes,
            bytes_max,
        } = self;
        let too_large = BatchError::TooLarge { bytes, bytes_max };
        if bytes > bytes_max {
            return Err(too_large);
        }
        let header = BatchHeader {
            batch_length: i32::try_from(bytes - LOG_OVERHEAD_BYTES).map_err(|_| too_large)?,
            ..*header
        };
        if let Some(start) = batch.first_chunk_mut() {
            *start = header.to_bytes();
        }
        seal(&mut batch);
        Ok(batch)
    }
}

impl Write for BoundedBatch {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.bytes += data.len();
        if self.bytes <= self.bytes_max {
            self.batch.extend_from_slice(data);
        }
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::batch::check_crc;
    use super::super::builder::{BatchBuilder, BatchOptions};
    use super::super::compression::CompressionError;
    use super::super::record::records_of;
    use super::*;

    fn form(codec: Compression) -> StoredForm {
        StoredForm {
            codec,
            level: None,
            bytes_max: 1 << 20,
        }
    }

    #[test]
    fn every_codec_becomes_every_other() {
        for from in Compression::ALL {
            let mut builder = BatchBuilder::new(BatchOptions {
                compression: from,
                ..BatchOptions::default()
            });
            for time in 0..50 {
                builder.append(time, Some(b"key"), Some(&[7; 100]), &[]);
            }
            let batch = builder.build();
            let header = BatchHeader::parse(&batch).unwrap();
            let records = records_of(&batch, &header, 1 << 20).unwrap();
            for to in Compression::ALL {
                let other = recompress(&batch, &header, 1 << 20, form(to)).unwrap();
                let changed = BatchHeader::parse(&other).unwrap();
                assert_eq!(changed.compression(), Ok(to));
                assert_eq!(changed.size_bytes(), other.len());
                check_crc(&other, &changed).unwrap();
                assert_eq!(records_of(&other, &changed, 1 << 20).unwrap(), records);
                let same = |header: &BatchHeader| BatchHeader {
                    attributes: 0,
                    batch_length: 0,
                    crc: 0,
                    ..*header
                };
                assert_eq!(same(&changed), same(&header));
            }
        }
    }
    #[test]
    fn a_highly_compressed_batch_takes_only_the_memory_of_its_output() {
        let value = vec![0; 8 << 20];
        let mut builder = BatchBuilder::new(BatchOptions {
            compression: Compression::Zstd,
            ..BatchOptions::default()
        });
        builder.append(1, None, Some(&value), &[]);
        let batch = builder.build();
        let header = BatchHeader::parse(&batch).unwrap();
        let gzip = recompress(&batch, &header, 16 << 20, form(Compression::Gzip)).unwrap();
        assert!(gzip.capacity() < 64 << 10, "{}", gzip.capacity());
        let plain = recompress(&batch, &header, 16 << 20, form(Compression::None));
        let Err(BatchError::TooLarge { bytes, bytes_max }) = plain else {
            panic!("{plain:?}")
        };
        assert!(bytes > value.len() && bytes_max == 1 << 20);
        let rejected = recompress(&batch, &header, value.len(), form(Compression::Gzip));
        let bytes_max = value.len();
        let expected = BatchError::from(CompressionError::TooLarge { bytes_max });
        assert_eq!(rejected, Err(expected));
    }
}
