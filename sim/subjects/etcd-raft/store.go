package main

// Maelstrom's error codes.
const (
	unavailable = 11
	noSuchKey   = 20
	mismatch    = 22
)

type request struct {
	Type           string
	MsgID          uint64 `json:"msg_id"`
	Key, Value, To string
	From           *string
}

// command is a request and its sender, as stored in a log entry.
type command struct {
	Client  string
	Request request
}

// keyValues is the replicated state machine.
type keyValues map[string]string

// execute applies a request, and returns the body of its reply.
func (values keyValues) execute(q request) map[string]any {
	reply := map[string]any{"type": q.Type + "_ok", "in_reply_to": q.MsgID}
	value, exists := values[q.Key]
	switch {
	case q.Type == "write":
		values[q.Key] = q.Value
	case !exists && (q.Type == "read" || q.From != nil):
		reply["type"], reply["code"] = "error", noSuchKey
	case q.Type == "read":
		reply["value"] = value
	case exists && (q.From == nil || *q.From != value):
		reply["type"], reply["code"], reply["value"] = "error", mismatch, value
	default:
		values[q.Key] = q.To
	}
	return reply
}
