//! Entries as Raft has them, and as the host has them. A change is a `ConfChange` in the entry's data,
//! with the host's data in the entry's context.

use crate::wire::{Reader, Writer};
use prost::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType, Entry, EntryType};

/// Kinds of entries at the boundary, from 1. An entry without a change has the kind 0.
const KINDS: [ConfChangeType; 3] =
    [ConfChangeType::AddLearnerNode, ConfChangeType::AddNode, ConfChangeType::RemoveNode];

pub fn is_node(id: u64) -> bool {
    (1..=u64::from(u32::MAX)).contains(&id)
}

pub fn is_change(entry: &Entry) -> bool {
    entry.entry_type != EntryType::EntryNormal as i32
}

pub fn new(kind: u64, node: u64, data: &[u8]) -> Entry {
    if kind == 0 {
        return Entry { data: data.to_vec(), ..Entry::default() };
    }
    assert!(is_node(node), "{node} is not the number of a node");
    Entry {
        entry_type: EntryType::EntryConfChange as i32,
        data: plain_change(KINDS[kind as usize - 1], node).encode_to_vec(),
        context: data.to_vec(),
        ..Entry::default()
    }
}

fn plain_change(kind: ConfChangeType, node_id: u64) -> ConfChange {
    ConfChange { change_type: kind as i32, node_id, ..ConfChange::default() }
}

/// The change of an entry, if `new` would make the same bytes of it.
pub fn change_of(entry: &Entry) -> Option<ConfChange> {
    if entry.entry_type != EntryType::EntryConfChange as i32 {
        return None;
    }
    let found = ConfChange::decode(&entry.data[..]).ok()?;
    let change = plain_change(ConfChangeType::from_i32(found.change_type)?, found.node_id);
    (is_node(change.node_id) && change.encode_to_vec() == entry.data).then_some(change)
}

/// Whether the host can store the entry and rebuild it.
pub fn is_own(entry: &Entry) -> bool {
    !entry.sync_log && if is_change(entry) { change_of(entry).is_some() } else { entry.context.is_empty() }
}

/// The size of an entry, plus the bytes that travel beside it.
pub fn cost(entry: &Entry) -> u64 {
    let weight = match entry.data.first_chunk() {
        Some(bytes) if !is_change(entry) => u32::from_be_bytes(*bytes),
        _ => 0,
    };
    entry.encoded_len() as u64 + u64::from(weight)
}

pub fn read(input: &mut Reader) -> Entry {
    let (index, term) = (input.number(), input.number());
    Entry { index, term, ..new(input.number(), input.number(), input.bytes()) }
}

pub fn write(entry: &Entry, output: &mut Writer) {
    output.number(entry.index);
    output.number(entry.term);
    let (kind, node, data) = match change_of(entry) {
        Some(change) => {
            let position = KINDS.iter().position(|kind| *kind == change.get_change_type()).unwrap();
            (position as u64 + 1, change.node_id, &entry.context)
        }
        None => (0, 0, &entry.data),
    };
    output.number(kind);
    output.number(node);
    output.bytes(data);
}
