package main

import (
	"encoding/hex"
	"errors"
	"fmt"

	kvstore "kvstore.example/kvstore/clients/go"
)

type object = map[string]any

var kindNames = map[*kvstore.Kind]string{
	kvstore.ErrConflict:         "Conflict",
	kvstore.ErrUnavailable:      "Unavailable",
	kvstore.ErrDeadlineExceeded: "DeadlineExceeded",
	kvstore.ErrUnknownOutcome:   "UnknownOutcome",
	kvstore.ErrUnauthenticated:  "Unauthenticated",
	kvstore.ErrPermissionDenied: "PermissionDenied",
	kvstore.ErrInvalidArgument:  "InvalidArgument",
	kvstore.ErrTooLarge:         "TooLarge",
	kvstore.ErrBusy:             "Busy",
	kvstore.ErrCompacted:        "Compacted",
	kvstore.ErrLeaseLost:        "LeaseLost",
	kvstore.ErrClosed:           "Closed",
	kvstore.ErrUnsupported:      "Unsupported",
	kvstore.ErrInternal:         "Internal",
	kvstore.ErrCanceled:         "Cancelled",
	kvstore.ErrReadOnly:         "ReadOnly",
}

func showError(err error) object {
	var e *kvstore.Error
	if !errors.As(err, &e) {
		return object{"error": "Thrown", "message": err.Error()}
	}
	return object{
		"error": kindNames[e.Kind], "code": e.Kind.Code(), "message": e.Error(),
		"request_id": e.RequestID, "revision": fmt.Sprint(e.Revision),
	}
}

func showRecord(r *kvstore.Record) object {
	if r == nil {
		return nil
	}
	return object{
		"key": hex.EncodeToString([]byte(r.Key)), "value": hex.EncodeToString(r.Value),
		"revision": fmt.Sprint(r.Revision), "expires": !r.ExpiresAt.IsZero(), "lease": fmt.Sprint(r.Lease),
	}
}

func showFound(record kvstore.Record, err error) (object, error) {
	if errors.Is(err, kvstore.ErrNotFound) {
		return object{"record": nil}, nil
	}
	return object{"record": showRecord(&record)}, err
}

func showResult(r kvstore.Result) object {
	if r.Err != nil {
		return showError(r.Err)
	}
	return object{"record": showRecord(r.Record), "number": fmt.Sprint(r.Number), "revision": fmt.Sprint(r.Revision)}
}
