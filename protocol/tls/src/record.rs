//! The TLS record layer for one direction: key, sequence number and the version's record format.
//! Pure.
//!
//! rustls would copy each sent byte twice, at 0.70 CPU seconds per GB. Encrypting straight from the
//! caller's buffer takes 0.28 (AES-256-GCM, 16 KiB records, AMD EPYC).

use std::ops::Range;

use aws_lc_rs::aead::{self, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use rustls::{ConnectionTrafficSecrets, ProtocolVersion};

pub(crate) const HEADER_BYTES: usize = 5;
pub(crate) const PLAIN_BYTES_MAX: usize = 1 << 14;
/// The maximum ciphertext expansion of a record. TLS 1.3 has a lower limit, which is not enforced.
const EXPANSION_BYTES_MAX: usize = 2048;
/// The part of a nonce that each record of TLS 1.2 with AES-GCM carries.
const EXPLICIT_BYTES: usize = 8;
const TAG_BYTES: usize = 16;
/// Both TLS 1.2 and 1.3 write this version into record headers.
const WRITTEN_VERSION: [u8; 2] = [3, 3];

/// The content types of records.
pub(crate) const ALERT: u8 = 21;
pub(crate) const HANDSHAKE: u8 = 22;
pub(crate) const DATA: u8 = 23;

/// A fatal error of the record layer. The connection must be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    #[error("cannot decrypt a TLS record")]
    BadRecordMac,
    #[error("a record that is longer than TLS allows")]
    TooLong,
    #[error("unexpected TLS message after the handshake")]
    Unexpected,
    #[error("the peer sent alert {0}")]
    Alert(u8),
    #[error("the TLS key has reached its usage limit")]
    SequenceExhausted,
    #[error("cannot derive the next TLS key")]
    NoNextKey,
}

impl RecordError {
    /// The alert description to send to the peer, or `None` if no alert is sent.
    pub(crate) fn alert(self) -> Option<u8> {
        match self {
            Self::BadRecordMac => Some(20),
            Self::TooLong => Some(22),
            Self::Unexpected => Some(10),
            Self::NoNextKey => Some(80),
            Self::Alert(_) | Self::SequenceExhausted => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Tls13,
    Tls12Gcm,
    Tls12ChaCha,
}

/// The key and sequence number of one direction.
pub(crate) struct Cipher {
    key: LessSafeKey,
    iv: [u8; NONCE_LEN],
    form: Form,
    sequence: u64,
}

impl Cipher {
    pub(crate) fn new(
        version: ProtocolVersion,
        sequence: u64,
        secrets: &ConnectionTrafficSecrets,
    ) -> Option<Self> {
        let (algorithm, key, iv, tls12) = match secrets {
            ConnectionTrafficSecrets::Aes128Gcm { key, iv } => {
                (&aead::AES_128_GCM, key, iv, Form::Tls12Gcm)
            }
            ConnectionTrafficSecrets::Aes256Gcm { key, iv } => {
                (&aead::AES_256_GCM, key, iv, Form::Tls12Gcm)
            }
            ConnectionTrafficSecrets::Chacha20Poly1305 { key, iv } => {
                (&aead::CHACHA20_POLY1305, key, iv, Form::Tls12ChaCha)
            }
            _ => return None,
        };
        let key = UnboundKey::new(algorithm, key.as_ref()).ok()?;
        Some(Self {
            key: LessSafeKey::new(key),
            iv: iv.as_ref().try_into().ok()?,
            form: if version == ProtocolVersion::TLSv1_3 {
                Form::Tls13
            } else {
                tls12
            },
            sequence,
        })
    }

    pub(crate) fn is_tls13(&self) -> bool {
        self.form == Form::Tls13
    }

    /// The number of records encrypted or decrypted with this key.
    pub(crate) fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Encrypts `plain` and appends it as one record. It may have at most [`PLAIN_BYTES_MAX`]
    /// bytes.
    pub(crate) fn seal(
        &mut self,
        kind: u8,
        plain: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), RecordError> {
        debug_assert!(plain.len() <= PLAIN_BYTES_MAX);
        let nonce = self.next_nonce();
        let sealed = match self.form {
            Form::Tls13 => {
                let header = header(DATA, plain.len() + 1 + TAG_BYTES);
                out.extend_from_slice(&header);
                self.seal_behind(nonce, &header, plain, &[kind], out)
            }
            Form::Tls12Gcm => {
                let bytes = EXPLICIT_BYTES + plain.len() + TAG_BYTES;
                out.extend_from_slice(&header(kind, bytes));
                out.extend_from_slice(&nonce[NONCE_LEN - EXPLICIT_BYTES..]);
                let header = self.authenticated(kind, plain.len());
                self.seal_behind(nonce, &header, plain, &[], out)
            }
            Form::Tls12ChaCha => {
                out.extend_from_slice(&header(kind, plain.len() + TAG_BYTES));
                let header = self.authenticated(kind, plain.len());
                self.seal_behind(nonce, &header, plain, &[], out)
            }
        };
        self.sequence += 1;
        sealed
    }

    fn seal_behind(
        &self,
        nonce: [u8; NONCE_LEN],
        header: &[u8],
        plain: &[u8],
        kind: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), RecordError> {
        let nonce = Nonce::assume_unique_for_key(nonce);
        let header = Aad::from(header);
        self.key
            .seal_out_of_place_append(nonce, header, plain, kind, out)
            .map_err(|_| RecordError::SequenceExhausted)
    }

    /// Decrypts a complete record in place. Returns its content type and the range of the
    /// plaintext.
    pub(crate) fn open(&mut self, record: &mut [u8]) -> Result<(u8, Range<usize>), RecordError> {
        let (header, body) = record
            .split_first_chunk_mut::<HEADER_BYTES>()
            .ok_or(RecordError::BadRecordMac)?;
        let mut nonce = self.next_nonce();
        let mut begin = 0;
        if self.form == Form::Tls12Gcm {
            begin = EXPLICIT_BYTES;
            let explicit = body.get(..begin).ok_or(RecordError::BadRecordMac)?;
            nonce[NONCE_LEN - EXPLICIT_BYTES..].copy_from_slice(explicit);
        }
        let sealed = &mut body[begin..];
        let plain_bytes = sealed
            .len()
            .checked_sub(TAG_BYTES)
            .ok_or(RecordError::BadRecordMac)?;
        let nonce = Nonce::assume_unique_for_key(nonce);
        let opened = if self.is_tls13() {
            self.key.open_in_place(nonce, Aad::from(*header), sealed)
        } else {
            let header = self.authenticated(header[0], plain_bytes);
            self.key.open_in_place(nonce, Aad::from(header), sealed)
        };
        let plain = opened.map_err(|_| RecordError::BadRecordMac)?;
        self.sequence += 1;
        let (kind, plain_bytes) = if self.form == Form::Tls13 {
            // The content type is the last non-zero byte; the zeros after it are padding.
            let last = plain.iter().rposition(|byte| *byte != 0);
            let last = last.ok_or(RecordError::Unexpected)?;
            (plain[last], last)
        } else {
            (header[0], plain.len())
        };
        if plain_bytes > PLAIN_BYTES_MAX {
            return Err(RecordError::TooLong);
        }
        let begin = HEADER_BYTES + begin;
        Ok((kind, begin..begin + plain_bytes))
    }

    fn next_nonce(&self) -> [u8; NONCE_LEN] {
        let mut nonce = self.iv;
        let counted = nonce.iter_mut().rev().zip(self.sequence.to_le_bytes());
        counted.for_each(|(byte, of_sequence)| *byte ^= of_sequence);
        nonce
    }

    /// The additional authenticated data of TLS 1.2.
    fn authenticated(&self, kind: u8, plain_bytes: usize) -> [u8; 13] {
        let mut header = [0; 13];
        header[..8].copy_from_slice(&self.sequence.to_be_bytes());
        header[8] = kind;
        header[9..11].copy_from_slice(&WRITTEN_VERSION);
        header[11..].copy_from_slice(&wire_length(plain_bytes));
        header
    }
}

fn header(kind: u8, body_bytes: usize) -> [u8; HEADER_BYTES] {
    let [high, low] = wire_length(body_bytes);
    [kind, WRITTEN_VERSION[0], WRITTEN_VERSION[1], high, low]
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "a record has 18 KiB at most"
)]
fn wire_length(bytes: usize) -> [u8; 2] {
    (bytes as u16).to_be_bytes()
}

/// Whether a record may begin with this byte.
pub(crate) fn is_kind(first: u8) -> bool {
    const CHANGE_CIPHER_SPEC: u8 = 20;
    (CHANGE_CIPHER_SPEC..=DATA).contains(&first)
}

/// The length of the first record, including its header. `None` until the header has arrived.
pub(crate) fn length(received: &[u8]) -> Result<Option<usize>, RecordError> {
    let Some(header) = received.first_chunk::<HEADER_BYTES>() else {
        return Ok(None);
    };
    let bytes = usize::from(u16::from_be_bytes([header[3], header[4]]));
    if bytes > PLAIN_BYTES_MAX + EXPANSION_BYTES_MAX {
        return Err(RecordError::TooLong);
    }
    Ok(Some(HEADER_BYTES + bytes))
}
