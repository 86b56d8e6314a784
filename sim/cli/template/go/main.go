// A key-value store on a small Raft, as a replica for `synod sweep --exec ./node`.
//
// Each line of standard input starts a step. The replica answers with any number of lines, and ends
// the step with `done`. It must not use the real clock, real randomness, goroutines, files or the
// iteration order of a map. Standard error goes to the event log.
package main

import (
	"bufio"
	"encoding/json"
	"io"
	"math/rand"
	"os"
	"sort"
	"strconv"
)

type object = map[string]any

var handshake = object{
	"type":        "hello_ok",
	"protocol":    1,
	"name":        "NAME",
	"resets":      true, // `init` creates a new replica, so one process can serve many boots.
	"leader":      true,
	"cas_creates": true,
	"kinds":       []string{"request_vote", "vote", "append_entries", "append_reply"},
	"events":      []string{"term", "vote", "leader", "append", "commit", "apply"},
	"sometimes":   []string{"a follower truncates"},
	"bugs":        object{"late-sync": "A replica syncs its changes only after it has sent its messages."},
}

// Maelstrom's error codes.
const (
	unavailable = 11
	noSuchKey   = 20
	mismatch    = 22
)

// A leader refuses requests while this many batches are uncommitted, so retries cannot pile up.
const backlogBatches = 32

type initBody struct {
	NodeID          string   `json:"node_id"`
	NodeIDs         []string `json:"node_ids"`
	Entropy         string
	ElectionTimeout [2]int64 `json:"election_timeout"`
	Heartbeat       int64
	Settings        struct{ Batch int }
	Bug             string
	Files           struct {
		Vote []vote
		Log  []storedEntry
	}
}

type request struct {
	Type           string
	MsgID          uint64 `json:"msg_id"`
	Key, Value, To string
	From           *string
}

// message has the fields of every kind of message between replicas.
type message struct {
	Type      string  `json:"type"`
	Leads     int     `json:"leads,omitempty"`
	Campaigns int     `json:"campaigns,omitempty"`
	Term      int     `json:"term"`
	Index     int     `json:"index,omitempty"`      // The last, the preceding or the matched entry.
	IndexTerm int     `json:"index_term,omitempty"` // The term of that entry.
	Entries   []entry `json:"entries,omitempty"`
	Commit    int     `json:"commit,omitempty"`
	OK        bool    `json:"ok,omitempty"`
}

type vote struct {
	Term int
	For  string
}

type entry struct {
	Term    int
	Client  string   `json:",omitempty"`
	Request *request `json:",omitempty"`
}

type storedEntry struct {
	Index int
	Entry entry
}

type line struct {
	Dest string `json:"dest"`
	Body any    `json:"body"`
}

// replica is one boot of a replica. Times are in nanoseconds. Log indices start at 1.
type replica struct {
	init          initBody
	id            string
	peers         []string
	random        *rand.Rand
	now, deadline int64
	outbox        []line

	vote vote
	log  []entry

	leader                string
	votes                 map[string]bool // nil unless the replica is a candidate.
	nextIndex, matchIndex map[string]int
	applied               int
	values                map[string]string
}

var stdout = bufio.NewWriter(os.Stdout)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func decode[T any](body json.RawMessage) (value T) {
	check(json.Unmarshal(body, &value))
	return value
}

func write(dest string, body any) {
	check(json.NewEncoder(stdout).Encode(line{dest, body}))
}

// report writes a log event, on which Synod checks the invariants of Raft.
func report(event string, fields object) {
	fields["type"], fields["event"] = "event", event
	write("synod", fields)
}

// expect evaluates an assertion that must hold "always", or "sometimes" in a sweep.
func expect(kind, name string, condition bool) {
	write("synod", object{"type": "assert", "kind": kind, "name": name, "condition": condition})
}

func smaller(a, b int) int {
	if a < b {
		return a
	}
	return b
}

func newReplica(init initBody, now int64) *replica {
	seed, err := strconv.ParseInt(init.Entropy[:15], 16, 64)
	check(err)
	r := &replica{init: init, id: init.NodeID, now: now, log: []entry{{}}, values: map[string]string{}}
	r.random = rand.New(rand.NewSource(seed))
	for _, node := range init.NodeIDs {
		if node != r.id {
			r.peers = append(r.peers, node)
		}
	}
	for _, stored := range init.Files.Vote {
		r.vote = stored
	}
	for _, stored := range init.Files.Log {
		r.log = append(r.log[:stored.Index], stored.Entry)
	}
	r.reportVote()
	r.reportEntries(1)
	r.restartElectionTimer()
	return r
}

func (r *replica) step(src, kind string, body json.RawMessage, now int64) {
	r.now = now
	switch {
	case kind == "timer":
		r.onTimer()
	case src[0] == 'r':
		r.onMessage(src, decode[message](body))
	case src[0] == 'c':
		r.onRequest(src, decode[request](body))
	}

	// Synod holds back every output that follows `sync` until the changes are durable.
	syncsLate := r.init.Bug == "late-sync"
	if !syncsLate {
		write("synod", object{"type": "sync"})
	}
	for _, queued := range r.outbox {
		write(queued.Dest, queued.Body)
	}
	r.outbox = nil
	if syncsLate {
		write("synod", object{"type": "sync"})
	}
	write("synod", object{"type": "done", "deadline": r.deadline, "bug_triggered": syncsLate})
}

func (r *replica) send(dest string, m message) {
	m.Term = r.vote.Term
	r.outbox = append(r.outbox, line{dest, m})
}

func (r *replica) storeVote(v vote) {
	r.vote = v
	write("synod", object{"type": "replace", "file": "vote", "records": []vote{v}})
	r.reportVote()
}

func (r *replica) storeEntry(index int, e entry) {
	r.log = append(r.log[:index], e)
	write("synod", object{"type": "append", "file": "log", "records": []storedEntry{{index, e}}})
	r.reportEntries(index)
}

func (r *replica) reportVote() {
	report("term", object{"term": r.vote.Term})
	if r.vote.For != "" {
		report("vote", object{"term": r.vote.Term, "candidate": r.vote.For})
	}
}

func (r *replica) reportEntries(index int) {
	entries := []object{}
	for _, e := range r.log[index:] {
		entries = append(entries, object{"term": e.Term, "hash": e})
	}
	report("append", object{"index": index, "entries": entries})
}

func (r *replica) restartElectionTimer() {
	shortest, longest := r.init.ElectionTimeout[0], r.init.ElectionTimeout[1]
	r.deadline = r.now + shortest + r.random.Int63n(longest-shortest+1)
}

func (r *replica) majority() int { return len(r.init.NodeIDs)/2 + 1 }

func (r *replica) lastIndex() int { return len(r.log) - 1 }

func (r *replica) lastTerm() int { return r.log[r.lastIndex()].Term }

func (r *replica) onTimer() {
	if r.leader == r.id {
		r.replicate()
		return
	}
	r.storeVote(vote{r.vote.Term + 1, r.id})
	r.leader, r.votes = "", map[string]bool{}
	r.restartElectionTimer()
	for _, peer := range r.peers {
		r.send(peer, message{Type: "request_vote", Campaigns: r.vote.Term, Index: r.lastIndex(), IndexTerm: r.lastTerm()})
	}
	r.countVote(r.id)
}

func (r *replica) onRequest(client string, q request) {
	isFull := len(r.log)-r.applied > backlogBatches*r.init.Settings.Batch
	if r.leader != r.id || isFull {
		refusal := object{"type": "error", "code": unavailable, "in_reply_to": q.MsgID}
		if r.leader != r.id {
			refusal["leader"] = r.leader
		}
		r.outbox = append(r.outbox, line{client, refusal})
		return
	}
	r.storeEntry(len(r.log), entry{r.vote.Term, client, &q})
	r.replicate()
}

func (r *replica) onMessage(src string, m message) {
	if m.Term > r.vote.Term {
		r.storeVote(vote{Term: m.Term})
		if r.leader == r.id {
			r.restartElectionTimer()
		}
		r.leader, r.votes = "", nil
	}
	switch {
	case m.Term < r.vote.Term:
		if m.Type == "append_entries" { // Tell the sender that it is deposed.
			r.send(src, message{Type: "append_reply"})
		}
	case m.Type == "request_vote":
		isCurrent := m.IndexTerm > r.lastTerm() || m.IndexTerm == r.lastTerm() && m.Index >= r.lastIndex()
		if isCurrent && (r.vote.For == "" || r.vote.For == src) {
			r.storeVote(vote{r.vote.Term, src})
			r.restartElectionTimer()
			r.send(src, message{Type: "vote"})
		}
	case m.Type == "vote" && r.votes != nil:
		r.countVote(src)
	case m.Type == "append_entries":
		r.onAppendEntries(src, m)
	case m.Type == "append_reply" && r.leader == r.id:
		r.onAppendReply(src, m)
	}
}

func (r *replica) countVote(voter string) {
	r.votes[voter] = true
	if len(r.votes) < r.majority() {
		return
	}
	report("leader", object{"term": r.vote.Term})
	r.leader, r.votes = r.id, nil
	r.nextIndex, r.matchIndex = map[string]int{}, map[string]int{}
	for _, peer := range r.peers {
		r.nextIndex[peer] = len(r.log)
	}
	r.storeEntry(len(r.log), entry{Term: r.vote.Term})
	r.replicate()
}

func (r *replica) replicate() {
	r.deadline = r.now + r.init.Heartbeat
	for _, peer := range r.peers {
		r.sendEntries(peer)
	}
	r.commit()
}

func (r *replica) sendEntries(peer string) {
	first := r.nextIndex[peer]
	end := smaller(first+r.init.Settings.Batch, len(r.log))
	r.send(peer, message{
		Type: "append_entries", Leads: r.vote.Term, Commit: r.applied,
		Index: first - 1, IndexTerm: r.log[first-1].Term, Entries: r.log[first:end],
	})
}

func (r *replica) onAppendEntries(leader string, m message) {
	r.leader, r.votes = leader, nil
	r.restartElectionTimer()
	if m.Index > r.lastIndex() || r.log[m.Index].Term != m.IndexTerm {
		r.send(leader, message{Type: "append_reply", Index: smaller(m.Index-1, r.lastIndex())})
		return
	}
	index := m.Index
	for _, e := range m.Entries {
		index++
		if index > r.lastIndex() || r.log[index].Term != e.Term {
			expect("always", "committed entries stay", index > r.applied)
			expect("sometimes", "a follower truncates", index <= r.lastIndex())
			r.storeEntry(index, e)
		}
	}
	r.send(leader, message{Type: "append_reply", OK: true, Index: index})
	r.applyUpTo(smaller(m.Commit, index))
}

func (r *replica) onAppendReply(peer string, m message) {
	if m.Index < r.matchIndex[peer] {
		m.Index = r.matchIndex[peer]
	}
	if m.OK {
		r.matchIndex[peer] = m.Index
	}
	if next := m.Index + 1; next != r.nextIndex[peer] {
		r.nextIndex[peer] = next
		if next <= r.lastIndex() {
			r.sendEntries(peer)
		}
	}
	r.commit()
}

func (r *replica) commit() {
	stored := []int{r.lastIndex()}
	for _, peer := range r.peers {
		stored = append(stored, r.matchIndex[peer])
	}
	sort.Ints(stored)
	if index := stored[len(stored)-r.majority()]; r.log[index].Term == r.vote.Term {
		r.applyUpTo(index)
	}
}

func (r *replica) applyUpTo(index int) {
	for r.applied < index {
		r.applied++
		e := r.log[r.applied]
		report("commit", object{"index": r.applied})
		report("apply", object{"index": r.applied, "hash": e})
		if e.Request == nil {
			continue
		}
		reply := r.execute(*e.Request)
		reply["in_reply_to"] = e.Request.MsgID
		if r.leader == r.id && e.Term == r.vote.Term {
			r.outbox = append(r.outbox, line{e.Client, reply})
		}
	}
}

func (r *replica) execute(q request) object {
	value, exists := r.values[q.Key]
	switch {
	case q.Type == "write":
		r.values[q.Key] = q.Value
		return object{"type": "write_ok"}
	case !exists && (q.Type == "read" || q.From != nil):
		return object{"type": "error", "code": noSuchKey}
	case q.Type == "read":
		return object{"type": "read_ok", "value": value}
	case exists && (q.From == nil || *q.From != value):
		return object{"type": "error", "code": mismatch, "value": value}
	}
	r.values[q.Key] = q.To
	return object{"type": "cas_ok"}
}

func main() {
	var r *replica
	for stdin := json.NewDecoder(os.Stdin); ; check(stdout.Flush()) {
		var input struct {
			Src  string
			Now  int64
			Body json.RawMessage
		}
		err := stdin.Decode(&input)
		if err == io.EOF {
			return
		}
		check(err)
		kind := decode[struct{ Type string }](input.Body).Type
		if kind == "hello" {
			write("synod", handshake)
			continue
		}
		if kind == "init" {
			r = newReplica(decode[initBody](input.Body), input.Now)
		}
		r.step(input.Src, kind, input.Body, input.Now)
	}
}
