package main

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// The types of src/replication/raft/engine/engine.ts, with buffers in base64.

type position struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

type members struct{ Voters, Learners []uint64 }

type change struct {
	Kind string `json:"kind"`
	Node uint64 `json:"node"`
}

type entry struct {
	position
	Change *change `json:"change,omitempty"`
	Data   []byte  `json:"data,omitempty"`
}

type message struct {
	To         uint64   `json:"to"`
	Kind       string   `json:"kind"`
	Term       uint64   `json:"term"`
	Position   position `json:"position"`
	EntryCount int      `json:"entryCount"`
	Bytes      []byte   `json:"bytes"`
}

type ready struct {
	Role       string    `json:"role"`
	Leader     uint64    `json:"leader"`
	Term       uint64    `json:"term"`
	Vote       uint64    `json:"vote"`
	Applicable uint64    `json:"applicable"`
	Snapshot   *position `json:"snapshot,omitempty"`
	Entries    []entry   `json:"entries,omitempty"`
	Messages   []message `json:"messages,omitempty"`
}

type options struct {
	HeartbeatTicks, InFlightMax int
	ElectionTicks               struct{ Min int }
	MessageBytesMax             uint64
	Stored                      struct {
		members
		Base                           position
		Entries                        []entry
		Term, Vote, Committed, Applied uint64
	}
}

var roles = map[raft.StateType]string{
	raft.StateFollower: "follower", raft.StateLeader: "leader",
	raft.StatePreCandidate: "candidate", raft.StateCandidate: "candidate",
}

var changeTypes = map[string]pb.ConfChangeType{
	"addLearner": pb.ConfChangeAddLearnerNode, "addVoter": pb.ConfChangeAddNode, "remove": pb.ConfChangeRemoveNode,
}

func snapshotAt(at position, nodes members) pb.Snapshot {
	state := pb.ConfState{Voters: nodes.Voters, Learners: nodes.Learners}
	return pb.Snapshot{Metadata: pb.SnapshotMetadata{Index: at.Index, Term: at.Term, ConfState: state}}
}

func (e entry) confChange() pb.ConfChange {
	return pb.ConfChange{Type: changeTypes[e.Change.Kind], NodeID: e.Change.Node, Context: e.Data}
}

func (e entry) toRaft() pb.Entry {
	if e.Change == nil {
		return pb.Entry{Index: e.Index, Term: e.Term, Data: e.Data}
	}
	c := e.confChange()
	data, err := c.Marshal()
	must(err)
	return pb.Entry{Index: e.Index, Term: e.Term, Type: pb.EntryConfChange, Data: data}
}

func entryOf(e pb.Entry) entry {
	result := entry{position: position{e.Index, e.Term}, Data: e.Data}
	if e.Type == pb.EntryConfChange {
		var c pb.ConfChange
		must(c.Unmarshal(e.Data))
		for kind, changeType := range changeTypes {
			if changeType == c.Type {
				result.Change, result.Data = &change{kind, c.NodeID}, c.Context
			}
		}
	}
	return result
}

func messageOf(m pb.Message) message {
	bytes, err := m.Marshal()
	must(err)
	result := message{m.To, "other", m.Term, position{m.Index, m.LogTerm}, len(m.Entries), bytes}
	switch m.Type {
	case pb.MsgApp:
		result.Kind = "append"
	case pb.MsgSnap:
		result.Kind, result.Position = "snapshot", position{m.Snapshot.Metadata.Index, m.Snapshot.Metadata.Term}
	case pb.MsgVote, pb.MsgPreVote:
		result.Kind = "vote"
	case pb.MsgTimeoutNow:
		result.Kind = "timeoutNow"
	}
	return result
}
