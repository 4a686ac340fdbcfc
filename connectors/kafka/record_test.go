package main

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kvstore.example/kvstore/connectors/kafka/internal/kvpb"
)

var (
	testTime  = time.UnixMilli(1000)
	values    = encoder{"t", formatValue, oversizeStop, 1000}
	envelopes = encoder{"t", formatEnvelope, oversizeStop, 1000}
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
	record, err := with.encode(event, testTime)
	if err != nil {
		t.Fatal(err)
	}
	return record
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

func TestAReferenceReplacesAnOversizeValue(t *testing.T) {
	references := encoder{"t", formatValue, oversizeReference, 1000}

	record := encoded(t, references, put("k", strings.Repeat("x", 1000)))
	_, err := references.encode(put(strings.Repeat("k", 1000), ""), testTime)

	expectText(t, string(record.Value), `{"type":"put","key":"k","create_revision":2,"mod_revision":3,`+
		`"version_count":1,"version":"9223372036854775809","value_omitted":true}`)
	expectText(t, headerText(record), "type=put version=9223372036854775809 oversize=1000")
	expectError(t, err, "raise its max.message.bytes")
}
