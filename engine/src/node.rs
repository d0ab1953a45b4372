//! The operations of a node. engine.ts has their contract.

use crate::outbox::Outbox;
use crate::storage::Log;
use crate::wire::Writer;
use crate::{entry, guard, host};
use raft::eraftpb::{ConfChange, ConfChangeType, Entry, SnapshotMetadata};
use raft::{Progress, RawNode, SnapshotStatus, StateRole, INVALID_ID};

pub struct Node {
    raw: RawNode<Log>,
    outbox: Outbox,
}

impl Node {
    pub fn new(raw: RawNode<Log>) -> Node {
        let mut outbox = Outbox::default();
        outbox.applicable = raw.raft.raft_log.applied;
        Node { raw, outbox }
    }

    pub fn tick(&mut self) {
        if !guard::would_lead_too_early(&self.raw.raft) {
            self.raw.tick();
        }
    }

    pub fn campaign(&mut self) {
        if self.raw.raft.promotable() && !guard::would_lead_too_early(&self.raw.raft) {
            self.raw.campaign().unwrap();
        }
    }

    pub fn transfer(&mut self, to: u64) {
        // a follower would forward it
        if self.leads() {
            self.raw.transfer_leader(to);
        }
    }

    /// Only appends; `send_proposed` sends. `RawNode::propose` would send one append per entry.
    pub fn propose(&mut self, entry: Entry) -> bool {
        if !self.leads() || self.raw.raft.lead_transferee.is_some() {
            return false;
        }
        if let Some(change) = entry::change_of(&entry) {
            if self.raw.raft.has_pending_conf() || !self.leaves_a_voter(&change) {
                return false;
            }
            self.raw.raft.pending_conf_index = self.raw.raft.raft_log.last_index() + 1;
        }
        self.raw.raft.append_entry(&mut [entry])
    }

    /// Must run before anything that may send an append. raft-rs limits only the size of entries that
    /// are not in the storage yet, and would ignore their weight.
    pub fn send_proposed(&mut self) {
        if !self.leads() || self.raw.raft.raft_log.unstable_entries().is_empty() {
            return;
        }
        self.outbox.collect(&mut self.raw);
        let raft = &mut self.raw.raft;
        let others: Vec<u64> = raft.prs().iter().map(|(id, _)| *id).filter(|id| *id != raft.id).collect();
        let last = raft.raft_log.last_index();
        for id in others {
            while raft.prs().get(id).is_some_and(|progress| progress.next_idx <= last) {
                let count = raft.msgs.len();
                raft.send_append(id);
                if raft.msgs.len() == count {
                    break;
                }
            }
        }
    }

    pub fn step(&mut self, from: u64, bytes: &[u8]) {
        match guard::admit(&self.raw.raft, from, bytes).map(|message| self.raw.step(message)) {
            Ok(Ok(())) => {}
            Ok(Err(error)) => host::report_ignored(&error.to_string()),
            Err(reason) => host::report_ignored(reason),
        }
        // The nodes of a snapshot count at once. Changes before it must not be applied on top of them.
        if let Some(index) = self.raw.snap().map(|snapshot| snapshot.get_metadata().index) {
            self.raw.raft.raft_log.applied = index;
        }
    }

    pub fn ready(&mut self, output: &mut Writer) {
        self.outbox.collect(&mut self.raw);
        self.outbox.write(&self.raw, output);
    }

    pub fn persisted(&mut self, number: u64) {
        self.raw.on_persist_ready(number);
    }

    pub fn applied(&mut self, index: u64) {
        let (before, applicable) = (self.raw.raft.raft_log.applied, self.outbox.applicable);
        if index <= before {
            return;
        }
        assert!(index <= applicable, "entry {index} is applied, but only {applicable} is applicable");
        let entries = self.raw.store().range(before + 1, index + 1);
        for change in entries.filter_map(entry::change_of).collect::<Vec<_>>() {
            self.apply_change(&change);
        }
        self.raw.advance_apply_to(index);
    }

    pub fn offer_snapshot(&mut self, snapshot: SnapshotMetadata) {
        self.require_applied(snapshot.index);
        self.raw.mut_store().offered = Some(snapshot);
    }

    pub fn compact(&mut self, index: u64) {
        self.require_applied(index);
        self.raw.mut_store().compact(index);
    }

    pub fn progress_of(&self, node: u64) -> Option<&Progress> {
        self.raw.raft.prs().get(node).filter(|_| self.leads())
    }

    pub fn reset_progress(&mut self, node: u64) {
        if node == self.raw.raft.id || self.progress_of(node).is_none() {
            return;
        }
        let next = self.raw.raft.raft_log.last_index() + 1;
        let progress = self.raw.raft.mut_prs().get_mut(node).unwrap();
        progress.become_probe();
        (progress.matched, progress.committed_index, progress.next_idx) = (0, 0, next);
        self.raw.raft.send_append(node);
    }

    pub fn unreachable(&mut self, node: u64) {
        self.raw.report_unreachable(node);
    }

    pub fn snapshot_failed(&mut self, node: u64) {
        self.raw.report_snapshot(node, SnapshotStatus::Failure);
    }

    fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    fn require_applied(&self, index: u64) {
        let applied = self.raw.raft.raft_log.applied.min(self.outbox.applicable);
        assert!(index <= applied, "entry {index} is not applied, only {applied}");
    }

    fn leaves_a_voter(&self, change: &ConfChange) -> bool {
        change.get_change_type() == ConfChangeType::AddNode
            || self.raw.raft.prs().conf().voters().ids().iter().any(|id| id != change.node_id)
    }

    fn apply_change(&mut self, change: &ConfChange) {
        if let Err(error) = self.raw.apply_conf_change(change) {
            panic!("the change of node {} cannot be applied: {error}", change.node_id);
        }
        // raft-rs would let it lead on, and panic at its next commit
        if self.leads() && !self.raw.raft.promotable() {
            let raft = &mut self.raw.raft;
            // tells the others that the change is committed
            raft.bcast_heartbeat();
            raft.become_follower(raft.term, INVALID_ID);
        }
    }
}
