package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math/rand"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// rpc is a request, or a response with the ID of its request.
type rpc struct {
	Type      string          `json:"type"`
	Leads     uint64          `json:"leads,omitempty"`
	Campaigns uint64          `json:"campaigns,omitempty"`
	ID        uint64          `json:"id"`
	Payload   json.RawMessage `json:"payload"`
	Snapshot  []byte          `json:"snapshot,omitempty"`
	Error     string          `json:"error,omitempty"`
}

// transport implements raft.Transport with messages on standard input and output.
type transport struct {
	address  raft.ServerAddress
	timeout  time.Duration
	requests chan raft.RPC
	lock     sync.Mutex
	pending  map[uint64]chan rpc
}

func newTransport(node string, timeout time.Duration) *transport {
	return &transport{address: raft.ServerAddress(node), timeout: timeout, requests: make(chan raft.RPC), pending: map[uint64]chan rpc{}}
}

func (t *transport) call(target raft.ServerAddress, message rpc, request, response any) error {
	// The ID is random, because responses to an earlier boot may still arrive.
	message.ID, message.Payload = rand.Uint64(), must(json.Marshal(request))
	answers := make(chan rpc, 1)
	t.lock.Lock()
	t.pending[message.ID] = answers
	t.lock.Unlock()
	defer t.takePending(message.ID)
	write(string(target), message)
	timer := time.NewTimer(t.timeout)
	defer timer.Stop()
	select {
	case answer := <-answers:
		if answer.Error != "" {
			return errors.New(answer.Error)
		}
		return json.Unmarshal(answer.Payload, response)
	case <-timer.C:
		return errors.New("timed out")
	}
}

func (t *transport) takePending(id uint64) chan rpc {
	t.lock.Lock()
	defer t.lock.Unlock()
	answers := t.pending[id]
	delete(t.pending, id)
	return answers
}

func (t *transport) receive(src string, message rpc) {
	var request any
	switch message.Type {
	case "append_entries":
		request = &raft.AppendEntriesRequest{}
	case "request_vote":
		request = &raft.RequestVoteRequest{}
	case "install_snapshot":
		request = &raft.InstallSnapshotRequest{}
	case "timeout_now":
		request = &raft.TimeoutNowRequest{}
	default:
		if answers := t.takePending(message.ID); answers != nil {
			answers <- message
		}
		return
	}
	check(json.Unmarshal(message.Payload, request))
	go func() {
		responses := make(chan raft.RPCResponse, 1)
		t.requests <- raft.RPC{Command: request, Reader: bytes.NewReader(message.Snapshot), RespChan: responses}
		response := <-responses
		answer := rpc{Type: "response", ID: message.ID, Payload: must(json.Marshal(response.Response))}
		if response.Error != nil {
			answer.Error = response.Error.Error()
		}
		write(src, answer)
	}()
}

func (t *transport) AppendEntries(_ raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	return t.call(target, rpc{Type: "append_entries", Leads: request.Term}, request, response)
}

func (t *transport) RequestVote(_ raft.ServerID, target raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	return t.call(target, rpc{Type: "request_vote", Campaigns: request.Term}, request, response)
}

func (t *transport) InstallSnapshot(_ raft.ServerID, target raft.ServerAddress, request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.call(target, rpc{Type: "install_snapshot", Snapshot: must(io.ReadAll(data))}, request, response)
}

func (t *transport) TimeoutNow(_ raft.ServerID, target raft.ServerAddress, request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse) error {
	return t.call(target, rpc{Type: "timeout_now"}, request, response)
}

func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

func (t *transport) LocalAddr() raft.ServerAddress { return t.address }

func (t *transport) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}

func (t *transport) DecodePeer(encoded []byte) raft.ServerAddress { return raft.ServerAddress(encoded) }

// SetHeartbeatHandler does nothing, so heartbeats take the same path as other requests.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}
