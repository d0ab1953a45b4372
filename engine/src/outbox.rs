//! Collects the readies of raft-rs until the host asks for them, as one.

use crate::entry;
use crate::storage::Log;
use crate::wire::Writer;
use prost::Message as _;
use raft::eraftpb::{Message, MessageType};
use raft::{RawNode, StateRole};

#[derive(Default)]
pub struct Outbox {
    pub applicable: u64,
    /// Of the newest ready that the host has not seen.
    number: Option<u64>,
    snapshot: Option<(u64, u64)>,
    first_entry: Option<u64>,
    messages: Vec<Message>,
    persisted_messages: Vec<Message>,
}

impl Outbox {
    /// Takes a ready if there is one, and moves its entries to the storage.
    pub fn collect(&mut self, raw: &mut RawNode<Log>) {
        if !raw.has_ready() {
            return;
        }
        let mut ready = raw.ready();
        self.number = Some(ready.number());
        if !ready.snapshot().is_empty() {
            let at = ready.snapshot().get_metadata();
            raw.mut_store().restart_at(at.index, at.term);
            (self.snapshot, self.first_entry, self.applicable) = (Some((at.index, at.term)), None, at.index);
        }
        for entry in ready.take_entries() {
            self.first_entry = Some(self.first_entry.map_or(entry.index, |first| first.min(entry.index)));
            raw.mut_store().put(entry);
        }
        if let Some(entry) = ready.committed_entries().last() {
            self.applicable = entry.index;
        }
        self.messages.append(&mut ready.take_messages());
        self.persisted_messages.append(&mut ready.take_persisted_messages());
        raw.advance_append_async(ready);
    }

    /// Writes nothing if nothing was collected.
    pub fn write(&mut self, raw: &RawNode<Log>, output: &mut Writer) {
        let Some(number) = self.number.take() else { return };
        let raft = &raw.raft;
        let role = match raft.state {
            StateRole::Follower => 0,
            StateRole::PreCandidate | StateRole::Candidate => 1,
            StateRole::Leader => 2,
        };
        let (index, term) = self.snapshot.take().unwrap_or((0, 0));
        for value in [number, role, raft.leader_id, raft.term, raft.vote, self.applicable, index, term] {
            output.number(value);
        }
        let end = raw.store().last() + 1;
        let entries = raw.store().range(self.first_entry.take().unwrap_or(end), end);
        output.number(entries.len() as u64);
        entries.for_each(|entry| entry::write(entry, output));
        for messages in [&mut self.messages, &mut self.persisted_messages] {
            output.number(messages.len() as u64);
            messages.drain(..).for_each(|message| write_message(&message, output));
        }
    }
}

fn write_message(m: &Message, output: &mut Writer) {
    let (kind, index, term) = match m.get_msg_type() {
        MessageType::MsgAppend => (0, m.index, m.log_term),
        MessageType::MsgSnapshot => {
            let at = m.get_snapshot().get_metadata();
            (1, at.index, at.term)
        }
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => (2, m.index, m.log_term),
        MessageType::MsgTimeoutNow => (3, 0, 0),
        _ => (4, 0, 0),
    };
    for value in [m.to, kind, m.term, index, term, m.entries.len() as u64, m.encoded_len() as u64] {
        output.number(value);
    }
    m.encode(output.0).unwrap();
}
