//! `max.decompressed.message.bytes` limits each record of a compressed batch.

use protocol::error_code::ErrorCode;
use protocol::records::{BatchBuilder, BatchOptions, Compression, ProduceRules, validate_produced};

/// The bytes of a record besides its length field and a value of 64 to 8,191 bytes.
const OVERHEAD: usize = 7;

#[test]
fn only_a_compressed_record_above_the_limit_is_rejected() {
    let codecs = [
        Compression::None,
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ];
    for compression in codecs {
        let mut builder = BatchBuilder::new(BatchOptions {
            compression,
            ..BatchOptions::default()
        });
        for value_bytes in [100, 700, 700, 1_000, 100] {
            builder.append(1, None, Some(&vec![0; value_bytes]), &[]);
        }
        let batch = builder.build();
        for trusts_compressed_batches in [false, true] {
            let error = |record_bytes_max| {
                let rules = ProduceRules {
                    record_bytes_max,
                    trusts_compressed_batches,
                    ..ProduceRules::default()
                };
                validate_produced(&batch, &rules)
                    .err()
                    .map(|error| error.code())
            };
            let expected = (compression != Compression::None).then_some(ErrorCode::InvalidRecord);
            assert_eq!(error(1_000 + OVERHEAD), None, "{compression:?}");
            assert_eq!(error(1_000 + OVERHEAD - 1), expected, "{compression:?}");
            assert_eq!(error(1), expected, "{compression:?}");
        }
    }
}
