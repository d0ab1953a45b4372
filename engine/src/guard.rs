//! Checks the messages of other nodes. raft-rs trusts them, and panics on many that are wrong.

use crate::entry;
use crate::storage::Log;
use prost::Message as _;
use raft::eraftpb::{Message, MessageType, MessageType::*};
use raft::{Raft, StateRole};

/// Leaves room to count on within the whole numbers of JavaScript.
const NUMBER_MAX: u64 = 1 << 52;

type Checked<T = ()> = Result<T, &'static str>;

/// The message to step, or the reason to ignore it.
pub fn admit(raft: &Raft<Log>, from: u64, bytes: &[u8]) -> Checked<Message> {
    let mut message = Message::decode(bytes).map_err(|_| "it cannot be decoded")?;
    let m = &mut message;
    require(entry::is_node(from) && from != raft.id && m.from == from, "it has a wrong sender")?;
    require(m.to == raft.id, "it is for another node")?;
    // the term 0 marks a local message
    require(m.term > 0, "it has no term")?;
    let numbers = [m.term, m.log_term, m.index, m.commit, m.commit_term, m.reject_hint];
    require(numbers.iter().all(|number| *number <= NUMBER_MAX), "it has a number that is too large")?;
    let unused = m.request_snapshot == 0 && m.priority == 0 && m.deprecated_priority == 0;
    require(unused, "it has a field that this engine does not use")?;

    match MessageType::from_i32(m.msg_type) {
        Some(MsgAppend) => check_append(m)?,
        Some(MsgSnapshot) => check_snapshot(raft, m)?,
        Some(MsgAppendResponse) => check_append_response(raft, m)?,
        // This node has lost entries. Those that are left need not be the leader's, so none is committed.
        Some(MsgHeartbeat) if m.commit > raft.raft_log.last_index() => m.commit = 0,
        Some(MsgTimeoutNow) => require(!would_lead_too_early(raft), "entries are not persisted")?,
        Some(MsgRequestVoteResponse) if raft.state == StateRole::Candidate && !m.reject => {
            require(is_persisted(raft), "it is a vote that was not requested yet")?
        }
        Some(MsgHeartbeat | MsgHeartbeatResponse | MsgRequestVote | MsgRequestVoteResponse) => {}
        Some(MsgRequestPreVote | MsgRequestPreVoteResponse) => {}
        _ => return Err("nodes do not send its type"),
    }
    Ok(message)
}

/// The only voter wins an election at once, but raft-rs requires that a new leader's log is persisted.
pub fn would_lead_too_early(raft: &Raft<Log>) -> bool {
    raft.state != StateRole::Leader && !is_persisted(raft) && raft.promotable() && raft.prs().is_singleton()
}

fn is_persisted(raft: &Raft<Log>) -> bool {
    raft.raft_log.persisted == raft.raft_log.last_index()
}

fn require(holds: bool, reason: &'static str) -> Checked {
    holds.then_some(()).ok_or(reason)
}

fn check_append(m: &Message) -> Checked {
    // the term 0 would match each missing entry
    require(m.index == 0 || m.log_term > 0, "its previous entry has no term")?;
    let (mut index, mut term) = (m.index, m.log_term.max(1));
    for entry in &m.entries {
        require(entry.index == index + 1 && entry.term >= term, "its entries are not in order")?;
        require(entry::is_own(entry), "it has an entry that this engine would not propose")?;
        (index, term) = (entry.index, entry.term);
    }
    require(term <= m.term, "it has an entry of a later term")
}

fn check_snapshot(raft: &Raft<Log>, m: &Message) -> Checked {
    let at = m.get_snapshot().get_metadata();
    require(m.get_snapshot().data.is_empty(), "its snapshot has data")?;
    let in_range = (1..=NUMBER_MAX).contains(&at.index) && (1..=m.term).contains(&at.term);
    require(in_range, "its snapshot has an invalid position")?;
    let agrees = at.index != raft.raft_log.committed || raft.raft_log.match_term(at.index, at.term);
    require(agrees, "its snapshot contradicts a committed entry")?;

    let nodes = at.get_conf_state();
    let joint = !nodes.voters_outgoing.is_empty() || !nodes.learners_next.is_empty() || nodes.auto_leave;
    let mut ids = [&nodes.voters[..], &nodes.learners[..]].concat();
    ids.sort_unstable();
    let distinct = ids.windows(2).all(|pair| pair[0] != pair[1]);
    let valid = !joint && distinct && !nodes.voters.is_empty() && ids.into_iter().all(entry::is_node);
    require(valid, "its snapshot has invalid nodes")
}

fn check_append_response(raft: &Raft<Log>, m: &mut Message) -> Checked {
    if raft.state != StateRole::Leader || m.term != raft.term {
        return Ok(());
    }
    require(m.index <= raft.raft_log.last_index(), "it responds to an entry that does not exist")?;
    let Some(progress) = raft.prs().get(m.from).filter(|_| m.reject) else { return Ok(()) };
    // After a late rejection, raft-rs 0.7.0 goes back to entries that the node has confirmed.
    require(m.index > progress.matched, "it rejects an entry that the node has confirmed")?;
    let hint = match m.log_term {
        0 => m.reject_hint,
        term => raft.raft_log.find_conflict_by_term(m.reject_hint, term).0,
    };
    (m.reject_hint, m.log_term) = (hint.max(progress.matched), 0);
    Ok(())
}
