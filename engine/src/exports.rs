//! What the module exports. Bytes come in through `input`, and go out through `output`.

use crate::node::Node;
use crate::wire::{whole, Reader, Writer};
use crate::{entry, host};
use raft::eraftpb::SnapshotMetadata;
use raft::ProgressState;
use std::cell::RefCell;

/// The input buffer shrinks to this size after a larger input, such as the stored entries.
const INPUT_KEPT: usize = 1 << 20;

thread_local! {
    static NODE: RefCell<Option<Node>> = const { RefCell::new(None) };
    static INPUT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    static OUTPUT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

fn with_node<T>(action: impl FnOnce(&mut Node) -> T) -> T {
    NODE.with_borrow_mut(|node| action(node.as_mut().expect("the node is not started")))
}

/// For each operation that may send an append.
fn after_proposals(action: impl FnOnce(&mut Node)) {
    with_node(|node| {
        node.send_proposed();
        action(node)
    })
}

/// Returns where the host must write the input of its next call.
#[no_mangle]
extern "C" fn input(length: usize) -> *mut u8 {
    INPUT.with_borrow_mut(|input| {
        input.resize(length, 0);
        input.shrink_to(INPUT_KEPT);
        input.as_mut_ptr()
    })
}

#[no_mangle]
extern "C" fn output() -> *const u8 {
    OUTPUT.with_borrow(|output| output.as_ptr())
}

#[no_mangle]
extern "C" fn start() {
    host::report_panics();
    NODE.set(Some(Node::new(INPUT.with_borrow(|input| crate::start::start(&mut Reader(input))))));
}

#[no_mangle]
extern "C" fn tick() {
    after_proposals(Node::tick)
}

#[no_mangle]
extern "C" fn campaign() {
    after_proposals(Node::campaign)
}

#[no_mangle]
extern "C" fn transfer(to: f64) {
    after_proposals(|node| node.transfer(whole(to)))
}

#[no_mangle]
extern "C" fn propose(kind: f64, changed: f64) -> bool {
    let entry = INPUT.with_borrow(|data| entry::new(whole(kind), whole(changed), data));
    with_node(|node| node.propose(entry))
}

/// `from` may come from the network. A cast turns what is no number of a node into one that is ignored.
#[no_mangle]
extern "C" fn step(from: f64) {
    INPUT.with_borrow(|bytes| after_proposals(|node| node.step(from as u64, bytes)))
}

/// Returns the length of the output, or 0 if there is nothing to do.
#[no_mangle]
extern "C" fn ready() -> usize {
    OUTPUT.with_borrow_mut(|output| {
        output.clear();
        after_proposals(|node| node.ready(&mut Writer(output)));
        output.len()
    })
}

#[no_mangle]
extern "C" fn persisted(number: f64) {
    after_proposals(|node| node.persisted(whole(number)))
}

#[no_mangle]
extern "C" fn applied(index: f64) {
    after_proposals(|node| node.applied(whole(index)))
}

#[no_mangle]
extern "C" fn offer_snapshot(index: f64, term: f64) {
    let conf_state = Some(INPUT.with_borrow(|input| crate::start::read_nodes(&mut Reader(input))));
    let snapshot = SnapshotMetadata { index: whole(index), term: whole(term), conf_state };
    with_node(|node| node.offer_snapshot(snapshot))
}

#[no_mangle]
extern "C" fn compact(index: f64) {
    with_node(|node| node.compact(whole(index)))
}

/// Returns -1 if there is no progress.
#[no_mangle]
extern "C" fn matched(of: f64) -> f64 {
    with_node(|node| node.progress_of(whole(of)).map_or(-1.0, |progress| progress.matched as f64))
}

#[no_mangle]
extern "C" fn awaits_snapshot(of: f64) -> bool {
    with_node(|node| node.progress_of(whole(of)).is_some_and(|it| it.state == ProgressState::Snapshot))
}

#[no_mangle]
extern "C" fn reset_progress(of: f64) {
    after_proposals(|node| node.reset_progress(whole(of)))
}

#[no_mangle]
extern "C" fn unreachable(to: f64) {
    with_node(|node| node.unreachable(whole(to)))
}

#[no_mangle]
extern "C" fn snapshot_failed(to: f64) {
    with_node(|node| node.snapshot_failed(whole(to)))
}
