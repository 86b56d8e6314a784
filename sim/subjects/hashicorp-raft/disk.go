package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"sync"

	"github.com/hashicorp/raft"
)

const (
	journalName   = "journal"
	temporaryName = "journal.new"
)

// change is one write to the store.
type change struct {
	Logs     []*raft.Log       `json:",omitempty"`
	Delete   *[2]uint64        `json:",omitempty"`
	Bytes    map[string][]byte `json:",omitempty"`
	Numbers  map[string]uint64 `json:",omitempty"`
	Snapshot *storedSnapshot   `json:",omitempty"`
}

type storedSnapshot struct {
	Meta  raft.SnapshotMeta
	State []byte
}

// disk implements raft.LogStore, raft.StableStore and raft.SnapshotStore with one journal. Each line
// of it has a CRC and a list of changes. Any I/O error ends the program.
//
// The journal is never compacted. The first invalid line counts as a torn write, so the store cannot
// detect corruption.
type disk struct {
	*raft.InmemStore
	lock      sync.Mutex
	journal   *os.File
	snapshot  *storedSnapshot
	syncsLogs bool
	// The changes so far of a call of atomically, and nil outside it.
	batch []change
}

func openDisk(syncsLogs bool) *disk {
	d := &disk{InmemStore: raft.NewInmemStore(), syncsLogs: syncsLogs}
	content, err := os.ReadFile(journalName)
	if !errors.Is(err, fs.ErrNotExist) {
		check(err)
	}
	intact := 0
	for _, line := range bytes.SplitAfter(content, []byte("\n")) {
		if len(line) < 10 || !bytes.Equal(line, encodeLine(line[8:len(line)-1])) {
			break
		}
		for _, c := range decode[[]change](line[8:]) {
			d.apply(c)
		}
		intact += len(line)
	}
	// Data may be readable without being durable, if its fsync failed. So it is written again.
	d.journal = must(os.Create(temporaryName))
	must(d.journal.Write(content[:intact]))
	check(d.journal.Sync())
	check(os.Rename(temporaryName, journalName))
	directory := must(os.Open("."))
	check(directory.Sync())
	check(directory.Close())
	return d
}

func encodeLine(changes []byte) []byte {
	return []byte(fmt.Sprintf("%08x%s\n", crc32.ChecksumIEEE(changes), changes))
}

func (d *disk) apply(c change) {
	check(d.InmemStore.StoreLogs(c.Logs))
	if c.Delete != nil {
		check(d.InmemStore.DeleteRange(c.Delete[0], c.Delete[1]))
	}
	for key, value := range c.Bytes {
		check(d.InmemStore.Set([]byte(key), value))
	}
	for key, value := range c.Numbers {
		check(d.InmemStore.SetUint64([]byte(key), value))
	}
	// The library may finish an older snapshot of its own after it has installed a newer one.
	if c.Snapshot != nil && (d.snapshot == nil || c.Snapshot.Meta.Index >= d.snapshot.Meta.Index) {
		d.snapshot = c.Snapshot
	}
}

func (d *disk) commit(c change) error {
	d.lock.Lock()
	defer d.lock.Unlock()
	if d.batch != nil {
		d.batch = append(d.batch, c)
	} else {
		d.append([]change{c}, c.Logs == nil || d.syncsLogs)
	}
	d.apply(c)
	if d.batch == nil && (c.Numbers[termKey] != 0 || c.Bytes[candidateKey] != nil) {
		d.reportBallot()
	}
	return nil
}

func (d *disk) append(changes []change, syncs bool) {
	must(d.journal.Write(encodeLine(must(json.Marshal(changes)))))
	if syncs {
		check(d.journal.Sync())
	}
}

// atomically stores all changes of action in one line. Nothing else may use the store meanwhile.
func (d *disk) atomically(action func()) {
	d.batch = []change{}
	action()
	d.append(d.batch, true)
	d.batch = nil
}

func (d *disk) StoreLog(entry *raft.Log) error { return d.StoreLogs([]*raft.Log{entry}) }

func (d *disk) StoreLogs(entries []*raft.Log) error { return d.commit(change{Logs: entries}) }

func (d *disk) DeleteRange(first, last uint64) error {
	return d.commit(change{Delete: &[2]uint64{first, last}})
}

func (d *disk) Set(key, value []byte) error {
	return d.commit(change{Bytes: map[string][]byte{string(key): value}})
}

func (d *disk) SetUint64(key []byte, value uint64) error {
	return d.commit(change{Numbers: map[string]uint64{string(key): value}})
}

func (d *disk) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &snapshotSink{disk: d, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprint(term, "-", index), Index: index, Term: term,
		Configuration: members, ConfigurationIndex: membersIndex,
	}}, nil
}

func (d *disk) List() ([]*raft.SnapshotMeta, error) {
	d.lock.Lock()
	defer d.lock.Unlock()
	if d.snapshot == nil {
		return nil, nil
	}
	return []*raft.SnapshotMeta{&d.snapshot.Meta}, nil
}

func (d *disk) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	d.lock.Lock()
	defer d.lock.Unlock()
	if d.snapshot == nil || d.snapshot.Meta.ID != id {
		return nil, nil, fs.ErrNotExist
	}
	return &d.snapshot.Meta, io.NopCloser(bytes.NewReader(d.snapshot.State)), nil
}

// snapshotSink implements raft.SnapshotSink.
type snapshotSink struct {
	bytes.Buffer
	disk     *disk
	meta     raft.SnapshotMeta
	isClosed bool
}

func (s *snapshotSink) ID() string { return s.meta.ID }

func (s *snapshotSink) Cancel() error {
	s.isClosed = true
	return nil
}

func (s *snapshotSink) Close() error {
	if s.isClosed {
		return nil
	}
	s.isClosed, s.meta.Size = true, int64(s.Len())
	return s.disk.commit(change{Snapshot: &storedSnapshot{s.meta, s.Bytes()}})
}
