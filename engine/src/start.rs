//! Builds a node from the options and from what the host has stored.

use crate::entry;
use crate::storage::Log;
use crate::wire::Reader;
use raft::eraftpb::{ConfState, HardState};
use raft::{Config, RawNode, Storage};

pub fn read_nodes(input: &mut Reader) -> ConfState {
    ConfState { voters: input.numbers(), learners: input.numbers(), ..ConfState::default() }
}

pub fn start(input: &mut Reader) -> RawNode<Log> {
    let config = Config {
        id: input.number(),
        heartbeat_tick: input.number() as usize,
        election_tick: input.number() as usize,
        max_election_tick: input.number() as usize,
        max_inflight_msgs: input.number() as usize,
        max_size_per_msg: input.number(),
        applied: input.number(),
        pre_vote: true,
        check_quorum: true,
        skip_bcast_commit: true,
        ..Config::default()
    };
    assert!(entry::is_node(config.id), "{} is not the number of a node", config.id);
    let log = read_log(input, config.applied);
    RawNode::new(&config, log, &slog::Logger::root(slog::Discard, slog::o!()))
        .unwrap_or_else(|error| panic!("{error}"))
}

fn read_log(input: &mut Reader, applied: u64) -> Log {
    let mut state = HardState { term: input.number(), vote: input.number(), commit: input.number() };
    let (base, base_term) = (input.number(), input.number());
    // Raft takes the term 0 for that of a missing entry
    assert!(base == 0 || base_term > 0, "the base {base} has no term");
    assert!(applied >= base, "the applied entry {applied} is before the base {base}");
    let mut log = Log::default();
    log.restart_at(base, base_term);
    log.initial.conf_state = read_nodes(input);
    state.commit = state.commit.max(applied);

    let mut last_change = 0;
    for _ in 0..input.number() {
        let entry = entry::read(input);
        assert!(entry.index == log.last() + 1, "entry {} follows entry {}", entry.index, log.last());
        if entry::is_change(&entry) {
            // A change is proposed only when the one before is committed. Without this, a node with an
            // old commit index could campaign two changes behind, with a quorum that overlaps no other.
            state.commit = state.commit.max(last_change);
            last_change = entry.index;
        }
        log.put(entry);
    }

    // Entries may reach the disk before their term does. Then no message of that term was sent.
    let last_term = log.term(log.last()).unwrap();
    if state.term < last_term {
        (state.term, state.vote) = (last_term, 0);
    }
    log.initial.hard_state = state;
    log
}
