package main

import (
	"hash/crc32"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
	"go.etcd.io/etcd/raft/tracker"
)

// The library removes entries only by overwriting them, so there is no `truncate` event.
var eventKinds = []string{"term", "vote", "leader", "append", "commit", "apply", "snapshot", "configuration", "match"}

// progress is a leader's match index and next index for one follower.
type progress struct{ match, next uint64 }

func report(event string, fields object) {
	fields["type"], fields["event"] = "event", event
	write("synod", fields)
}

func hashOf(entry raftpb.Entry) uint32 { return crc32.ChecksumIEEE(entry.Data) }

func nodeNames(ids []uint64) (names []string) {
	for _, id := range ids {
		names = append(names, nodeName(id))
	}
	return names
}

// reportRecord reports what a record changes, given the hard state before it.
func reportRecord(stored record, before raftpb.HardState) {
	state := stored.HardState
	if raft.IsEmptyHardState(state) {
		state = before
	}
	if state.Term != before.Term {
		report("term", object{"term": state.Term})
	}
	if state.Vote != raft.None && (state.Vote != before.Vote || state.Term != before.Term) {
		report("vote", object{"term": state.Term, "candidate": nodeName(state.Vote)})
	}
	if stored.Snapshot != nil {
		reportSnapshot(*stored.Snapshot)
		reportConfiguration(stored.Snapshot.Metadata.ConfState)
	}
	if len(stored.Entries) > 0 {
		var entries []object
		for _, entry := range stored.Entries {
			entries = append(entries, object{"term": entry.Term, "hash": hashOf(entry)})
		}
		report("append", object{"index": stored.Entries[0].Index, "entries": entries})
	}
	if state.Commit != before.Commit {
		report("commit", object{"index": state.Commit})
	}
}

func reportSnapshot(snapshot raftpb.Snapshot) {
	report("snapshot", object{"index": snapshot.Metadata.Index, "term": snapshot.Metadata.Term})
}

func reportConfiguration(members raftpb.ConfState) {
	fields := object{"voters": nodeNames(members.Voters)}
	if len(members.VotersOutgoing) > 0 {
		fields["outgoing"] = nodeNames(members.VotersOutgoing)
	}
	report("configuration", fields)
}

// reportProgress reports the followers whose progress has changed.
func (r *replica) reportProgress() {
	status := r.node.BasicStatus()
	if status.RaftState != raft.StateLeader {
		return
	}
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, tracked tracker.Progress) {
		if current := (progress{tracked.Match, tracked.Next}); id != status.ID && current != r.reported[id] {
			r.reported[id] = current
			report("match", object{"follower": nodeName(id), "index": current.match, "next": current.next})
		}
	})
}
