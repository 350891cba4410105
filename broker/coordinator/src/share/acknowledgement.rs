//! Parses a member's acknowledgements into offset ranges with one acknowledge type each. Pure.

use std::ops::Range;

use protocol::error_code::ErrorCode;

/// Kafka accepts -1, like any other offset before the start offset.
const OFFSET_MIN: i64 = -1;
/// The end and the length of every range must fit in an `i64`.
const OFFSET_MAX: i64 = i64::MAX - 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgeType {
    Accept,
    Release,
    Reject,
    /// The member found no record at the offset.
    Gap,
    /// The member needs more time and renews its acquisition lock.
    Renew,
}

/// Acknowledged ranges in offset order.
pub type Acknowledgements = Vec<(Range<i64>, AcknowledgeType)>;

/// Parses the acknowledgement batches of one partition. Each has a first and a last offset, and
/// either one type for all offsets or one type per offset.
///
/// # Errors
/// `INVALID_REQUEST` if the batches are out of order or their types are invalid.
pub fn read<'a>(
    batches: impl Iterator<Item = (i64, i64, &'a [i8])>,
    may_renew: bool,
) -> Result<Acknowledgements, ErrorCode> {
    let mut all = Acknowledgements::new();
    for (mut first, last, types) in batches {
        let earliest = all.last().map_or(OFFSET_MIN, |(offsets, _)| offsets.end);
        if first < earliest || last < first || last > OFFSET_MAX {
            return Err(ErrorCode::InvalidRequest);
        }
        let each = match types.len() {
            1 => last + 1 - first,
            count if i64::try_from(count) == Ok(last + 1 - first) => 1,
            _ => return Err(ErrorCode::InvalidRequest),
        };
        for code in types {
            let acknowledge_type = match code {
                0 => AcknowledgeType::Gap,
                1 => AcknowledgeType::Accept,
                2 => AcknowledgeType::Release,
                3 => AcknowledgeType::Reject,
                4 if may_renew => AcknowledgeType::Renew,
                _ => return Err(ErrorCode::InvalidRequest),
            };
            match all.last_mut() {
                Some((offsets, before)) if offsets.end == first && *before == acknowledge_type => {
                    offsets.end += each
                }
                _ => all.push((first..first + each, acknowledge_type)),
            }
            first += each;
        }
    }
    Ok(all)
}
