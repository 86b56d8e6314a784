// etcd's raft package as a replica for `synod sweep --exec ./node`.
package main

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
)

type object = map[string]any

var handshake = object{
	"type":        "hello_ok",
	"protocol":    1,
	"name":        "etcd-raft",
	"resets":      true,
	"leader":      true,
	"cas_creates": true,
	"kinds":       messageKinds(),
	"events":      eventKinds,
	"commands":    []string{"campaign", "transfer", "snapshot", "reconfigure"},
	"options":     object{"transition": []string{"explicit", "auto"}},
	"bugs":        object{"no-log-sync": "The write-ahead log is synced for a new term or vote, but not for new entries."},
}

// control is a message from the simulator, with the arguments of its commands.
type control struct {
	Type, To string
	Voters   []string
}

var stdout = bufio.NewWriter(os.Stdout)

func check(err error) {
	if err != nil {
		panic(err)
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
	check(json.NewEncoder(stdout).Encode(object{"dest": dest, "body": body}))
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
		switch input.Src[0] {
		case 'r':
			r.onMessage(decode[peerMessage](input.Body))
		case 'c':
			r.onRequest(command{input.Src, decode[request](input.Body)})
		default:
			switch body := decode[control](input.Body); body.Type {
			case "hello":
				write("synod", handshake)
				continue
			case "init":
				r = newReplica(decode[initBody](input.Body), input.Now)
			case "timer":
				r.onTimer(input.Now)
			case "campaign":
				check(r.node.Campaign())
			case "transfer":
				r.node.TransferLeader(raftID(body.To))
			case "snapshot":
				r.compact()
			case "reconfigure":
				r.reconfigure(body.Voters)
			}
		}
		r.handleReady()
		write("synod", object{"type": "done", "deadline": r.deadline, "bug_triggered": r.skipsLogSync})
	}
}
