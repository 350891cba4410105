//! The floor: a minimal broker that serves as the baseline for a real broker's cost. Shell.
//!
//! It receives all pending requests, validates them, stores them with one durable write, responds,
//! and passes the records on to consumers. It has one thread and keeps no log, so it can only be
//! consumed at the end.

use std::fs::{File, OpenOptions};
use std::io::{self, IoSlice, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use protocol::api_key::ApiKey;
use runtime::clock;
use runtime::extent::{ExtentPool, ExtentWriter, PAGE_BYTES, PoolOptions};
use rustix::buffer::spare_capacity;
use rustix::event::Timespec;
use rustix::event::epoll::{self, CreateFlags, Event, EventData, EventFlags};

use super::partition_files::PartitionFiles;
use super::sink::Sink;
use super::tail::{Fetch, Tail};

/// The maximum size of one write.
const ROUND_BYTES: usize = 16 << 20;
/// The maximum size of a request. A connection is read only if the round has room for one read of
/// this size and for the rest of the last request in it.
const REQUEST_BYTES_MAX: usize = 4 << 20;
/// The file is written over and over, so that its size never changes.
const FILE_BYTES: u64 = 256 << 20;
/// The first bytes of a Produce request, the only kind that needs a write.
const PRODUCE: [u8; 2] = ApiKey::Produce.code().to_be_bytes();
/// The first bytes of a Fetch request, which may have to wait for records.
const FETCH: [u8; 2] = ApiKey::Fetch.code().to_be_bytes();
/// The first bytes of a `CreateTopics` request, which marks the start of a run.
const CREATE_TOPICS: [u8; 2] = ApiKey::CreateTopics.code().to_be_bytes();
/// How often delayed fetches are checked while no request arrives.
const POLL_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 50_000_000,
};
const EVENTS_MAX: usize = 1024;
const LISTENER: u64 = u64::MAX;

/// A request in the memory of a round, without its length.
struct Request {
    connection: usize,
    range: Range<usize>,
}

/// A delayed Fetch request.
struct DelayedFetch {
    connection: usize,
    fetch: Fetch,
    /// When it expires and gets an empty response.
    deadline: Duration,
}

struct Floor {
    listener: TcpListener,
    epoll: OwnedFd,
    /// Indexed by epoll token. Closed connections are `None`.
    connections: Vec<Option<TcpStream>>,
    round: ExtentWriter,
    file: File,
    position: u64,
    /// Where each partition has a file, instead of the one for all.
    files: Option<PartitionFiles>,
    sink: Sink,
    /// The recent records of the most recently created topics.
    tail: Tail,
    delayed: Vec<DelayedFetch>,
}

/// Serves until the process is killed. Prints its address on standard output once it listens.
///
/// # Errors
/// It cannot listen, or cannot write to the file.
pub(crate) fn serve(listen: SocketAddr, path: &Path, logs: Option<&Path>) -> io::Result<()> {
    let listener = TcpListener::bind(listen)?;
    let address = listener.local_addr()?;
    writeln!(io::stdout(), "listens on {address}")?;
    let epoll = epoll::create(CreateFlags::CLOEXEC)?;
    epoll::add(
        &epoll,
        &listener,
        EventData::new_u64(LISTENER),
        EventFlags::IN,
    )?;
    let pool = ExtentPool::new(PoolOptions { idle_bytes_max: 0 });
    let mut round = pool.allocate(ROUND_BYTES);
    while round.append(&[0; PAGE_BYTES]) > 0 {}
    let mut options = OpenOptions::new();
    options.create_new(true).write(true);
    let file = options
        .custom_flags(libc::O_DIRECT | libc::O_DSYNC)
        .open(path)?;
    std::fs::remove_file(path)?; // it goes with the process
    let mut floor = Floor {
        listener,
        epoll,
        connections: Vec::new(),
        round,
        file,
        position: 0,
        files: logs.map(PartitionFiles::new).transpose()?,
        sink: Sink::new(address.port(), None),
        tail: Tail::default(),
        delayed: Vec::new(),
    };
    while floor.position < FILE_BYTES {
        floor.store(ROUND_BYTES)?;
    }
    loop {
        floor.serve_round()?;
    }
}

impl Floor {
    /// Serves one round of requests from all readable connections.
    fn serve_round(&mut self) -> io::Result<()> {
        let (mut requests, end) = self.receive_all()?;
        let is_fetch = |request: &mut Request| self.has_api_key(request, &FETCH);
        let fetches: Vec<Request> = requests.extract_if(.., is_fetch).collect();
        let responses: Vec<_> = requests
            .iter()
            .map(|request| self.handle(request))
            .collect();
        if requests
            .iter()
            .any(|request| self.has_api_key(request, &PRODUCE))
        {
            match &mut self.files {
                Some(files) => files.store()?,
                None => self.store(end)?,
            }
        }
        for (request, response) in requests.iter().zip(responses) {
            let pieces = response.map(|response| vec![Bytes::from(response)]);
            self.send(request.connection, pieces);
        }
        for request in fetches {
            match Fetch::parse(self.frame(&request)) {
                Some(fetch) => self.delayed.push(DelayedFetch {
                    connection: request.connection,
                    deadline: clock::monotonic() + fetch.max_wait,
                    fetch,
                }),
                None => self.send(request.connection, None),
            }
        }
        self.complete_delayed();
        Ok(())
    }

    /// Waits for requests. Returns them, and the bytes of the round's buffer that they occupy.
    fn receive_all(&mut self) -> io::Result<(Vec<Request>, usize)> {
        let mut events: Vec<Event> = Vec::with_capacity(EVENTS_MAX);
        let timeout = (!self.delayed.is_empty()).then_some(&POLL_INTERVAL);
        epoll::wait(&self.epoll, spare_capacity(&mut events), timeout)?;
        let mut requests = Vec::new();
        let mut end = 0;
        for event in events {
            let number = event.data.u64();
            if number == LISTENER {
                self.accept()?;
            } else if ROUND_BYTES - end > 2 * REQUEST_BYTES_MAX {
                let connection = usize::try_from(number).unwrap_or(usize::MAX);
                // A failed connection is simply closed.
                if self.receive(connection, &mut end, &mut requests).is_err() {
                    self.connections[connection] = None;
                }
            }
        }
        Ok((requests, end))
    }

    fn has_api_key(&self, request: &Request, key: &[u8]) -> bool {
        self.round.as_slice()[request.range.clone()].starts_with(key)
    }

    fn frame(&self, request: &Request) -> Bytes {
        self.round.slice(request.range.clone()).into_bytes()
    }

    /// Handles any request except Fetch. Produced records are appended to the tail.
    fn handle(&mut self, request: &Request) -> Option<Vec<u8>> {
        if self.has_api_key(request, &CREATE_TOPICS) {
            self.tail = Tail::default();
        }
        let frame = self.frame(request);
        let append = |topic: &_, partition, header: &_, batch: &_| {
            if let Some(files) = &mut self.files {
                files.append(topic, partition, batch);
            }
            self.tail.append(topic, partition, header, batch)
        };
        self.sink.handle(frame, append)
    }

    /// Completes the delayed fetches that have data or have expired.
    fn complete_delayed(&mut self) {
        let now = clock::monotonic();
        for delayed in std::mem::take(&mut self.delayed) {
            match self
                .tail
                .try_complete(&delayed.fetch, delayed.deadline <= now)
            {
                Some(response) => self.send(delayed.connection, Some(response)),
                None => self.delayed.push(delayed),
            }
        }
    }

    /// Sends a response. Closes the connection if there is no response, or if the write fails.
    fn send(&mut self, connection: usize, response: Option<Vec<Bytes>>) {
        let connection = &mut self.connections[connection];
        let sent = match (response, connection.as_mut()) {
            (Some(pieces), Some(stream)) => write_pieces(stream, &pieces).is_ok(),
            (None, _) | (_, None) => false,
        };
        if !sent {
            *connection = None;
        }
    }

    fn accept(&mut self) -> io::Result<()> {
        let (stream, _) = self.listener.accept()?;
        stream.set_nodelay(true)?;
        let number = EventData::new_u64(self.connections.len() as u64);
        epoll::add(&self.epoll, &stream, number, EventFlags::IN)?;
        self.connections.push(Some(stream));
        Ok(())
    }

    /// Takes what a connection has sent, and waits for the rest of a request that has begun.
    fn receive(
        &mut self,
        connection: usize,
        end: &mut usize,
        requests: &mut Vec<Request>,
    ) -> io::Result<()> {
        let Some(stream) = &mut self.connections[connection] else {
            return Ok(());
        };
        let room = &mut self.round.as_mut_slice()[*end..];
        let mut received = stream.read(&mut room[..REQUEST_BYTES_MAX])?;
        if received == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut at = 0;
        while at < received {
            let begin = at + size_of::<i32>();
            received = fill(stream, room, received..begin)?;
            let length = room[at..].first_chunk().copied().unwrap_or_default();
            at = begin + usize::try_from(i32::from_be_bytes(length)).unwrap_or(REQUEST_BYTES_MAX);
            received = fill(stream, room, received..at)?;
            requests.push(Request {
                connection,
                range: *end + begin..*end + at,
            });
        }
        *end += at;
        Ok(())
    }

    fn store(&mut self, bytes: usize) -> io::Result<()> {
        let pages = bytes.next_multiple_of(PAGE_BYTES);
        if self.position + pages as u64 > FILE_BYTES {
            self.position = 0;
        }
        let round = &self.round.as_slice()[..pages];
        self.file.write_all_at(round, self.position)?;
        self.position += pages as u64;
        Ok(())
    }
}

/// Blocks until the missing range has been read. Returns the number of bytes now in `room`.
fn fill(stream: &mut TcpStream, room: &mut [u8], missing: Range<usize>) -> io::Result<usize> {
    if missing.is_empty() {
        return Ok(missing.start);
    }
    let into = room.get_mut(missing.clone());
    stream.read_exact(into.ok_or(io::ErrorKind::InvalidData)?)?;
    Ok(missing.end)
}

fn write_pieces(stream: &mut TcpStream, pieces: &[Bytes]) -> io::Result<()> {
    let mut slices: Vec<IoSlice<'_>> = pieces.iter().map(|piece| IoSlice::new(piece)).collect();
    let mut left = &mut slices[..];
    while !left.is_empty() {
        let sent = stream.write_vectored(left)?;
        IoSlice::advance_slices(&mut left, sent);
    }
    Ok(())
}
