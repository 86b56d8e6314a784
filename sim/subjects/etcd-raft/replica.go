package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"sort"
	"strconv"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

// The library limits messages and proposals in bytes. This is the size of an entry with short values.
const entryBytes = 120

type initBody struct {
	NodeID          string   `json:"node_id"`
	NodeIDs         []string `json:"node_ids"`
	Entropy         string
	ElectionTimeout [2]int64 `json:"election_timeout"`
	Heartbeat       int64
	Bug             string
	Settings        struct{ Batch, Window, Snapshot uint64 }
	Options         struct{ Transition string }
	Files           struct{ WAL []record }
}

// record is an entry of the write-ahead log, with the durable parts of one raft.Ready.
type record struct {
	Snapshot  *raftpb.Snapshot `json:",omitempty"`
	Entries   []raftpb.Entry   `json:",omitempty"`
	HardState raftpb.HardState
}

type peerMessage struct {
	Type      string `json:"type"`
	Leads     uint64 `json:"leads,omitempty"`
	Campaigns uint64 `json:"campaigns,omitempty"`
	Protobuf  []byte `json:"protobuf"`
}

// pendingRead is a read that waits for its read index, and then for that index to be applied.
type pendingRead struct {
	command
	index uint64
}

// replica is one boot.
type replica struct {
	node           *raft.RawNode
	storage        *raft.MemoryStorage
	tick, deadline int64
	skipsLogSync   bool
	// The applied entries between snapshots, or 0 for none.
	snapshotInterval uint64

	// The configuration as of the last applied entry.
	members    raftpb.ConfState
	transition raftpb.ConfChangeTransition
	// The index of the last change that this replica has proposed as leader of the current term.
	changeIndex uint64
	// The last `match` events of the current term.
	reported map[uint64]progress

	values                 keyValues
	applied, snapshotIndex uint64
	reads                  []pendingRead
	// The requests that this boot has proposed, and will answer.
	proposed map[string]bool
	// The start of each read's context, which must differ between boots.
	bootID    string
	readCount int
}

func messageKinds() (kinds []string) {
	for kind := range raftpb.MessageType_value {
		kinds = append(kinds, kind)
	}
	sort.Strings(kinds)
	return kinds
}

func raftID(node string) uint64 { return must(strconv.ParseUint(node[1:], 10, 64)) }

func nodeName(id uint64) string { return fmt.Sprint("r", id) }

func newReplica(init initBody, now int64) *replica {
	seedRaft(must(strconv.ParseInt(init.Entropy[:15], 16, 64)))
	r := &replica{
		storage: raft.NewMemoryStorage(), tick: init.Heartbeat / 2, deadline: now,
		skipsLogSync: init.Bug == "no-log-sync", proposed: map[string]bool{}, bootID: init.Entropy[16:32],
		snapshotInterval: init.Settings.Snapshot,
	}
	if init.Options.Transition == "explicit" {
		r.transition = raftpb.ConfChangeTransitionJointExplicit
	}
	for _, node := range init.NodeIDs {
		r.members.Voters = append(r.members.Voters, raftID(node))
	}
	// Every replica starts from the same snapshot, which holds the membership.
	first := raftpb.Snapshot{Data: []byte("{}"), Metadata: raftpb.SnapshotMetadata{ConfState: r.members, Index: 1, Term: 1}}
	r.load(record{Snapshot: &first, HardState: raftpb.HardState{Term: 1, Commit: 1}})
	for _, stored := range init.Files.WAL {
		r.load(stored)
	}
	reportRecord(r.wholeState(), raftpb.HardState{})
	electionTicks := int(init.ElectionTimeout[0] / r.tick)
	if electionTicks < 3 {
		electionTicks = 3
	}
	r.node = must(raft.NewRawNode(&raft.Config{
		ID: raftID(init.NodeID), ElectionTick: electionTicks, HeartbeatTick: 2,
		Storage: r.storage, Applied: r.applied, MaxSizePerMsg: init.Settings.Batch * entryBytes,
		MaxInflightMsgs: int(init.Settings.Window), MaxUncommittedEntriesSize: init.Settings.Window * entryBytes,
		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true,
		Logger: &raft.DefaultLogger{Logger: log.New(os.Stderr, "", 0)},
	}))
	return r
}

// load adds a record to the in-memory storage.
func (r *replica) load(stored record) {
	if snapshot := stored.Snapshot; snapshot != nil && snapshot.Metadata.Index > r.applied {
		check(r.storage.ApplySnapshot(*snapshot))
		r.values, r.members = decode[keyValues](snapshot.Data), snapshot.Metadata.ConfState
		r.applied, r.snapshotIndex = snapshot.Metadata.Index, snapshot.Metadata.Index
	}
	check(r.storage.Append(stored.Entries))
	if !raft.IsEmptyHardState(stored.HardState) {
		check(r.storage.SetHardState(stored.HardState))
	}
}

func (r *replica) onTimer(now int64) {
	r.deadline = now + r.tick
	r.leaveJointIfDue()
	r.node.Tick()
}

func (r *replica) onMessage(body peerMessage) {
	var m raftpb.Message
	check(m.Unmarshal(body.Protobuf))
	check(r.node.Step(m))
}

func (r *replica) onRequest(c command) {
	status := r.node.BasicStatus()
	if status.RaftState == raft.StateLeader {
		if c.Request.Type == "read" {
			// The context must be unique, even for a repeated read.
			r.readCount++
			r.node.ReadIndex(append([]byte(fmt.Sprintf("%s%08x", r.bootID, r.readCount)), must(json.Marshal(c))...))
			return
		}
		if data := must(json.Marshal(c)); r.node.Propose(data) == nil {
			r.proposed[string(data)] = true
			return
		}
	}
	write(c.Client, object{"type": "error", "code": unavailable, "leader": nodeName(status.Lead), "in_reply_to": c.Request.MsgID})
}

// handleReady stores, sends and applies, in the order that the package's documentation requires.
func (r *replica) handleReady() {
	for r.node.HasReady() {
		ready := r.node.Ready()
		r.persist(ready)
		if ready.SoftState != nil && ready.RaftState == raft.StateLeader {
			r.changeIndex, r.reported = 0, map[uint64]progress{}
			report("leader", object{"term": r.hardState().Term})
		}
		for _, m := range ready.Messages {
			r.send(m)
		}
		r.apply(ready.CommittedEntries)
		for _, state := range ready.ReadStates {
			r.reads = append(r.reads, pendingRead{decode[command](state.RequestCtx[len(r.bootID)+8:]), state.Index})
		}
		for len(r.reads) > 0 && r.reads[0].index <= r.applied {
			write(r.reads[0].Client, r.values.execute(r.reads[0].Request))
			r.reads = r.reads[1:]
		}
		r.node.Advance(ready)
		for _, m := range ready.Messages {
			if m.Type == raftpb.MsgSnap {
				r.node.ReportSnapshot(m.To, raft.SnapshotFinish)
			}
		}
		if r.snapshotInterval > 0 && r.applied >= r.snapshotIndex+r.snapshotInterval {
			r.compact()
		}
	}
	r.reportProgress()
}

func (r *replica) persist(ready raft.Ready) {
	stored := record{Entries: ready.Entries, HardState: ready.HardState}
	if !raft.IsEmptySnap(ready.Snapshot) {
		stored.Snapshot = &ready.Snapshot
	} else if len(ready.Entries) == 0 && raft.IsEmptyHardState(ready.HardState) {
		return
	}
	before := r.hardState()
	r.load(stored)
	reportRecord(stored, before)
	after := r.hardState()
	write("synod", object{"type": "append", "file": "wal", "records": []record{stored}})
	mustSync := ready.MustSync
	if r.skipsLogSync {
		mustSync = raft.MustSync(after, before, 0)
	}
	if mustSync || stored.Snapshot != nil {
		write("synod", object{"type": "sync"})
	}
}

func (r *replica) hardState() raftpb.HardState {
	state, _, err := r.storage.InitialState()
	check(err)
	return state
}

func (r *replica) send(m raftpb.Message) {
	body := peerMessage{Type: m.Type.String(), Protobuf: must(m.Marshal())}
	switch m.Type {
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		body.Leads = m.Term
	case raftpb.MsgVote:
		body.Campaigns = m.Term
	}
	write(nodeName(m.To), body)
}

func (r *replica) apply(entries []raftpb.Entry) {
	for _, entry := range entries {
		r.applied = entry.Index
		report("apply", object{"index": entry.Index, "hash": hashOf(entry)})
		if entry.Type == raftpb.EntryConfChangeV2 {
			r.applyChange(entry)
			continue
		}
		if len(entry.Data) == 0 {
			continue
		}
		c := decode[command](entry.Data)
		if reply := r.values.execute(c.Request); r.proposed[string(entry.Data)] {
			write(c.Client, reply)
		}
	}
}

// wholeState returns one record with the snapshot, the entries after it and the hard state.
func (r *replica) wholeState() record {
	snapshot := must(r.storage.Snapshot())
	stored := record{Snapshot: &snapshot, HardState: r.hardState()}
	if last := must(r.storage.LastIndex()); last > r.snapshotIndex {
		stored.Entries = must(r.storage.Entries(r.snapshotIndex+1, last+1, math.MaxUint64))
	}
	return stored
}

// compact replaces the write-ahead log by a snapshot and the entries after it.
func (r *replica) compact() {
	if r.applied == r.snapshotIndex {
		return
	}
	reportSnapshot(must(r.storage.CreateSnapshot(r.applied, &r.members, must(json.Marshal(r.values)))))
	// A quarter of the entries stay in memory, for followers that lag a little.
	check(r.storage.Compact(r.applied - (r.applied-r.snapshotIndex)/4))
	r.snapshotIndex = r.applied
	write("synod", object{"type": "replace", "file": "wal", "records": []record{r.wholeState()}})
}
