//! The disk operations of a ring: complete ones, and those that a failure or a stop interrupted. Pure.

use std::borrow::Cow;

use runtime::ring::Request;

use super::{Disk, Errno};
use crate::simulation::random::Random;

/// The file that an operation names by its number.
pub(crate) fn node(file: i32) -> usize {
    usize::try_from(file).unwrap()
}

/// As a completion has it: a count, or an error number below zero.
pub(crate) fn result(result: Result<usize, Errno>) -> i32 {
    match result {
        Ok(count) => i32::try_from(count).unwrap(),
        Err(error) => -error,
    }
}

impl Disk {
    /// Whether a full disk rejects the operation.
    pub(crate) fn needs_space(&self, request: &Request<'_>) -> bool {
        match request {
            Request::Open { path, flags } => flags & libc::O_CREAT != 0 && self.find(path).is_err(),
            Request::MakeDir { .. } | Request::Rename { .. } | Request::Allocate { .. } => true,
            Request::Write {
                file,
                parts,
                position,
                ..
            } => {
                let bytes: usize = parts.iter().map(|part| part.len()).sum();
                let file = self.file(node(*file)).unwrap();
                position + bytes as u64 > file.now.len()
            }
            Request::Unlink { .. }
            | Request::Read { .. }
            | Request::Sync { .. }
            | Request::Truncate { .. } => false,
        }
    }

    /// Carries out an operation that began at `moment`.
    pub(crate) fn carry_out(
        &mut self,
        request: Request<'_>,
        moment: u64,
        random: &mut Random,
    ) -> Result<usize, Errno> {
        match request {
            Request::Open { path, flags } => self.open(path, flags),
            Request::MakeDir { path } => self.make_dir(path).map(|()| 0),
            Request::Rename { from, to } => self.rename(from, to).map(|()| 0),
            Request::Unlink { path, directory } => self.unlink(path, directory).map(|()| 0),
            Request::Read {
                file,
                into,
                position,
            } => Ok(self.file(node(file))?.now.read(position, into)),
            Request::Write {
                file,
                parts,
                position,
                durable,
            } => {
                let bytes = match parts[..] {
                    [one] => one.into(),
                    _ => Cow::from(parts.concat()),
                };
                let moment = self.moment();
                let file = self.file_mut(node(file))?;
                if durable {
                    file.write_durably(position, &bytes, moment);
                } else {
                    file.write(position, &bytes, moment);
                }
                Ok(bytes.len())
            }
            Request::Sync { file } => {
                self.sync(node(file), moment, random);
                Ok(0)
            }
            Request::Allocate {
                file,
                position,
                bytes,
            } => {
                let moment = self.moment();
                let file = self.file_mut(node(file))?;
                file.set_len(file.now.len().max(position + bytes), moment);
                Ok(0)
            }
            Request::Truncate { file, len } => {
                let moment = self.moment();
                self.file_mut(node(file))?.set_len(len, moment);
                Ok(0)
            }
        }
    }

    /// What is left of an operation that failed, or that a stop interrupted.
    pub(crate) fn half_done(&mut self, request: Request<'_>, random: &mut Random) {
        let moment = self.moment();
        match request {
            Request::Write {
                file,
                parts,
                position,
                durable,
            } => {
                let bytes = parts.concat();
                let length = random.below(bytes.len() as u64 + 1);
                let length = usize::try_from(length).unwrap();
                let Ok(file) = self.file_mut(node(file)) else {
                    return;
                };
                if durable {
                    file.tear(position, &bytes, random);
                }
                file.write(position, &bytes[..length], moment);
            }
            Request::Sync { file } => self.sync_failed(node(file), random),
            Request::Open { .. }
            | Request::Read { .. }
            | Request::MakeDir { .. }
            | Request::Rename { .. }
            | Request::Unlink { .. }
            | Request::Allocate { .. }
            | Request::Truncate { .. } => {}
        }
    }
}
