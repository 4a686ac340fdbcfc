package kvstore

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
)

func TestRepeatsAreATenthOfCallsPlusTenASecond(t *testing.T) {
	var b budget
	now := time.Now()
	drain := func(at time.Time) (repeats int) {
		for b.take(at) {
			repeats++
		}
		return repeats
	}
	want(t, drain(now), repeatsSavedMax)
	b.calls.Add(50)
	want(t, drain(now.Add(2*time.Second)), 25)
}

func TestBytesUnderWayAreBounded(t *testing.T) {
	var r room
	enter := func() error {
		_, err := r.enter(t.Context(), newLifetime(), time.Now(), 30<<20)
		return err
	}
	wantError(t, errors.Join(enter(), enter()), nil)
	wantError(t, enter(), ErrBusy)
	r.leave(30 << 20)
	wantError(t, enter(), nil)
}

func TestABusySessionStaysBoundedAndReadsLinearizably(t *testing.T) {
	s, headers := &session{}, make([]*kvpb.Call, 200)
	for round := range 5 {
		for i := range headers {
			headers[i] = &kvpb.Call{Consistency: kvpb.Consistency_CONSISTENCY_CAUSAL}
			s.attach(headers[i])
		}
		for i, header := range headers {
			s.note(header.Sessions, fmt.Sprint(round, i))
		}
	}
	want(t, len(s.tokens), len(headers))
	want(t, headers[0].Consistency, kvpb.Consistency_CONSISTENCY_LINEARIZABLE)
}
