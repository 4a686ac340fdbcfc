package main

import (
	"encoding/base64"
	"testing"
)

// positionWith takes the fields that follow the position of the watch.
func positionWith(fields string) string {
	return base64.RawURLEncoding.EncodeToString([]byte("\x10\x81\x01\x02ab" + fields + "csum"))
}

func TestAFeedIsAtItsStartOnlyBeforeTheFirstKeyOfItsCopy(t *testing.T) {
	for name, each := range map[string]struct {
		start, position string
		wanted          bool
	}{
		"new":                 {"copy", positionWith("\x00\x01\x02o:\x07\x00"), true},
		"new, version 4":      {"copy", positionWith("\x00\x01\x02o:\x07\x00\x00\x00\x09\x00"), true},
		"reset":               {"copy", positionWith("\x01\x01\x02o:\x07\x00"), true},
		"in the copy":         {"copy", positionWith("\x00\x01\x03o:5\x07\x00"), false},
		"in the first key":    {"copy", positionWith("\x00\x01\x02o:\x07\x00\x01\x00\x09\x00"), false},
		"after the copy":      {"copy", positionWith("\x00\x00\x00\x00"), false},
		"without a copy":      {"now", positionWith("\x00\x00\x00\x00"), true},
		"in a copy of reset":  {"now", positionWith("\x00\x01\x03o:5\x07\x00"), false},
		"an unknown position": {"copy", positionWith("\x00\x01\x7f"), false},
	} {
		if got := (description{Start: each.start, Prefix: "o:"}).isAtStart(each.position); got != each.wanted {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func FuzzParseProgress(f *testing.F) {
	f.Add("\x00\x01\x02o:\x07\x00")
	f.Add("\x00\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")
	f.Add("")
	f.Fuzz(func(_ *testing.T, fields string) {
		parseProgress(fields)
		parseProgress(positionWith(fields))
	})
}
