package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"kvstore.example/kvstore/connectors/kafka/internal/kvpb"
)

const (
	// Upper bounds of the framing around a record that is alone in its batch.
	batchOverheadBytes  = 96
	headerOverheadBytes = 4

	headerOversize = "kvstore-oversize"
)

// eventTypes names the events that become records.
var eventTypes = map[kvpb.FeedEvent_Kind]string{
	kvpb.FeedEvent_KIND_PUT:    "put",
	kvpb.FeedEvent_KIND_DELETE: "delete",
	kvpb.FeedEvent_KIND_EXPIRE: "expire",
	kvpb.FeedEvent_KIND_COPY:   "copy",
}

// An envelope is an event of the HTTP watch API; see object_of() in
// src/frontend/rest/watch.cc. Bytes that are not UTF-8 use the base64 member.
type envelope struct {
	Type        string  `json:"type"`
	Key         *string `json:"key,omitempty"`
	KeyBase64   []byte  `json:"key_base64,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
	collection
	CreateRevision *uint64 `json:"create_revision,omitempty"`
	ModRevision    uint64  `json:"mod_revision"`
	VersionCount   *uint64 `json:"version_count,omitempty"`
	Version        uint64  `json:"version,string"`
	Lease          string  `json:"lease,omitempty"`
	ExpiresAtMs    uint64  `json:"expires_at_ms,omitempty"`
	TTLSeconds     *uint64 `json:"ttl_seconds,omitempty"`
	Site           string  `json:"site,omitempty"`
	ValueOmitted   bool    `json:"value_omitted,omitempty"`
}

// A collection is the summary of a hash, set, list, sorted set or stream, with
// its elements if the feed delivers them.
type collection struct {
	ValueType    string          `json:"value_type,omitempty"`
	Length       *uint64         `json:"length,omitempty"`
	Items        json.RawMessage `json:"items,omitempty"`
	ItemsOmitted bool            `json:"items_omitted,omitempty"`
}

// An encoder turns the events of keys into Kafka records.
type encoder struct {
	topic, format, oversize string
	bytesMax                int // the topic's max.message.bytes
}

// encode requires that the event's kind is in eventTypes. All errors are fatal.
func (e encoder) encode(event *kvpb.FeedEvent, now time.Time) (*kgo.Record, error) {
	key := event.GetRecord().GetKey()
	value, err := e.valueOf(event, now)
	if err != nil {
		return nil, fatalf(exitError, "kvstore sent an invalid event for the key %q: %v", key, err)
	}
	record := &kgo.Record{Topic: e.topic, Key: notNull(key), Value: value, Headers: headersOf(event)}
	size := sizeOf(record)
	if size <= e.bytesMax {
		return record, nil
	}
	advice := ", or restart with --oversize reference"
	if e.oversize == oversizeReference {
		advice = ""
		if hasValue(event) {
			record.Value, _ = marshal(referenceOf(event, now)) // only items can be invalid
			record.Headers = append(record.Headers, header(headerOversize, strconv.Itoa(len(value))))
		}
		if sizeOf(record) <= e.bytesMax {
			return record, nil
		}
	}
	return nil, fatalf(exitError,
		"the record for the key %.200q needs %d bytes, but the topic %q accepts %d; raise its max.message.bytes%s",
		key, size, e.topic, e.bytesMax, advice)
}

func (e encoder) valueOf(event *kvpb.FeedEvent, now time.Time) ([]byte, error) {
	switch {
	case e.format == formatEnvelope:
		return marshal(envelopeOf(event, now))
	case !hasValue(event):
		return nil, nil
	case event.GetRecord().GetValueType() != "":
		return marshal(collectionOf(event))
	default:
		return notNull(event.GetRecord().GetValue()), nil
	}
}

func hasValue(event *kvpb.FeedEvent) bool {
	return event.Kind == kvpb.FeedEvent_KIND_PUT || event.Kind == kvpb.FeedEvent_KIND_COPY
}

// notNull keeps empty bytes, which protobuf decodes as nil, from becoming a
// tombstone or a missing key.
func notNull(data []byte) []byte {
	if data == nil {
		return []byte{}
	}
	return data
}

func header(name, value string) kgo.RecordHeader {
	return kgo.RecordHeader{Key: name, Value: []byte(value)}
}

func headersOf(event *kvpb.FeedEvent) []kgo.RecordHeader {
	headers := []kgo.RecordHeader{
		header("kvstore-type", eventTypes[event.Kind]),
		header("kvstore-version", strconv.FormatUint(event.Version, 10)),
	}
	if expiry := event.GetRecord().GetExpiresAtMs(); expiry != 0 {
		headers = append(headers, header("kvstore-expires-at", strconv.FormatUint(expiry, 10)))
	}
	if event.Site != "" {
		headers = append(headers, header("kvstore-site", event.Site))
	}
	if valueType := event.GetRecord().GetValueType(); valueType != "" {
		headers = append(headers, header("kvstore-value-type", valueType))
	}
	return headers
}

func sizeOf(record *kgo.Record) int {
	size := batchOverheadBytes + len(record.Key) + len(record.Value)
	for _, each := range record.Headers {
		size += headerOverheadBytes + len(each.Key) + len(each.Value)
	}
	return size
}

func envelopeOf(event *kvpb.FeedEvent, now time.Time) envelope {
	record := event.GetRecord()
	result := envelope{
		Type:        eventTypes[event.Kind],
		ModRevision: record.GetRevision(),
		Version:     event.Version,
		Site:        event.Site,
	}
	result.Key, result.KeyBase64 = textOrBytes(record.GetKey())
	if !hasValue(event) {
		return result
	}
	result.Value, result.ValueBase64 = textOrBytes(record.GetValue())
	result.collection = collectionOf(event)
	result.CreateRevision = new(record.GetCreateRevision())
	result.VersionCount = new(record.GetVersionCount())
	if lease := record.GetLease(); lease != 0 {
		result.Lease = fmt.Sprintf("%016x", lease)
	}
	if expiry := record.GetExpiresAtMs(); expiry != 0 {
		leftMs := expiry - min(expiry, uint64(now.UnixMilli()))
		result.ExpiresAtMs, result.TTLSeconds = expiry, new((leftMs+999)/1000)
	}
	return result
}

// referenceOf returns the envelope without the value or the elements.
func referenceOf(event *kvpb.FeedEvent, now time.Time) envelope {
	result := envelopeOf(event, now)
	result.Value, result.ValueBase64, result.Items, result.ValueOmitted = nil, nil, nil, true
	return result
}

func collectionOf(event *kvpb.FeedEvent) collection {
	record := event.GetRecord()
	if record.GetValueType() == "" {
		return collection{}
	}
	return collection{record.ValueType, new(record.Length), json.RawMessage(event.ItemsJson), event.ItemsOmitted}
}

func textOrBytes(data []byte) (*string, []byte) {
	if utf8.Valid(data) {
		return new(string(data)), nil
	}
	return nil, data
}

// marshal is json.Marshal without the escapes for HTML.
func marshal(value any) ([]byte, error) {
	var text bytes.Buffer
	writer := json.NewEncoder(&text)
	writer.SetEscapeHTML(false)
	err := writer.Encode(value)
	return bytes.TrimSuffix(text.Bytes(), []byte("\n")), err
}
