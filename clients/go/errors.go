package kvstore

import (
	"context"
	"errors"
	"fmt"
)

// A Kind is a class of errors, to be used with [errors.Is].
type Kind struct{ code, text string }

func (k *Kind) Error() string { return k.text }

// Code returns the number that the clients of all languages give this kind, such as "KVSTORE-1002".
func (k *Kind) Code() string { return k.code }

// The kinds of [Error]. After any but ErrUnknownOutcome, the call has written nothing.
var (
	ErrNotFound         = &Kind{"KVSTORE-1001", "key not found"}
	ErrConflict         = &Kind{"KVSTORE-1002", "conflict"}
	ErrUnavailable      = &Kind{"KVSTORE-1003", "unavailable"}
	ErrDeadlineExceeded = &Kind{"KVSTORE-1004", "deadline exceeded"}
	ErrUnknownOutcome   = &Kind{"KVSTORE-1005", "unknown outcome"}
	ErrUnauthenticated  = &Kind{"KVSTORE-1006", "not logged in"}
	ErrPermissionDenied = &Kind{"KVSTORE-1007", "permission denied"}
	ErrInvalidArgument  = &Kind{"KVSTORE-1008", "invalid argument"}
	ErrTooLarge         = &Kind{"KVSTORE-1009", "too large"}
	ErrBusy             = &Kind{"KVSTORE-1010", "busy"}
	ErrCompacted        = &Kind{"KVSTORE-1011", "compacted"}
	ErrLeaseLost        = &Kind{"KVSTORE-1012", "lease lost"}
	ErrClosed           = &Kind{"KVSTORE-1013", "closed"}
	ErrUnsupported      = &Kind{"KVSTORE-1014", "unsupported"}
	ErrInternal         = &Kind{"KVSTORE-1015", "internal server error"}
	ErrCanceled         = &Kind{"KVSTORE-1016", "canceled"}
	ErrReadOnly         = &Kind{"KVSTORE-1017", "read-only"}
)

// Error is the type of every error that this package makes. It matches its Kind in [errors.Is], and
// also [context.DeadlineExceeded] or [context.Canceled] if one of them ended the call.
type Error struct {
	Kind      *Kind
	Message   string
	RequestID string // of a write; see [WithRequestID]
	Attempts  int
	Node      string // of the last attempt
	Revision  uint64 // with ErrConflict: the key's revision, or 0 if it is absent
	cause     error
}

func (e *Error) Error() string {
	if e.Message == "" {
		return e.Kind.text
	}
	return fmt.Sprintf("kvstore: %s: %s (%s)", e.Kind.text, e.Message, e.Kind.code)
}

// Is reports whether target is the error's kind.
func (e *Error) Is(target error) bool { return target == e.Kind }

func (e *Error) Unwrap() error { return e.cause }

func invalid(format string, args ...any) error {
	return &Error{Kind: ErrInvalidArgument, Message: fmt.Sprintf(format, args...)}
}

var errClientClosed = &Error{Kind: ErrClosed, Message: "the client was closed; make a new one with NewClient"}

// interrupted describes the end of a wait in which nothing was written.
func interrupted(cause error, during string) *Error {
	switch {
	case errors.Is(cause, ErrClosed):
		return &Error{Kind: ErrClosed, Message: errClientClosed.Message}
	case errors.Is(cause, context.Canceled):
		return &Error{Kind: ErrCanceled, Message: during, cause: cause}
	}
	return &Error{Kind: ErrDeadlineExceeded, Message: during, cause: cause}
}

// inDoubt turns e into the error of a write that may have been done.
func (e *Error) inDoubt(id string) *Error {
	advice := "read the key to find out"
	if id != "" {
		advice = fmt.Sprintf("to find out, retry it with WithRequestID(%q)", id)
	}
	e.Kind, e.RequestID = ErrUnknownOutcome, id
	e.Message = fmt.Sprintf("the write may have been applied (%s); %s", e.Message, advice)
	return e
}

// keepDoubt takes the error of a write. With an id of the caller it may have been sent before, so an
// error that is no answer leaves its outcome unknown.
func keepDoubt(err error, givenID string) error {
	e, ok := err.(*Error)
	if ok && givenID != "" && e.Kind != ErrUnknownOutcome && (isPassing(e) || e.Kind == ErrCanceled || e.Kind == ErrClosed) {
		return e.inDoubt(givenID)
	}
	return err
}

// isPassing reports whether a later call may succeed where a read has failed with err.
func isPassing(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrDeadlineExceeded) || errors.Is(err, ErrBusy)
}
