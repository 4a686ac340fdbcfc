package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kvstore.example/kvstore/connectors/kafka/internal/kvpb"
)

var (
	testTime  = time.UnixMilli(1000)
	values    = encoder{"t", formatValue, oversizeStop, 1000, false}
	envelopes = encoder{"t", formatEnvelope, oversizeStop, 1000, false}
)

func eventOf(kind kvpb.FeedEvent_Kind, key, value string) *kvpb.FeedEvent {
	record := &kvpb.Record{Revision: 3, CreateRevision: 2, VersionCount: 1}
	// As protobuf does, this leaves empty bytes nil.
	record.Key, record.Value = append(record.Key, key...), append(record.Value, value...)
	return &kvpb.FeedEvent{Kind: kind, Record: record, Version: 1<<63 + 1}
}

func put(key, value string) *kvpb.FeedEvent { return eventOf(kvpb.FeedEvent_KIND_PUT, key, value) }

func encoded(t *testing.T, with encoder, event *kvpb.FeedEvent) *kgo.Record {
	t.Helper()
	records, err := with.encode(event, testTime)
	if err != nil || len(records) != 1 {
		t.Fatal(len(records), err)
	}
	return records[0]
}

func headerText(record *kgo.Record) string {
	var parts []string
	for _, each := range record.Headers {
		parts = append(parts, strings.TrimPrefix(each.Key, "kvstore-")+"="+string(each.Value))
	}
	return strings.Join(parts, " ")
}

func expectText(t *testing.T, got, wanted string) {
	t.Helper()
	if got != wanted {
		t.Errorf("got\n%s\ninstead of\n%s", got, wanted)
	}
}

func TestOnlyADeleteOrAnExpiryHasANullValue(t *testing.T) {
	for kind, name := range eventTypes {
		record := encoded(t, values, eventOf(kind, "", ""))

		if record.Key == nil || (record.Value == nil) != (name == "delete" || name == "expire") {
			t.Errorf("%s: got %#v, %#v", name, record.Key, record.Value)
		}
	}
}

func TestAnEnvelopeHasTheMembersOfAWatchEvent(t *testing.T) {
	event := put("k", "<é>")
	event.Record.Lease, event.Record.ExpiresAtMs, event.Site = 255, 2001, "eu"

	record := encoded(t, envelopes, event)

	expectText(t, string(record.Value), `{"type":"put","key":"k","value":"<é>","create_revision":2,"mod_revision":3,`+
		`"version_count":1,"version":"9223372036854775809","lease":"00000000000000ff","expires_at_ms":2001,`+
		`"ttl_seconds":2,"site":"eu"}`)
	expectText(t, headerText(record), "type=put version=9223372036854775809 expires-at=2001 site=eu")
}

func TestAnEnvelopeUsesBase64ForBytesThatAreNotText(t *testing.T) {
	record := encoded(t, envelopes, eventOf(kvpb.FeedEvent_KIND_DELETE, "\xff", ""))

	expectText(t, string(record.Value),
		`{"type":"delete","key_base64":"/w==","mod_revision":3,"version":"9223372036854775809"}`)
}

func TestACollectionIsItsSummaryOrContent(t *testing.T) {
	event := put("k", "")
	event.Record.ValueType, event.Record.Length = "set", 1
	expectText(t, string(encoded(t, values, event).Value), `{"value_type":"set","length":1}`)

	event.ItemsJson = `["a"]`
	expectText(t, string(encoded(t, values, event).Value), `{"value_type":"set","length":1,"items":["a"]}`)

	event.ItemsJson, event.ItemsOmitted = "", true
	expectText(t, string(encoded(t, values, event).Value), `{"value_type":"set","length":1,"items_omitted":true}`)
}

func TestAnOversizeRecordIsFatalAndNamesItsKey(t *testing.T) {
	_, err := values.encode(put("large", strings.Repeat("x", 1000)), testTime)

	expectError(t, err, `key "large"`)
	if !isFatal(err) {
		t.Error("it would be retried")
	}
}

func TestAnOversizeErrorOffersOnlyRemediesThatWork(t *testing.T) {
	_, ofValue := values.encode(put("k", strings.Repeat("x", 1000)), testTime)
	_, ofKey := values.encode(put(strings.Repeat("k", 1000), ""), testTime)

	if !errors.Is(ofValue, errOversize) || errors.Is(ofKey, errOversize) || !isFatal(ofKey) {
		t.Errorf("got %v, and %v", ofValue, ofKey)
	}
}

func changeOf(changes string) *kvpb.FeedEvent {
	event := put("k", "")
	event.Record.ValueType, event.Record.Length, event.ChangesJson = "set", 1, changes
	return event
}

func TestElementChangesAreInBothFormats(t *testing.T) {
	event := changeOf(`[{"op":"reset"}]`)
	event.Incomplete = true

	value := encoded(t, encoder{"t", formatValue, oversizeDivide, 1000, true}, event)
	event.Part = 2
	envelope := encoded(t, encoder{"t", formatEnvelope, oversizeDivide, 1000, true}, event)
	_, err := values.encode(event, testTime)

	members := `"value_type":"set","length":1,"changes":[{"op":"reset"}],"incomplete":true`
	expectText(t, string(value.Value), "{"+members+"}")
	expectText(t, headerText(value), "type=put version=9223372036854775809 part=0 value-type=set")
	expectText(t, string(envelope.Value), `{"type":"put","key":"k","value":"",`+members+
		`,"create_revision":2,"mod_revision":3,"version_count":1,"version":"9223372036854775809","part":2}`)
	expectError(t, err, "element changes")
}

func TestOversizeChangesAreDividedWhateverTheFlagSays(t *testing.T) {
	changes := `["` + strings.Repeat("x", 9000) + `"]`
	for _, oversize := range []string{oversizeStop, oversizeReference, oversizeDivide} {
		pieces, err := encoder{"t", formatValue, oversize, 1000, true}.encode(changeOf(changes), testTime)

		joined := ""
		for i, piece := range pieces {
			joined += string(piece.Value)
			if sizeOf(piece) > 1000 || !strings.HasSuffix(headerText(piece), fmt.Sprintf("set piece=%d/%d", i+1, len(pieces))) {
				t.Errorf("%d bytes with %s", sizeOf(piece), headerText(piece))
			}
		}
		if err != nil || joined != `{"value_type":"set","length":1,"changes":`+changes+"}" {
			t.Errorf("%s: got %.100s, %v", oversize, joined, err)
		}
	}
}

func TestAReferenceReplacesAnOversizeValue(t *testing.T) {
	references := encoder{"t", formatValue, oversizeReference, 1000, false}

	record := encoded(t, references, put("k", strings.Repeat("x", 1000)))
	_, err := references.encode(put(strings.Repeat("k", 1000), ""), testTime)

	expectText(t, string(record.Value), `{"type":"put","key":"k","create_revision":2,"mod_revision":3,`+
		`"version_count":1,"version":"9223372036854775809","value_omitted":true}`)
	expectText(t, headerText(record), "type=put version=9223372036854775809 oversize=1000")
	expectError(t, err, "raise its max.message.bytes")
}
