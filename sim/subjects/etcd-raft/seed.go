package main

import (
	"math/rand"
	"sync"
	"unsafe"
)

// The raft package draws election timeouts from a private generator that the real clock seeds, and
// has no setting for it. Go 1.19 cannot link this declaration if it has a type of this package.
//
//go:linkname globalRand go.etcd.io/etcd/raft.globalRand
var globalRand unsafe.Pointer

// lockedRand mirrors the type of that generator.
type lockedRand struct {
	mu   sync.Mutex
	rand *rand.Rand
}

func seedRaft(seed int64) {
	generator := (*lockedRand)(globalRand)
	generator.mu.Lock()
	defer generator.mu.Unlock()
	generator.rand.Seed(seed)
}
