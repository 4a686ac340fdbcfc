package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Kafka's default, for a topic whose settings the connector may not read.
	defaultMessageBytesMax = 1048588
	// Keeps a request below the brokers' default socket.request.max.bytes.
	messageBytesMax = 96 << 20

	// Kafka removes a replaced or deleted value from a compacted topic about this
	// long afterwards. By default, it may keep it forever.
	compactionLagMax = 7 * 24 * time.Hour

	// The first search for a checkpoint covers this many offsets.
	searchOffsets = 1000

	offsetOfEnd   = -1
	offsetOfStart = -2
)

// kafkaOptions returns the options that all clients share.
func kafkaOptions(cfg *config) ([]kgo.Opt, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(cfg.brokers...),
		kgo.ClientID("kvstore-kafka"),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.RetryTimeout(5 * time.Second),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return pauseAfter(tries) / 2 }),
	}
	settings, err := cfg.kafkaTLS.load()
	if err != nil {
		return nil, err
	}
	if settings != nil {
		options = append(options, kgo.DialTLSConfig(settings))
	}
	if cfg.sasl.mechanism != "" {
		mechanism, err := cfg.sasl.load()
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.SASL(mechanism))
	}
	return options, nil
}

func newKafkaClient(cfg *config, more ...kgo.Opt) (*kgo.Client, error) {
	options, err := kafkaOptions(cfg)
	if err != nil {
		return nil, err
	}
	return kgo.NewClient(append(options, more...)...)
}

// A topicInfo describes a topic at the start of a session.
type topicInfo struct {
	name, id   string
	partitions int
	bytesMax   int
	isEmpty    bool
}

// prepareTopics creates the topics that are missing, and describes the one for
// the changes.
func prepareTopics(ctx context.Context, cfg *config, hasChanges bool) (topicInfo, error) {
	client, err := newKafkaClient(cfg)
	if err != nil {
		return topicInfo{}, err
	}
	defer client.Close()
	if err := preparePositions(ctx, client, cfg.positionsTopic); err != nil {
		return topicInfo{}, fmt.Errorf("topic %q: %w", cfg.positionsTopic, err)
	}
	topic, err := prepareChanges(ctx, client, cfg, hasChanges)
	if err != nil {
		return topic, fmt.Errorf("topic %q: %w", cfg.topic, err)
	}
	return topic, nil
}

func compactedSettings() map[string]string {
	return map[string]string{
		"cleanup.policy":        "compact",
		"max.compaction.lag.ms": strconv.FormatInt(compactionLagMax.Milliseconds(), 10),
	}
}

func preparePositions(ctx context.Context, client *kgo.Client, name string) error {
	settings := compactedSettings()
	// Kafka never compacts the newest segment, so a small one keeps the topic small.
	settings["segment.bytes"] = strconv.Itoa(16 << 20)
	if _, err := ensureTopic(ctx, client, name, 1, settings); err != nil {
		return err
	}
	policy, err := loadSetting(ctx, client, name, "cleanup.policy")
	if strings.Contains(policy, "delete") {
		return fatalf(exitError, "cleanup.policy is %q, so Kafka would delete positions; set it to compact", policy)
	}
	return err
}

func prepareChanges(ctx context.Context, client *kgo.Client, cfg *config, hasChanges bool) (topicInfo, error) {
	var settings map[string]string
	needsAll := hasChanges || cfg.oversize == oversizeDivide
	if needsAll {
		settings = map[string]string{"cleanup.policy": "delete"}
	} else if cfg.format == formatValue {
		settings = compactedSettings()
	}
	topic, err := ensureTopic(ctx, client, cfg.topic, -1, settings)
	if err != nil {
		return topic, err
	}
	policy, err := loadSetting(ctx, client, topic.name, "cleanup.policy")
	if err != nil {
		return topic, err
	}
	if needsAll && policy != "delete" {
		return topic, refusePolicy(policy, hasChanges)
	}
	if policy == "compact" {
		warnIfValuesStay(ctx, client, topic.name)
	}
	limit, limitErr := loadSetting(ctx, client, topic.name, "max.message.bytes")
	topic.bytesMax, _ = strconv.Atoi(limit)
	topic.bytesMax = min(cmp.Or(topic.bytesMax, defaultMessageBytesMax), messageBytesMax)
	start, startErr := sumOffsets(ctx, client, topic.name, topic.partitions, offsetOfStart)
	end, endErr := sumOffsets(ctx, client, topic.name, topic.partitions, offsetOfEnd)
	topic.isEmpty = start == end
	return topic, cmp.Or(limitErr, startErr, endErr)
}

func refusePolicy(policy string, hasChanges bool) error {
	needs := "--oversize divide"
	if hasChanges {
		needs = "a feed with `--collections changes`"
	}
	if policy == "" {
		return fatalf(exitDenied, "cannot check that it is not compacted, as %s needs; grant DescribeConfigs", needs)
	}
	return fatalf(exitError, "cleanup.policy is %q, so Kafka would keep only the last record of a key, but %s needs "+
		"them all; set it to delete, or use a new --topic", policy, needs)
}

func warnIfValuesStay(ctx context.Context, client *kgo.Client, topic string) {
	if lag, _ := loadSetting(ctx, client, topic, "max.compaction.lag.ms"); lag == strconv.FormatInt(math.MaxInt64, 10) {
		slog.Warn("Kafka may keep erased values without a time limit; set max.compaction.lag.ms", "topic", topic)
	}
}

// ensureTopic sets the name, the ID and the partitions of its result. With -1
// partitions, a new topic gets the brokers' default.
func ensureTopic(
	ctx context.Context, client *kgo.Client, name string, partitions int32, settings map[string]string,
) (topicInfo, error) {
	topic, err := loadTopic(ctx, client, name)
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return topic, err
	}
	wanted := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
	for setting, value := range settings {
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: setting, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, wanted)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return topic, err
	}
	for _, created := range response.Topics {
		if err := kerr.ErrorForCode(created.ErrorCode); err == nil {
			slog.Info("topic created", "topic", name)
		} else if err != kerr.TopicAlreadyExists {
			return topic, fmt.Errorf("it does not exist, and cannot be created: %w", err)
		}
	}
	// The brokers learn of a new topic a moment after the controller.
	for tries := 1; ; tries++ {
		topic, err = loadTopic(ctx, client, name)
		if !kerr.IsRetriable(err) || !sleep(ctx, pauseAfter(tries)) {
			return topic, err
		}
	}
}

func loadTopic(ctx context.Context, client *kgo.Client, name string) (topicInfo, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return topicInfo{}, err
	}
	if len(response.Topics) != 1 {
		return topicInfo{}, errors.New("the broker did not describe it")
	}
	described := response.Topics[0]
	topic := topicInfo{name: name, partitions: len(described.Partitions)}
	if described.TopicID != [16]byte{} {
		topic.id = base64.RawURLEncoding.EncodeToString(described.TopicID[:])
	}
	return topic, kerr.ErrorForCode(described.ErrorCode)
}

// loadSetting returns "" if the brokers do not disclose the setting.
func loadSetting(ctx context.Context, client *kgo.Client, topic, name string) (string, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{name}},
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return "", err
	}
	for _, resource := range response.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); kerr.IsRetriable(err) {
			return "", err
		}
		for _, setting := range resource.Configs {
			if setting.Name == name && setting.Value != nil {
				return *setting.Value, nil
			}
		}
	}
	slog.Warn("cannot read a setting of a topic; grant DescribeConfigs", "topic", topic, "setting", name)
	return "", nil
}

// sumOffsets adds up the start or end offsets of a topic's first partitions.
// An end offset includes the records of open transactions.
func sumOffsets(ctx context.Context, client *kgo.Client, topic string, partitions int, which int64) (int64, error) {
	wanted := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for number := range int32(partitions) {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition, partition.Timestamp = number, which
		wanted.Partitions = append(wanted.Partitions, partition)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, wanted)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return 0, err
	}
	var sum int64
	for _, listed := range response.Topics {
		for _, partition := range listed.Partitions {
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				return 0, err
			}
			sum += partition.Offset
		}
	}
	return sum, nil
}

// loadCheckpoints returns the newest committed checkpoint of each key that has
// one. It requires that earlier producers are fenced.
//
// All feeds share partition 0. Another feed's open transaction hides every later
// record from a committed read, so the read waits for the real end offset.
func loadCheckpoints(
	ctx context.Context, cfg *config, client *kgo.Client, keys ...string,
) (map[string]*checkpoint, error) {
	start, startErr := sumOffsets(ctx, client, cfg.positionsTopic, 1, offsetOfStart)
	end, endErr := sumOffsets(ctx, client, cfg.positionsTopic, 1, offsetOfEnd)
	if err := cmp.Or(startErr, endErr); err != nil {
		return nil, err
	}
	var records map[string]*kgo.Record
	for from, count := end, int64(searchOffsets); from > start && len(records) < len(keys); count *= 32 {
		from = max(start, end-count)
		var err error
		if records, err = loadLastRecords(ctx, cfg, keys, from, end); err != nil {
			return nil, err
		}
	}
	found := map[string]*checkpoint{}
	for key, record := range records {
		var err error
		if found[key], err = parseCheckpoint(record.Value); err != nil {
			return nil, fatalf(exitError, "offset %d is no position (%v); write a null value for the key %q to discard it",
				record.Offset, err, key)
		}
	}
	return found, nil
}

func loadLastRecords(ctx context.Context, cfg *config, keys []string, from, end int64) (map[string]*kgo.Record, error) {
	client, err := newKafkaClient(cfg,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{cfg.positionsTopic: {0: kgo.NewOffset().At(from)}}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(250*time.Millisecond),
		// The last offset usually holds a transaction's marker.
		kgo.KeepControlRecords(),
	)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	last := map[string]*kgo.Record{}
	for from < end {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for record := range fetches.RecordsAll() {
			if !record.Attrs.IsControl() && slices.Contains(keys, string(record.Key)) {
				last[string(record.Key)] = record
			}
			from = record.Offset + 1
		}
	}
	return last, nil
}

// explainKafka adds the place and the remedy to an error. A login that has
// worked before is retried, because its file may be about to change.
func explainKafka(cfg *config, hasConnected bool, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("Kafka at %s: %w", strings.Join(cfg.brokers, ","), err)
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, isCutOff := errors.AsType[*kgo.ErrFirstReadEOF](err)
	switch {
	case isUntrusted && !hasConnected:
		return fatalf(exitDenied, "%v; check --kafka-cacert and the broker's host name", err)
	case isAny(err, kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState) && !hasConnected:
		return fatalf(exitDenied, "%v; check --sasl, --sasl-user and --sasl-password-file", err)
	case isAny(err, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed):
		return fatalf(exitDenied, "%v; grant Write and DescribeConfigs on %q and %q, Read on the latter, "+
			"and Create if one is missing", err, cfg.topic, cfg.positionsTopic)
	case isAny(err, kerr.TransactionalIDAuthorizationFailed):
		return fatalf(exitDenied, "%v; grant Write on transactional IDs with the prefix kvstore-", err)
	case isAny(err, kerr.InvalidTopicException, kerr.PolicyViolation, kerr.InvalidConfig, kerr.InvalidRecord):
		return fatalf(exitError, "%v; create the topic yourself, or check its settings", err)
	case isAny(err, kerr.InvalidTransactionTimeout):
		return fatalf(exitError, "%v; raise transaction.max.timeout.ms to %d", err, transactionTimeout.Milliseconds())
	case isAny(err, kerr.CoordinatorNotAvailable):
		return fmt.Errorf("%w; with fewer than three brokers, lower transaction.state.log.replication.factor", err)
	case isCutOff:
		return fmt.Errorf("%w (see --kafka-tls and --sasl)", err)
	}
	return err
}

func isAny(err error, targets ...error) bool {
	for _, target := range targets {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}
