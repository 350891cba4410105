//! Writes JSON of bounded size: field names can make it far larger than the data that it came from. Pure.

use std::io;

const TEXT_BYTES_MAX: usize = 16 << 20;

pub(crate) struct BoundedText(Vec<u8>);

impl io::Write for BoundedText {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > TEXT_BYTES_MAX {
            return Err(io::Error::other(format!(
                "its JSON exceeds {} MiB",
                TEXT_BYTES_MAX >> 20
            )));
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) fn json_text(
    write: impl FnOnce(&mut serde_json::Serializer<BoundedText>) -> serde_json::Result<()>,
) -> anyhow::Result<String> {
    let mut serializer = serde_json::Serializer::new(BoundedText(Vec::new()));
    write(&mut serializer)?;
    Ok(String::from_utf8(serializer.into_inner().0)?)
}
