//! Record batches of format v2 (magic 2), the only one that Millrace stores; older formats are
//! converted. Pure: bytes in, values or bytes out. Nothing here trusts a number it reads.

mod batch;
mod builder;
mod compacted;
mod compression;
mod compressor;
mod control;
mod copy;
mod decompressor;
mod error;
mod message_set;
mod plain;
mod recompress;
mod record;
mod record_checks;
mod search;
mod stored;
mod stream;
mod validate;
mod varint;

pub use batch::{
    BATCH_HEADER_BYTES, BatchHeader, BatchIter, CRC_COVERS_FROM, LOG_OVERHEAD_BYTES, MAGIC,
    MAGIC_POSITION, NO_PRODUCER_ID, NO_SEQUENCE, NO_TIMESTAMP, TimestampType, check_crc,
    patch_base_offset, set_max_timestamp,
};
pub use builder::{BatchBuilder, BatchOptions};
pub use compacted::{write_compacted, write_emptied};
pub use compression::{
    Compression, CompressionError, DECOMPRESSED_BYTES_MAX, compress, decompress,
};
pub use control::{ControlRecord, ControlType};
pub use copy::{CopyLimits, KeyAndValue, copy_records};
pub use decompressor::{SMALL_PAYLOAD_BYTES_MAX, is_decompressing_large_payload};
pub use error::{BatchError, RecordFault, RecordFaultKind};
pub use message_set::{
    ConvertedEntries, MessageSetError, ReplicaRules, convert_produced, convert_replicated,
    is_message_set, starts_with_message,
};
pub use recompress::{StoredForm, recompress};
pub use record::{Header, Headers, Record, RecordError, RecordIter, records_of};
pub use search::{RecordTimestamp, first_at_or_after, max_timestamp_record};
pub use stored::StoredRecords;
pub use validate::{ProduceRules, TimestampRewrite, ValidBatch, validate_produced};
