package main

import (
	"math/rand"
	"sync"
	_ "unsafe" // For go:linkname.
)

// The raft package draws election timeouts from a private generator that the real clock seeds, and
// has no setting for it. This declaration mirrors that variable.
//
//go:linkname globalRand go.etcd.io/etcd/raft.globalRand
var globalRand *struct {
	mu   sync.Mutex
	rand *rand.Rand
}

func seedRaft(seed int64) {
	globalRand.mu.Lock()
	defer globalRand.mu.Unlock()
	globalRand.rand.Seed(seed)
}
