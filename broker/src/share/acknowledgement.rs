//! What a member says of records that it was given, as runs of offsets with one verdict. Pure.

use std::ops::Range;

use protocol::error_code::ErrorCode;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Accept,
    Release,
    /// Also for an offset at which the member found no record.
    Reject,
    /// It needs more time.
    Renew,
}

/// In the order of the offsets.
pub(crate) type Acknowledgements = Vec<(Range<i64>, Verdict)>;

/// Of the batches of one partition: each is a first and a last offset, and one type for all or one for each.
///
/// # Errors
/// `INVALID_REQUEST`: they are out of order, or their types do not fit.
pub(crate) fn read<'a>(
    batches: impl Iterator<Item = (i64, i64, &'a [i8])>,
    may_renew: bool,
) -> Result<Acknowledgements, ErrorCode> {
    let mut all = Acknowledgements::new();
    for (mut first, last, types) in batches {
        let earliest = all.last().map_or(0, |(offsets, _)| offsets.end);
        if first < earliest || last < first || last == i64::MAX {
            return Err(ErrorCode::InvalidRequest);
        }
        let each = match types.len() {
            1 => last + 1 - first,
            count if i64::try_from(count) == Ok(last + 1 - first) => 1,
            _ => return Err(ErrorCode::InvalidRequest),
        };
        for code in types {
            let verdict = match code {
                1 => Verdict::Accept,
                2 => Verdict::Release,
                0 | 3 => Verdict::Reject,
                4 if may_renew => Verdict::Renew,
                _ => return Err(ErrorCode::InvalidRequest),
            };
            match all.last_mut() {
                Some((offsets, before)) if offsets.end == first && *before == verdict => {
                    offsets.end += each
                }
                _ => all.push((first..first + each, verdict)),
            }
            first += each;
        }
    }
    Ok(all)
}
