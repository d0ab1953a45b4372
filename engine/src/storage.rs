//! The entries that Raft has handed out, in memory until the host compacts them.

use crate::entry;
use raft::eraftpb::{Entry, Snapshot, SnapshotMetadata};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError, NO_LIMIT};
use std::collections::VecDeque;

#[derive(Default)]
pub struct Log {
    pub initial: RaftState,
    pub offered: Option<SnapshotMetadata>,
    base_index: u64,
    base_term: u64,
    entries: VecDeque<Entry>,
}

impl Log {
    pub fn last(&self) -> u64 {
        self.base_index + self.entries.len() as u64
    }

    /// The entries from `low` to before `high`.
    pub fn range(&self, low: u64, high: u64) -> impl ExactSizeIterator<Item = &Entry> {
        self.entries.range(self.place(low)..self.place(high))
    }

    /// Replaces the entries with the same or a higher index.
    pub fn put(&mut self, entry: Entry) {
        self.entries.truncate(self.place(entry.index));
        self.entries.push_back(entry);
    }

    pub fn restart_at(&mut self, index: u64, term: u64) {
        self.entries.clear();
        (self.base_index, self.base_term) = (index, term);
    }

    pub fn compact(&mut self, index: u64) {
        if index > self.base_index {
            let place = self.place(index);
            (self.base_index, self.base_term) = (index, self.entries[place].term);
            self.entries.drain(..=place);
        }
    }

    fn place(&self, index: u64) -> usize {
        let (base, last) = (self.base_index, self.last());
        assert!(base < index && index <= last + 1, "entry {index} is outside of the log ({base}, {last}]");
        (index - base - 1) as usize
    }
}

impl Storage for Log {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(self.initial.clone())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        if low <= self.base_index {
            return Err(Error::Store(StorageError::Compacted));
        }
        let limit = max_size.into().unwrap_or(NO_LIMIT);
        let mut total = 0;
        let fitting = self.range(low, high).take_while(|entry| {
            total += entry::cost(entry);
            entry.index == low || total <= limit
        });
        Ok(fitting.cloned().collect())
    }

    fn term(&self, index: u64) -> Result<u64> {
        match index {
            _ if index == self.base_index => Ok(self.base_term),
            _ if index < self.base_index => Err(Error::Store(StorageError::Compacted)),
            _ if index > self.last() => Err(Error::Store(StorageError::Unavailable)),
            _ => Ok(self.entries[self.place(index)].term),
        }
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.base_index + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.last())
    }

    /// A node refuses a snapshot that does not list it, and cannot continue from one before the base.
    fn snapshot(&self, _: u64, to: u64) -> Result<Snapshot> {
        let usable = self.offered.as_ref().filter(|offered| {
            let nodes = offered.get_conf_state();
            offered.index >= self.base_index.max(1)
                && (nodes.voters.contains(&to) || nodes.learners.contains(&to))
        });
        match usable {
            Some(offered) => Ok(Snapshot { metadata: Some(offered.clone()), ..Snapshot::default() }),
            None => Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable)),
        }
    }
}
