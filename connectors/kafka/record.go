package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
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
	headerPiece    = "kvstore-piece"
	// With less room beside its key and headers, a value is not divided.
	pieceBytesMin = 256
)

// errOversize marks the error of a record that a reference could replace.
var errOversize = errors.New("or restart with --oversize reference, or after `kvstore feed skip`, to omit the value")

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
	Part           *uint64 `json:"part,omitempty"`
	Lease          string  `json:"lease,omitempty"`
	ExpiresAtMs    uint64  `json:"expires_at_ms,omitempty"`
	TTLSeconds     *uint64 `json:"ttl_seconds,omitempty"`
	Site           string  `json:"site,omitempty"`
	ValueOmitted   bool    `json:"value_omitted,omitempty"`
}

// A collection is the summary of a hash, set, list, sorted set or stream, with
// its elements or their changes if the feed delivers them.
type collection struct {
	ValueType    string          `json:"value_type,omitempty"`
	Length       *uint64         `json:"length,omitempty"`
	Items        json.RawMessage `json:"items,omitempty"`
	ItemsOmitted bool            `json:"items_omitted,omitempty"`
	Changes      json.RawMessage `json:"changes,omitempty"`
	Incomplete   bool            `json:"incomplete,omitempty"`
}

// An encoder turns the events of keys into Kafka records.
type encoder struct {
	topic, format, oversize string
	bytesMax                int  // the topic's max.message.bytes
	hasChanges              bool // the feed has `--collections changes`
}

// encode returns one record, or the pieces of a divided one. It requires that the
// event's kind is in eventTypes. All errors are fatal.
func (e encoder) encode(event *kvpb.FeedEvent, now time.Time) ([]*kgo.Record, error) {
	key := event.GetRecord().GetKey()
	if event.ChangesJson != "" && !e.hasChanges {
		return nil, fatalf(exitDenied, "the feed has element changes, but the connector may not describe it; "+
			"make this login its --reader")
	}
	value, err := e.valueOf(event, now)
	if err != nil {
		return nil, fatalf(exitError, "kvstore sent an invalid event for the key %q: %v", key, err)
	}
	record := &kgo.Record{Topic: e.topic, Key: notNull(key), Value: value, Headers: e.headersOf(event)}
	size := sizeOf(record)
	if size <= e.bytesMax {
		return []*kgo.Record{record}, nil
	}
	refusal := fatalf(exitError,
		"the record for the key %.200q needs %d bytes, but the topic %q accepts %d; raise its max.message.bytes",
		key, size, e.topic, e.bytesMax)
	// No later read can replace the changes of a collection, so they are never omitted.
	if e.oversize == oversizeDivide || event.ChangesJson != "" {
		if pieces := divide(record, e.bytesMax); pieces != nil {
			return pieces, nil
		}
		return nil, refusal
	}
	record.Value, _ = marshal(e.referenceOf(event, now)) // only items can be invalid
	record.Headers = append(record.Headers, header(headerOversize, strconv.Itoa(len(value))))
	switch {
	case !hasValue(event) || sizeOf(record) > e.bytesMax:
		return nil, refusal
	case e.oversize != oversizeReference:
		return nil, fmt.Errorf("%w, %w", refusal, errOversize)
	}
	return []*kgo.Record{record}, nil
}

// divide cuts a record's value into pieces that fit, or returns nil. It cuts
// bytes and not elements, because one element can exceed the limit.
func divide(whole *kgo.Record, bytesMax int) []*kgo.Record {
	piece := func(value []byte, number, count int) *kgo.Record {
		headers := append(slices.Clip(whole.Headers), header(headerPiece, fmt.Sprintf("%d/%d", number, count)))
		return &kgo.Record{Topic: whole.Topic, Key: whole.Key, Value: value, Headers: headers}
	}
	room := bytesMax - sizeOf(piece(nil, len(whole.Value), len(whole.Value)))
	if room < pieceBytesMin {
		return nil
	}
	var pieces []*kgo.Record
	for value := range slices.Chunk(whole.Value, room) {
		pieces = append(pieces, piece(value, len(pieces)+1, (len(whole.Value)+room-1)/room))
	}
	return pieces
}

func (e encoder) valueOf(event *kvpb.FeedEvent, now time.Time) ([]byte, error) {
	switch {
	case e.format == formatEnvelope:
		return marshal(e.envelopeOf(event, now))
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

func (e encoder) headersOf(event *kvpb.FeedEvent) []kgo.RecordHeader {
	headers := []kgo.RecordHeader{
		header("kvstore-type", eventTypes[event.Kind]),
		header("kvstore-version", strconv.FormatUint(event.Version, 10)),
	}
	if e.hasChanges {
		headers = append(headers, header("kvstore-part", strconv.FormatUint(event.Part, 10)))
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

func (e encoder) envelopeOf(event *kvpb.FeedEvent, now time.Time) envelope {
	record := event.GetRecord()
	result := envelope{
		Type:        eventTypes[event.Kind],
		ModRevision: record.GetRevision(),
		Version:     event.Version,
		Site:        event.Site,
	}
	if e.hasChanges {
		result.Part = new(event.Part)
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
func (e encoder) referenceOf(event *kvpb.FeedEvent, now time.Time) envelope {
	result := e.envelopeOf(event, now)
	result.Value, result.ValueBase64, result.Items, result.ValueOmitted = nil, nil, nil, true
	return result
}

func collectionOf(event *kvpb.FeedEvent) collection {
	record := event.GetRecord()
	if record.GetValueType() == "" {
		return collection{}
	}
	return collection{
		ValueType: record.ValueType, Length: new(record.Length),
		Items: json.RawMessage(event.ItemsJson), ItemsOmitted: event.ItemsOmitted,
		Changes: json.RawMessage(event.ChangesJson), Incomplete: event.Incomplete,
	}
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
