package main

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"time"

	"kvstore.example/kvstore/connectors/kafka/internal/kvpb"
)

// A description is the part of `kvstore feed describe` that the connector uses.
type description struct {
	State, Generation  string
	Start, Collections string
	Epoch              uint64
	Prefix             string
	BinaryPrefix       []byte `json:"prefix_base64"`
	// The login may not describe the feed, so only Generation is set.
	isUnknown bool
}

func (s *stream) describe(timeout time.Duration) (description, error) {
	fields, _ := json.Marshal(map[string]string{"name": s.name})
	request, response := &kvpb.InvokeRequest{Operation: "getFeed", FieldsJson: string(fields)}, &kvpb.InvokeResponse{}
	var result description
	if err := s.invoke(timeout, "/kvstore.v1.AdminService/Invoke", request, response); err != nil {
		return result, err
	}
	return result, json.Unmarshal([]byte(response.ResultJson), &result)
}

// hasChanges is true if a key's last event does not show its state.
func (d description) hasChanges() bool { return d.Collections == "changes" }

// isAtStart is false if a reader that begins at the position misses keys of the
// first copy. A feed with `--start now` has none, unless it was reset.
func (d description) isAtStart(position string) bool {
	progress, isKnown := parseProgress(position)
	switch {
	case !isKnown:
		return false
	case progress.owesClear:
		return true
	case d.isUnknown:
		return !progress.isInKey
	case !progress.isCopying:
		return d.Start == "now"
	}
	return !progress.isInKey && progress.copyFrom == d.Prefix+string(d.BinaryPrefix)
}

// A copyProgress says how far a position is in the first copy.
type copyProgress struct {
	owesClear, isCopying bool
	copyFrom             string
	// Some elements of the collection at copyFrom were delivered.
	isInKey bool
}

// The first byte of a feed's position.
const positionFormat = 16

// parseProgress reads the format of src/feeds/base/feed_position.cc, because no
// response of a released server says whether a copy has begun.
func parseProgress(position string) (progress copyProgress, isKnown bool) {
	const checksumBytes = 4
	rest, err := base64.RawURLEncoding.DecodeString(position)
	if err != nil || len(rest) <= checksumBytes || rest[0] != positionFormat {
		return progress, false
	}
	rest, isKnown = rest[1:len(rest)-checksumBytes], true
	number := func() uint64 {
		value, size := binary.Uvarint(rest)
		rest, isKnown = rest[max(size, 0):], isKnown && size > 0
		return value
	}
	text := func() string {
		size := number()
		if size > uint64(len(rest)) {
			isKnown = false
			return ""
		}
		value := rest[:size]
		rest = rest[size:]
		return string(value)
	}
	number() // the generation
	text()   // the position of the watch
	progress.owesClear = number() != 0
	if progress.isCopying = number() != 0; progress.isCopying {
		progress.copyFrom = text()
	}
	number() // when the copy began
	// Differences follow only after the copy, and version 0.3.0 ends with their count.
	if number() == 0 && len(rest) > 0 {
		progress.isInKey = number() != 0
	}
	return progress, isKnown
}
