//! What all machines of a simulation share: the time, chance, the post between them, and what is reported.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use super::invariants::Violation;
use super::network::Weather;
use super::random::Random;
use super::tally::Tally;

/// The first machine of a broker has the number of its node id; replacements get the next free numbers.
pub(crate) type MachineId = u8;

/// What happens on a machine when it arrives there.
pub(crate) type Letter = Box<dyn FnOnce()>;

/// A letter to a dead or unreachable machine is tried again after this time, as packets are.
const AGAIN_AFTER: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct Post {
    /// By the time of its arrival, and in the order sent.
    letters: BTreeMap<(Duration, u64), (MachineId, MachineId, Letter)>,
    sent: u64,
}

pub(crate) struct World {
    now: Cell<Duration>,
    pub(crate) random: RefCell<Random>,
    pub(crate) weather: RefCell<Weather>,
    post: RefCell<Post>,
    /// From whom to whom nothing arrives.
    cuts: RefCell<BTreeSet<(MachineId, MachineId)>>,
    /// Machines without power.
    dark: RefCell<BTreeSet<MachineId>>,
    pub(crate) tally: Tally,
    violation: RefCell<Option<Violation>>,
    /// Of everything that happened.
    digest: Cell<u64>,
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("World")
            .field("now", &self.now)
            .finish_non_exhaustive()
    }
}

impl World {
    pub(crate) fn new(random: Random, weather: Weather) -> Self {
        Self {
            now: Cell::new(Duration::ZERO),
            random: RefCell::new(random),
            weather: RefCell::new(weather),
            post: RefCell::default(),
            cuts: RefCell::default(),
            dark: RefCell::default(),
            tally: Tally::default(),
            violation: RefCell::default(),
            digest: Cell::default(),
        }
    }

    pub(crate) fn now(&self) -> Duration {
        self.now.get()
    }

    pub(crate) fn advance(&self, to: Duration) {
        self.now.set(self.now.get().max(to));
    }

    /// Notes that a machine does something now.
    pub(crate) fn note_event(&self, machine: u64) {
        let mixed = self.digest.get().rotate_left(7) ^ (machine << 56);
        let nanos = self.now().subsec_nanos();
        self.digest.set(
            mixed
                .wrapping_add(nanos.into())
                .wrapping_mul(0x9E37_79B9_7F4A_7C15),
        );
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest.get()
    }

    pub(crate) fn report(&self, name: &'static str, detail: String) {
        tracing::info!("{name} broken: {detail}");
        let violation = Violation { name, detail };
        self.violation.borrow_mut().get_or_insert(violation);
    }

    pub(crate) fn violation(&self) -> Option<Violation> {
        self.violation.borrow().clone()
    }

    /// Sends a letter, which takes as long as the weather says.
    pub(crate) fn send(&self, from: MachineId, to: MachineId, letter: Letter) {
        let takes = self.weather.borrow().takes(&mut self.random.borrow_mut());
        self.send_at(self.now() + takes, (from, to), letter);
    }

    pub(crate) fn send_at(&self, at: Duration, (from, to): (MachineId, MachineId), letter: Letter) {
        let mut post = self.post.borrow_mut();
        post.sent += 1;
        let number = post.sent;
        post.letters.insert((at, number), (from, to, letter));
    }

    /// When the next letter arrives.
    pub(crate) fn next_letter(&self) -> Option<Duration> {
        let post = self.post.borrow();
        post.letters.first_key_value().map(|((at, _), _)| *at)
    }

    /// Takes the next letter out; none when it cannot arrive now and is tried again.
    pub(crate) fn take_letter(&self) -> Option<(MachineId, Letter)> {
        let ((at, _), (from, to, letter)) = self.post.borrow_mut().letters.pop_first()?;
        if self.is_cut(from, to) {
            self.send_at(at + AGAIN_AFTER, (from, to), letter);
            return None;
        }
        Some((to, letter))
    }

    /// What a machine has sent does not arrive any more.
    pub(crate) fn lose_letters(&self, from: MachineId) {
        let letters = std::mem::take(&mut self.post.borrow_mut().letters);
        let (lost, kept) = letters
            .into_iter()
            .partition(|(_, (sender, ..))| *sender == from);
        self.post.borrow_mut().letters = kept;
        let lost: BTreeMap<_, _> = lost;
        drop(lost);
    }

    /// Letters hold the world, which would never be freed. A socket in one sends another when it goes.
    pub(crate) fn close_post(&self) {
        while self.next_letter().is_some() {
            drop(self.post.take());
        }
    }

    fn is_cut(&self, from: MachineId, to: MachineId) -> bool {
        let dark = self.dark.borrow();
        dark.contains(&to) || (from != to && self.cuts.borrow().contains(&(from, to)))
    }

    /// From now on nothing arrives that one machine sends to another.
    pub(crate) fn cut(&self, from: MachineId, to: MachineId) {
        self.cuts.borrow_mut().insert((from, to));
    }

    /// The two reach each other again.
    pub(crate) fn mend(&self, one: MachineId, other: MachineId) {
        let mut cuts = self.cuts.borrow_mut();
        cuts.remove(&(one, other));
        cuts.remove(&(other, one));
    }

    pub(crate) fn mend_all(&self) {
        self.cuts.borrow_mut().clear();
    }

    pub(crate) fn has_power(&self, machine: MachineId) -> bool {
        !self.dark.borrow().contains(&machine)
    }

    pub(crate) fn set_power(&self, machine: MachineId, is_on: bool) {
        let mut dark = self.dark.borrow_mut();
        match is_on {
            true => dark.remove(&machine),
            false => dark.insert(machine),
        };
    }
}
