//! One node of raft-rs per WebAssembly instance. README.md describes the boundary.

mod entry;
mod exports;
mod guard;
mod host;
mod node;
mod outbox;
mod start;
mod storage;
mod wire;
