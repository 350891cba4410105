//! Groups key-value pairs into the nested lists that messages and records use. Pure.

/// Merges consecutive pairs with the same key into one entry.
pub fn by_key<K: PartialEq, V, T>(
    pairs: impl IntoIterator<Item = impl Into<(K, V)>>,
    mut entry: impl FnMut(K, Vec<V>) -> T,
) -> Vec<T> {
    let mut lists: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs.into_iter().map(Into::into) {
        match lists.last_mut() {
            Some((last, values)) if *last == key => values.push(value),
            _ => lists.push((key, vec![value])),
        }
    }
    lists
        .into_iter()
        .map(|(key, values)| entry(key, values))
        .collect()
}
