//! The subtrees of name constraints: whether a name is within one, and how Java combines those of nested CAs. Pure.
//!
//! A result of `None` means that two names of one type cannot be compared.

use std::mem::discriminant;

use x509_parser::extensions::GeneralName;

use super::distinguished_name::Name;

/// The bases of subtrees.
pub(super) type Subtrees<'a> = Vec<&'a GeneralName<'a>>;

pub(super) fn is_same_type<'a>(name: &GeneralName<'a>, other: &GeneralName<'a>) -> bool {
    discriminant(name) == discriminant(other)
}

/// `name` may be the base of another subtree. A URI is represented by its host.
pub(super) fn is_within<'a>(name: &GeneralName<'a>, base: &GeneralName<'a>) -> Option<bool> {
    match (name, base) {
        (GeneralName::DNSName(host), GeneralName::DNSName(base)) => {
            (!base.is_empty()).then(|| has_suffix(host, base, Some(b'.')))
        }
        (GeneralName::RFC822Name(address), GeneralName::RFC822Name(base)) => {
            Some(if base.contains('@') {
                address.eq_ignore_ascii_case(base)
            } else {
                has_suffix(address, base, Some(b'@'))
            })
        }
        (GeneralName::URI(host), GeneralName::URI(base)) => Some(has_suffix(host, base, None)),
        (GeneralName::IPAddress(address), GeneralName::IPAddress(base)) => {
            let (network, mask) = base.split_at(base.len() / 2);
            let is_inside = |bytes: &[u8], expected: &[u8]| {
                let masked = bytes.iter().zip(mask).map(|(byte, mask)| byte & mask);
                bytes.len() == mask.len() && masked.eq(expected.iter().copied())
            };
            let (own_network, own_mask) = address.split_at(address.len() / 2);
            let is_subnet = is_inside(own_network, network) && is_inside(own_mask, mask);
            Some(is_subnet || is_inside(address, network))
        }
        (GeneralName::DirectoryName(name), GeneralName::DirectoryName(base)) => {
            Name::new(name).is_within(&Name::new(base))
        }
        (GeneralName::RegisteredID(id), GeneralName::RegisteredID(base)) => {
            (id == base).then_some(true)
        }
        _ => (!is_same_type(name, base)).then_some(false),
    }
}

pub(super) fn is_within_any<'a>(
    name: &GeneralName<'a>,
    bases: &[&GeneralName<'a>],
) -> Option<bool> {
    let mut results = bases.iter().map(|base| is_within(name, base));
    let decisive = results.find(|result| *result != Some(false));
    decisive.unwrap_or(Some(false))
}

/// Without those that lie within another.
pub(super) fn widest<'a>(bases: &[&'a GeneralName<'a>]) -> Option<Subtrees<'a>> {
    let mut widest = Subtrees::new();
    for base in bases {
        widest = outside(&widest, &[base])?;
        if !is_within_any(base, &widest)? {
            widest.push(base);
        }
    }
    Some(widest)
}

/// Those of `bases` that do not lie within one of `others`.
pub(super) fn outside<'a>(
    bases: &[&'a GeneralName<'a>],
    others: &[&GeneralName<'a>],
) -> Option<Subtrees<'a>> {
    let mut outside = Subtrees::new();
    for base in bases {
        if !is_within_any(base, others)? {
            outside.push(base);
        }
    }
    Some(outside)
}

/// What Java permits below two CAs, which is less than the intersection: of the lower CA's subtrees it keeps only the first
/// within each upper one, and the first of each new type.
///
/// Also `None` if an upper subtree overlaps no lower one of its type, unless a later or an unchanged one of that type does.
pub(super) fn intersect<'a>(
    upper: &[&'a GeneralName<'a>],
    lower: &[&'a GeneralName<'a>],
) -> Option<Subtrees<'a>> {
    let (upper, lower) = (widest(upper)?, widest(lower)?);
    let (mut unchanged, mut narrowed) = (Subtrees::new(), Subtrees::new());
    // Subtrees without an overlap, until one of their type with an overlap follows.
    let mut disjoint = Subtrees::new();
    for base in upper {
        let has_type = |other: &&GeneralName<'a>| is_same_type(base, other);
        if is_within_any(base, &lower)? || !lower.iter().any(has_type) {
            unchanged.push(base);
        } else if let Some(inner) = first_within(&lower, base) {
            narrowed.push(inner);
        } else {
            disjoint.push(base);
            continue;
        }
        disjoint.retain(|other| !has_type(other));
    }
    // For directory names Java excludes every name instead, which the constraints of the two CAs do as well.
    let is_fatal = |base: &&GeneralName<'a>| {
        !matches!(base, GeneralName::DirectoryName(_))
            && !unchanged.iter().any(|other| is_same_type(base, other))
    };
    if disjoint.iter().any(is_fatal) {
        return None;
    }
    let mut permitted = [unchanged, narrowed].concat();
    for base in lower {
        if !permitted.iter().any(|other| is_same_type(base, other)) {
            permitted.push(base);
        }
    }
    Some(permitted)
}

fn first_within<'a>(
    names: &[&'a GeneralName<'a>],
    base: &GeneralName<'a>,
) -> Option<&'a GeneralName<'a>> {
    let mut names = names.iter().copied();
    names.find(|name| is_within(name, base) == Some(true))
}

/// Whether `name` is `base`, or ends with it after `separator`. A base that begins with a period needs no separator.
fn has_suffix(name: &str, base: &str, separator: Option<u8>) -> bool {
    let Some(start) = name.len().checked_sub(base.len()) else {
        return false;
    };
    let (prefix, suffix) = name.as_bytes().split_at(start);
    suffix.eq_ignore_ascii_case(base.as_bytes())
        && (prefix.is_empty() || base.starts_with('.') || prefix.last().copied() == separator)
}
