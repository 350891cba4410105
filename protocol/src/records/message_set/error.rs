//! The reasons for rejecting a message set that record batches do not have, and the error codes that
//! Kafka 3.9 returns for them. Pure.

use crate::error_code::ErrorCode;
use crate::records::compression::Compression;

/// Why a message set cannot be converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MessageSetError {
    #[error("message size {size} is below the minimum")]
    SizeTooSmall { size: i32 },
    #[error("the last message is truncated")]
    Truncated,
    #[error("a field of a message ends outside of it")]
    FieldOutside,
    #[error("a message of format {magic} is among messages of another format")]
    MixedMagic { magic: i8 },
    #[error("compression type {id} is unknown")]
    UnknownCompression { id: i16 },
    #[error("message formats 0 and 1 do not allow zstd")]
    Zstd,
    #[error("the {} data of a compressed message are malformed", codec.name())]
    Undecodable { codec: Compression },
    #[error("a compressed message must be the only one of its partition")]
    WrapperNotAlone,
    #[error("a compressed message contains no messages")]
    EmptyWrapper,
    #[error("a compressed message contains a compressed message")]
    NestedWrapper,
    #[error("the offsets in the message at offset {offset} are out of order or out of range")]
    Offsets { offset: i64 },
}

impl MessageSetError {
    pub(in crate::records) fn code(self) -> ErrorCode {
        match self {
            Self::SizeTooSmall { .. } => ErrorCode::CorruptMessage,
            // Kafka has no check for these, and fails with an unexpected exception.
            Self::FieldOutside | Self::UnknownCompression { .. } | Self::Undecodable { .. } => {
                ErrorCode::UnknownServerError
            }
            // Kafka drops a truncated message and acknowledges the request, which loses a record.
            Self::Truncated
            | Self::MixedMagic { .. }
            | Self::Zstd
            | Self::WrapperNotAlone
            | Self::EmptyWrapper
            | Self::NestedWrapper
            | Self::Offsets { .. } => ErrorCode::InvalidRecord,
        }
    }
}
