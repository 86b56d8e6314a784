// A key-value server on hashicorp/raft that speaks Maelstrom's protocol.
//
// It is an ordinary program with goroutines, timers and files. Compiled for wasip1, it runs under
// `synod sweep --exec 'synod-wasi node.wasm'`.
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

type object = map[string]any

type initBody struct {
	MsgID           uint64           `json:"msg_id"`
	NodeID          string           `json:"node_id"`
	NodeIDs         []string         `json:"node_ids"`
	ElectionTimeout [2]time.Duration `json:"election_timeout"`
	Bug             string
}

var stdoutLock sync.Mutex

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func decode[T any](body []byte) (value T) {
	check(json.Unmarshal(body, &value))
	return value
}

func write(dest string, body any) {
	stdoutLock.Lock()
	defer stdoutLock.Unlock()
	check(json.NewEncoder(os.Stdout).Encode(object{"dest": dest, "body": body}))
}

// stateMachine implements raft.FSM.
type stateMachine struct{ values keyValues }

func (m *stateMachine) Apply(entry *raft.Log) any {
	return m.values.execute(decode[command](entry.Data).Request)
}

func (m *stateMachine) Snapshot() (raft.FSMSnapshot, error) {
	state, err := json.Marshal(m.values)
	return snapshot(state), err
}

func (m *stateMachine) Restore(source io.ReadCloser) error {
	m.values = keyValues{}
	return json.NewDecoder(source).Decode(&m.values)
}

// snapshot implements raft.FSMSnapshot.
type snapshot []byte

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}

func start(init initBody) (*raft.Raft, *transport) {
	timeout := init.ElectionTimeout[0]
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(init.NodeID)
	config.HeartbeatTimeout, config.ElectionTimeout = timeout, timeout
	config.LeaderLeaseTimeout, config.CommitTimeout = timeout/2, timeout
	config.SnapshotInterval, config.SnapshotThreshold, config.TrailingLogs = 2*timeout, 16, 4
	config.LogLevel = "INFO"

	disk := openDisk(init.Bug != "no-log-sync")
	network := newTransport(init.NodeID, timeout)
	if !must(raft.HasExistingState(disk, disk, disk)) {
		var members raft.Configuration
		for _, node := range init.NodeIDs {
			members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(node), Address: raft.ServerAddress(node)})
		}
		// The library stores the first term and the first entry separately. With only the term
		// stored, a replica would neither know the members nor bootstrap again.
		disk.atomically(func() { check(raft.BootstrapCluster(config, disk, disk, disk, network, members)) })
	}
	disk.reportBallot()
	return must(raft.NewRaft(config, &stateMachine{keyValues{}}, disk, disk, disk, network)), network
}

// serve answers a request. Reads go through the log too.
func serve(node *raft.Raft, c command) {
	future := node.Apply(must(json.Marshal(c)), 0)
	switch future.Error() {
	case nil:
		write(c.Client, future.Response())
	case raft.ErrNotLeader:
		write(c.Client, object{"type": "error", "code": unavailable, "leader": node.Leader(), "in_reply_to": c.Request.MsgID})
	}
}

func main() {
	stdin := json.NewDecoder(os.Stdin)
	var node *raft.Raft
	var network *transport
	for {
		var input struct {
			Src  string
			Body json.RawMessage
		}
		err := stdin.Decode(&input)
		if err == io.EOF {
			return
		}
		check(err)
		switch {
		case node == nil:
			init := decode[initBody](input.Body)
			node, network = start(init)
			write(input.Src, object{"type": "init_ok", "in_reply_to": init.MsgID})
		case input.Src[0] == 'c':
			go serve(node, command{input.Src, decode[request](input.Body)})
		default:
			network.receive(input.Src, decode[rpc](input.Body))
		}
	}
}
