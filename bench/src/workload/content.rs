//! What the values of the records are made of. Pure.

use std::fmt;
use std::str::FromStr;

use anyhow::{Result, bail};
use serde::{Deserialize, Serialize};

/// Words of the text content.
const WORDS: [&str; 16] = [
    "order", "user", "created", "payment", "status", "amount", "item", "shipped", "the", "event",
    "account", "of", "session", "page", "view", "price",
];

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) enum Content {
    /// Bytes that do not compress.
    Random,
    Zeros,
    /// Words, which compress about as logs do.
    Text,
    /// This fraction is random, and the rest is zeros.
    Ratio(f64),
    /// JSON events.
    Json,
}

impl Content {
    /// Generates a value of this size.
    pub(crate) fn value(self, size: usize, random: &mut fastrand::Rng) -> Vec<u8> {
        let mut bytes = vec![0; size];
        match self {
            Self::Random => random.fill(&mut bytes),
            Self::Zeros => {}
            Self::Json => bytes = super::events::event(size, random).into_bytes(),
            Self::Text => {
                let mut rest = bytes.as_mut_slice();
                while !rest.is_empty() {
                    let word = WORDS[random.usize(..WORDS.len())].as_bytes();
                    let len = word.len().min(rest.len());
                    rest[..len].copy_from_slice(&word[..len]);
                    rest = &mut rest[len..];
                    if let Some(space) = rest.first_mut() {
                        *space = b' ';
                        rest = &mut rest[1..];
                    }
                }
            }
            Self::Ratio(ratio) => {
                let part = super::units::to_whole(bytes.len() as f64 * ratio.clamp(0.0, 1.0));
                let part = usize::try_from(part).unwrap_or(0).min(bytes.len());
                random.fill(&mut bytes[..part]);
            }
        }
        bytes
    }
}

impl FromStr for Content {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        match text.split_whitespace().collect::<Vec<_>>().as_slice() {
            ["random"] => Ok(Self::Random),
            ["zeros"] => Ok(Self::Zeros),
            ["text"] => Ok(Self::Text),
            ["json"] => Ok(Self::Json),
            ["ratio", ratio] => match ratio.parse() {
                Ok(ratio) if (0.0..=1.0).contains(&ratio) => Ok(Self::Ratio(ratio)),
                Ok(_) | Err(_) => bail!("'{ratio}' is not a fraction between 0 and 1"),
            },
            _ => bail!("'{text}' is not random, zeros, text, json or 'ratio R'"),
        }
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Random => write!(f, "random"),
            Self::Zeros => write!(f, "zeros"),
            Self::Text => write!(f, "text"),
            Self::Json => write!(f, "json"),
            Self::Ratio(ratio) => write!(f, "ratio {ratio}"),
        }
    }
}

impl TryFrom<String> for Content {
    type Error = anyhow::Error;

    fn try_from(text: String) -> Result<Self> {
        text.parse()
    }
}

impl From<Content> for String {
    fn from(content: Content) -> Self {
        content.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contents_are_what_they_say() {
        let mut random = fastrand::Rng::with_seed(1);
        let bytes = Content::Ratio(0.25).value(1000, &mut random);
        let zeros = bytes.iter().filter(|byte| **byte == 0).count();
        assert!((750..760).contains(&zeros), "{zeros}");
        let bytes = Content::Text.value(1000, &mut random);
        assert!(bytes.is_ascii() && !bytes.contains(&0));
        for text in ["random", "zeros", "text", "json", "ratio 0.5"] {
            assert_eq!(text.parse::<Content>().unwrap().to_string(), text);
        }
        assert!("ratio 2".parse::<Content>().is_err());
    }
}
