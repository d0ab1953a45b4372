package main

import (
	"io"
	"log"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

type storage struct {
	*raft.MemoryStorage
	offered *pb.Snapshot
}

func (s *storage) Snapshot() (pb.Snapshot, error) {
	if s.offered == nil {
		return pb.Snapshot{}, raft.ErrSnapshotTemporarilyUnavailable
	}
	return *s.offered, nil
}

type node struct {
	raw                 *raft.RawNode
	storage             *storage
	applicable, applied uint64
}

func start(id uint64, o options) *node {
	stored := o.Stored
	s := &storage{MemoryStorage: raft.NewMemoryStorage()}
	if stored.Base.Index > 0 {
		must(s.ApplySnapshot(snapshotAt(stored.Base, stored.members)))
	}
	for _, e := range stored.Entries {
		must(s.Append([]pb.Entry{e.toRaft()}))
	}
	must(s.SetHardState(pb.HardState{Term: stored.Term, Vote: stored.Vote, Commit: stored.Committed}))
	raw, err := raft.NewRawNode(&raft.Config{
		ID: id, ElectionTick: o.ElectionTicks.Min, HeartbeatTick: o.HeartbeatTicks,
		Storage: s, Applied: stored.Applied,
		MaxSizePerMsg: o.MessageBytesMax, MaxInflightMsgs: o.InFlightMax,
		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	must(err)
	return &node{raw: raw, storage: s, applicable: stored.Applied, applied: stored.Applied}
}

func (n *node) run(c call) any {
	number := uint64(c.Number)
	leads := n.raw.BasicStatus().RaftState == raft.StateLeader
	switch c.Name {
	case "tick":
		if leads {
			n.raw.Tick()
		} else {
			// lets the lease end, but begins no election: etcd's timeouts cannot be seeded
			n.raw.TickQuiesced()
		}
	case "campaign":
		must(n.raw.Campaign())
	case "transfer":
		if leads {
			n.raw.TransferLeader(number)
		}
	case "propose":
		if c.Entry.Change != nil {
			return n.raw.ProposeConfChange(c.Entry.confChange()) == nil
		}
		return n.raw.Propose(c.Entry.Data) == nil
	case "step":
		var m pb.Message
		must(m.Unmarshal(c.Entry.Data))
		if err := n.raw.Step(m); err != raft.ErrStepPeerNotFound {
			must(err)
		}
	case "ready":
		return n.ready()
	case "applied":
		n.apply(number)
	case "offerSnapshot":
		snapshot := snapshotAt(c.Entry.position, c.Nodes)
		n.storage.offered = &snapshot
	case "compact":
		if err := n.storage.Compact(number); err != raft.ErrCompacted {
			must(err)
		}
	case "progressOf":
		if p, ok := n.raw.Status().Progress[number]; ok {
			return map[string]any{"matched": p.Match, "awaitsSnapshot": p.PendingSnapshot > 0}
		}
	case "unreachable":
		n.raw.ReportUnreachable(number)
	case "snapshotFailed":
		n.raw.ReportSnapshot(number, raft.SnapshotFailure)
	default:
		panic("unknown call " + c.Name)
	}
	return nil
}

// Counts the entries as persisted at once. The scenarios have no slow disk.
func (n *node) ready() *ready {
	if !n.raw.HasReady() {
		return nil
	}
	rd, status := n.raw.Ready(), n.raw.BasicStatus()
	result := &ready{Role: roles[status.RaftState], Leader: status.Lead, Term: status.Term, Vote: status.Vote}
	if at := rd.Snapshot.Metadata; at.Index > 0 {
		must(n.storage.ApplySnapshot(rd.Snapshot))
		result.Snapshot = &position{at.Index, at.Term}
		n.applicable, n.applied = at.Index, at.Index
	}
	must(n.storage.Append(rd.Entries))
	for _, e := range rd.Entries {
		result.Entries = append(result.Entries, entryOf(e))
	}
	for _, e := range rd.CommittedEntries {
		n.applicable = e.Index
	}
	result.Applicable = n.applicable
	n.raw.Advance(rd)
	for _, m := range rd.Messages {
		// etcd does not tell its storage for which node it needs a snapshot
		if m.Type == pb.MsgSnap && !lists(m.Snapshot.Metadata.ConfState, m.To) {
			n.raw.ReportSnapshot(m.To, raft.SnapshotFailure)
		} else {
			result.Messages = append(result.Messages, messageOf(m))
		}
	}
	return result
}

func lists(nodes pb.ConfState, id uint64) bool {
	return slices.Contains(nodes.Voters, id) || slices.Contains(nodes.Learners, id)
}

func (n *node) apply(index uint64) {
	entries, err := n.storage.Entries(n.applied+1, index+1, math.MaxUint64)
	must(err)
	for _, e := range entries {
		if e.Type == pb.EntryConfChange {
			n.raw.ApplyConfChange(entryOf(e).confChange())
		}
	}
	n.applied = index
}
