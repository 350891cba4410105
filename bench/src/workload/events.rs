//! JSON events of an online shop, of any size. Pure.
//!
//! Field names and enumerations repeat and identifiers do not, so that batches compress about as
//! those of real applications do. Every event is one line of ASCII.

use fastrand::Rng;

/// How every event starts. The id's hexadecimal digits follow, which the stamp replaces.
pub(crate) const ID_PREFIX: &str = "{\"id\":\"";
pub(crate) const ID_DIGITS: usize = 56;
/// The size of an event that has only its id.
pub(crate) const BYTES_MIN: usize = ID_PREFIX.len() + ID_DIGITS + "\"}".len();

/// The start of the last field, whose text brings the event to its size.
const NOTE_PREFIX: &str = ",\"note\":\"";
const NOTE_SUFFIX: &str = "\"}";

const TYPES: [&str; 6] = [
    "order.created",
    "order.updated",
    "payment.authorized",
    "payment.captured",
    "shipment.dispatched",
    "order.cancelled",
];
const STATUSES: [&str; 4] = ["CONFIRMED", "PENDING", "COMPLETED", "FAILED"];
const CURRENCIES: [&str; 4] = ["USD", "EUR", "GBP", "JPY"];
const COUNTRIES: [&str; 8] = ["US", "DE", "GB", "FR", "JP", "BR", "IN", "CA"];
const FIRST_NAMES: [&str; 16] = [
    "Maria", "James", "Wei", "Fatima", "Olga", "Carlos", "Aiko", "David", "Priya", "Noah", "Emma",
    "Kwame", "Sofia", "Lucas", "Hannah", "Omar",
];
const LAST_NAMES: [&str; 16] = [
    "Smith", "Garcia", "Chen", "Khan", "Ivanova", "Silva", "Tanaka", "Miller", "Patel", "Schmidt",
    "Martin", "Mensah", "Rossi", "Nguyen", "Cohen", "Hassan",
];
const PRODUCTS: [&str; 12] = [
    "Cotton T-shirt",
    "USB-C cable",
    "Coffee beans",
    "Running shoes",
    "Notebook",
    "Water bottle",
    "Wireless mouse",
    "Desk lamp",
    "Backpack",
    "Frying pan",
    "Headphones",
    "Yoga mat",
];
const NOTES: [&str; 6] = [
    "Leave the parcel at the front door. ",
    "Call before delivery. ",
    "This order is a gift. ",
    "Deliver on weekdays only. ",
    "Send the invoice by email. ",
    "Address confirmed by the customer. ",
];

/// Returns an event of exactly `bytes` bytes, or of [`BYTES_MIN`] if that is more. A small event
/// lacks the fields that do not fit, and a large one has more items.
pub(crate) fn event(bytes: usize, random: &mut Rng) -> String {
    let mut event = format!("{ID_PREFIX}{}\"", id(random));
    let limit = bytes.saturating_sub(NOTE_PREFIX.len() + NOTE_SUFFIX.len());
    for field in fields(random) {
        if event.len() + field.len() <= limit {
            event.push_str(&field);
        }
    }
    append_items(&mut event, limit, random);
    if event.len() > limit {
        let spaces = bytes.saturating_sub(BYTES_MIN);
        return event + &" ".repeat(spaces) + "}";
    }
    event.push_str(NOTE_PREFIX);
    let note_end = bytes - NOTE_SUFFIX.len();
    while event.len() < note_end {
        event.push_str(pick(&NOTES, random));
    }
    event.truncate(note_end);
    event + NOTE_SUFFIX
}

/// An id that varies where the stamps of one batch do, so that an event compresses alike with and
/// without a stamp.
fn id(random: &mut Rng) -> String {
    let (sequence, time, checksum) = (random.u8(..), random.u32(..1 << 24), random.u32(..));
    format!("5f3a9c1e00000007{sequence:016x}188672a4c9{time:06x}{checksum:08x}")
}

/// The fields before the items, each with its leading comma.
fn fields(random: &mut Rng) -> [String; 7] {
    let (second, milli) = (random.u32(..60), random.u32(..1000));
    let (first, last) = (pick(&FIRST_NAMES, random), pick(&LAST_NAMES, random));
    let (customer, country) = (random.u32(100_000..1_000_000), pick(&COUNTRIES, random));
    let (amount, currency) = (price(50_000, random), pick(&CURRENCIES, random));
    [
        format!(r#","type":"{}""#, pick(&TYPES, random)),
        format!(r#","timestamp":"2026-01-15T09:41:{second:02}.{milli:03}Z""#),
        format!(r#","orderId":"ORD-48{:06}""#, random.u32(..1_000_000)),
        format!(r#","spanId":"{:016x}""#, random.u64(..)),
        format!(r#","status":"{}""#, pick(&STATUSES, random)),
        format!(r#","amount":{amount},"currency":"{currency}""#),
        format!(r#","customer":{{"id":{customer},"name":"{first} {last}","country":"{country}"}}"#),
    ]
}

/// Appends an array of as many items as fit in `limit` bytes, if any does.
fn append_items(event: &mut String, limit: usize, random: &mut Rng) {
    let before = event.len();
    let mut separator = r#","items":["#;
    loop {
        let (sku, name) = (random.u32(10_000..100_000), pick(&PRODUCTS, random));
        let (quantity, price) = (pick(&[1, 2, 3, 4], random), price(20_000, random));
        let item = format!(
            r#"{separator}{{"sku":"SKU-{sku}","name":"{name}","quantity":{quantity},"price":{price}}}"#
        );
        if event.len() + item.len() + "]".len() > limit {
            break;
        }
        event.push_str(&item);
        separator = ",";
    }
    if event.len() > before {
        event.push(']');
    }
}

fn price(cents_max: u32, random: &mut Rng) -> String {
    let cents = random.u32(100..cents_max);
    format!("{}.{:02}", cents / 100, cents % 100)
}

/// Picks one of the choices, the earlier ones more often.
fn pick<T: Copy>(choices: &[T], random: &mut Rng) -> T {
    let (one, other) = (random.usize(..choices.len()), random.usize(..choices.len()));
    choices[one.min(other)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_of_any_size_is_one_line_of_json_of_that_size() {
        let mut random = Rng::with_seed(1);
        for bytes in (0..1200).chain([100_000]) {
            let event = event(bytes, &mut random);
            assert_eq!(event.len(), bytes.max(BYTES_MIN), "{event}");
            assert!(event.is_ascii() && !event.contains('\n'), "{event}");
            let parsed: serde_json::Value = serde_json::from_str(&event).unwrap();
            assert_eq!(parsed["id"].as_str().unwrap().len(), ID_DIGITS);
            if bytes >= 450 {
                assert!(parsed["items"][0]["price"].is_number(), "{event}");
                assert!(parsed["customer"]["name"].is_string(), "{event}");
            }
        }
    }
}
