package kvstore

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"sync/atomic"
	"time"
)

// An idSource makes UUIDs of version 7 by the servers' clock, as far as that is known.
type idSource struct {
	aheadMs   atomic.Int64
	refusedAt atomic.Pointer[time.Time]
}

// noteRefused stops ids for a minute. Quorum keyspaces and clusters of level 1 take none.
func (s *idSource) noteRefused() {
	now := time.Now()
	s.refusedAt.Store(&now)
}

func (s *idSource) areRefused() bool {
	at := s.refusedAt.Load()
	return at != nil && time.Since(*at) < time.Minute
}

func (s *idSource) setTime(server time.Time) {
	s.aheadMs.Store(server.UnixMilli() - time.Now().UnixMilli())
}

func (s *idSource) next() string {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], uint64(time.Now().UnixMilli()+s.aheadMs.Load())<<16)
	// Not math/rand, whose state is the same in all copies of a virtual machine's snapshot.
	_, _ = cryptorand.Read(id[6:]) // never fails
	id[6] = id[6]&0x0f | 0x70
	id[8] = id[8]&0x3f | 0x80
	text := hex.AppendEncode(make([]byte, 0, 36), id[:4])
	for _, group := range [][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		text = hex.AppendEncode(append(text, '-'), group)
	}
	return string(text)
}
