package kvstore

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
)

// A failure says how one attempt ended. Callers never see it: call.report makes an Error of it.
type failure struct {
	kind     *Kind
	message  string
	revision uint64
	pause    time.Duration // that the server asks for

	repeatable bool
	maybeDone  bool
	// A verdict is about the request, so it holds for earlier attempts too.
	verdict bool
	// The write is done, but its outcome is forgotten.
	done bool
}

func (f *failure) Error() string { return f.message }

func (f *failure) blamesNode() bool { return f.kind == ErrUnavailable || f.kind == ErrDeadlineExceeded }

// serverTime returns the time that came with a request id that was refused as too old or too new.
func (f *failure) serverTime() (time.Time, bool) {
	_, rest, _ := strings.Cut(f.message, "the server's time is ")
	digits, _, _ := strings.Cut(rest, " ")
	ms, err := strconv.ParseInt(digits, 10, 48)
	return time.UnixMilli(ms), err == nil
}

func garbled(what string) *failure {
	return &failure{kind: ErrUnavailable, message: "the node responded with " + what, repeatable: true, maybeDone: true}
}

func unsupported(message string) string {
	if strings.Contains(message, "quorum keyspace") {
		return message // no upgrade helps
	}
	return fmt.Sprintf("%s; this client is version %s, and `kvstore cluster upgrade` shows the servers'", message, Version)
}

// classify takes a failure, or an error of gRPC.
func classify(err error) *failure {
	var f *failure
	if errors.As(err, &f) {
		return f
	}
	ended := status.Convert(err)
	for _, detail := range ended.Details() {
		if told, ok := detail.(*kvpb.Error); ok {
			return refusal(told)
		}
	}
	f = &failure{message: ended.Message()}
	switch ended.Code() {
	case codes.Unauthenticated:
		f.kind = ErrUnauthenticated
	case codes.PermissionDenied:
		f.kind = ErrPermissionDenied
	case codes.InvalidArgument:
		f.kind = ErrInvalidArgument
	case codes.Unimplemented:
		f.kind, f.message = ErrUnsupported, unsupported(f.message)
	case codes.ResourceExhausted:
		f.kind, f.repeatable, f.maybeDone = ErrBusy, true, true
	case codes.DeadlineExceeded:
		f.kind, f.message, f.repeatable, f.maybeDone = ErrDeadlineExceeded, "request timed out", true, true
	default:
		f.kind, f.repeatable, f.maybeDone = ErrUnavailable, true, true
	}
	return f
}

// refusal translates what a server has said. Reasons and effects of newer servers are read with caution.
func refusal(told *kvpb.Error) *failure {
	f := &failure{
		message:   told.Message,
		revision:  told.Revision,
		pause:     time.Duration(told.RetryAfterMs) * time.Millisecond,
		maybeDone: told.Effect != kvpb.Effect_EFFECT_NONE,
		done:      told.Effect == kvpb.Effect_EFFECT_DONE,
	}
	switch told.Reason {
	case kvpb.Reason_REASON_CONFLICT:
		f.kind, f.verdict = ErrConflict, true
	case kvpb.Reason_REASON_INVALID_ARGUMENT, kvpb.Reason_REASON_WRONG_TYPE, kvpb.Reason_REASON_OUT_OF_RANGE:
		f.kind, f.verdict = ErrInvalidArgument, !strings.Contains(told.Message, "request id")
	case kvpb.Reason_REASON_NOT_FOUND, kvpb.Reason_REASON_ALREADY_EXISTS, kvpb.Reason_REASON_FUTURE_REVISION:
		f.kind = ErrInvalidArgument
	case kvpb.Reason_REASON_TOO_LARGE:
		f.kind = ErrTooLarge
	case kvpb.Reason_REASON_COMPACTED:
		f.kind = ErrCompacted
	case kvpb.Reason_REASON_NO_LEASE:
		f.kind = ErrLeaseLost
	case kvpb.Reason_REASON_READ_ONLY:
		f.kind = ErrReadOnly
	case kvpb.Reason_REASON_UNAUTHENTICATED:
		f.kind = ErrUnauthenticated
	case kvpb.Reason_REASON_PERMISSION_DENIED:
		f.kind = ErrPermissionDenied
	case kvpb.Reason_REASON_UNIMPLEMENTED:
		f.kind, f.message = ErrUnsupported, unsupported(f.message)
	case kvpb.Reason_REASON_DISK_FULL, kvpb.Reason_REASON_MEMORY_FULL:
		f.kind = ErrBusy
	case kvpb.Reason_REASON_OVERLOADED, kvpb.Reason_REASON_LOCKED:
		f.kind, f.repeatable = ErrBusy, true
	case kvpb.Reason_REASON_DEADLINE_EXCEEDED:
		f.kind, f.repeatable = ErrDeadlineExceeded, true
	case kvpb.Reason_REASON_UNAVAILABLE:
		f.kind, f.repeatable = ErrUnavailable, true
	default:
		f.kind, f.repeatable = ErrInternal, f.pause > 0
	}
	f.repeatable = (f.repeatable || f.maybeDone) && !f.done
	f.verdict = f.verdict && !f.maybeDone
	return f
}
