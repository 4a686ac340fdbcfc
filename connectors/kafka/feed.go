package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"kvstore.example/kvstore/connectors/kafka/internal/kvpb"
)

const (
	openTimeout = 10 * time.Second
	callTimeout = 3 * time.Second
	// An idle feed sends a response every 15 seconds.
	silenceMax          = time.Minute
	acknowledgeInterval = time.Second
	pingAfter           = 10 * time.Second
	pingTimeout         = 5 * time.Second

	// These three bound the memory for changes that wait for the producer.
	responseBytesMax   = 64 << 20
	responsesQueuedMax = 2
	windowBytes        = 4 << 20
)

// A feed opens streams of one change feed, and fails over between endpoints.
type feed struct {
	cfg       *config
	failures  int // selects the endpoint
	hasOpened bool
}

// A stream is one epoch of a feed, on a connection of its own.
type stream struct {
	name, endpoint string
	header         *kvpb.ReadFeedResponse
	// Closed when the stream ends. Only then may `err` be read.
	responses chan *kvpb.ReadFeedResponse
	err       error

	conn   *grpc.ClientConn
	login  metadata.MD
	cancel context.CancelCauseFunc
	// Holds the newest position that is not acknowledged yet.
	committed chan string
	workers   sync.WaitGroup
}

// errCompacted means that the position is too old, or the feed is lost.
var errCompacted = errors.New("history is missing")

// open tries each endpoint once. An empty position means the stored one.
func (f *feed) open(ctx context.Context, position string) (*stream, error) {
	var failures []string
	for range f.cfg.endpoints {
		endpoint := f.cfg.endpoints[f.failures%len(f.cfg.endpoints)]
		opened, err := f.openAt(ctx, endpoint, position)
		if err == nil {
			f.hasOpened = true
			return opened, nil
		}
		err = f.explain(endpoint, position, err)
		if isFatal(err) || errors.Is(err, errCompacted) || ctx.Err() != nil {
			return nil, err
		}
		failures = append(failures, err.Error())
		f.failures++
	}
	return nil, errors.New(strings.Join(failures, "; "))
}

func (f *feed) connect(endpoint string) (*grpc.ClientConn, error) {
	settings, err := f.cfg.tls.load()
	if err != nil {
		return nil, err
	}
	security := insecure.NewCredentials()
	if settings != nil {
		security = credentials.NewTLS(settings)
	}
	return grpc.NewClient("passthrough:///"+endpoint,
		grpc.WithTransportCredentials(security),
		grpc.WithUserAgent("kvstore-kafka/"+version),
		grpc.WithStaticStreamWindowSize(windowBytes),
		grpc.WithStaticConnWindowSize(2*windowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingTimeout}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(responseBytesMax)),
	)
}

func (f *feed) openAt(ctx context.Context, endpoint, position string) (*stream, error) {
	s := &stream{
		name:      f.cfg.feed,
		endpoint:  endpoint,
		responses: make(chan *kvpb.ReadFeedResponse, responsesQueuedMax),
		committed: make(chan string, 1),
	}
	authorization, err := f.cfg.login.loadHeader()
	if err != nil {
		return nil, err
	}
	if authorization != "" {
		s.login = metadata.Pairs("authorization", authorization)
	}
	if s.conn, err = f.connect(endpoint); err != nil {
		return nil, err
	}
	ctx, s.cancel = context.WithCancelCause(metadata.NewOutgoingContext(ctx, s.login))
	watchdog := time.AfterFunc(openTimeout, func() { s.cancel(errors.New("the node does not respond")) })
	call, header, err := s.call(ctx, &kvpb.ReadFeedRequest{Position: position})
	watchdog.Stop()
	if err != nil {
		err = causeOr(ctx, err)
		s.close()
		return nil, err
	}
	s.header = header
	s.workers.Go(func() {
		s.err = causeOr(ctx, s.receive(ctx, call, watchdog))
		close(s.responses)
	})
	s.workers.Go(func() { s.acknowledgeUntilClosed(ctx) })
	return s, nil
}

func causeOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// call starts to read the feed, and waits for the first response.
func (s *stream) call(
	ctx context.Context, request *kvpb.ReadFeedRequest,
) (grpc.ClientStream, *kvpb.ReadFeedResponse, error) {
	call, err := s.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/kvstore.v1.FeedService/Read")
	if err != nil {
		return nil, nil, err
	}
	request.Name, request.ExpandClear = s.name, true
	if err := call.SendMsg(request); err != nil {
		return nil, nil, err
	}
	header := &kvpb.ReadFeedResponse{}
	return call, header, call.RecvMsg(header)
}

// hasPassed reports whether the position that kvstore stores is beyond this one,
// as it is after `kvstore feed skip`. It does not disturb the stream.
func (s *stream) hasPassed(ctx context.Context, position string) (bool, error) {
	if position == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(metadata.NewOutgoingContext(ctx, s.login), openTimeout)
	defer cancel()
	// kvstore advances an idle feed, and then starts from there for both calls.
	_, own, err := s.call(ctx, &kvpb.ReadFeedRequest{Epoch: s.header.Epoch, Position: position})
	if err != nil {
		return false, err
	}
	call, stored, err := s.call(ctx, &kvpb.ReadFeedRequest{Epoch: s.header.Epoch, Until: position})
	if err != nil || stored.Position == own.Position {
		return false, err
	}
	// The call ends without events unless kvstore's position is behind.
	if err = call.RecvMsg(&kvpb.ReadFeedResponse{}); errors.Is(err, io.EOF) {
		return true, nil
	}
	return false, err
}

// receive queues the responses that have events. The watchdog does not run
// while the queue is full, because then Kafka is the slow side.
func (s *stream) receive(ctx context.Context, call grpc.ClientStream, watchdog *time.Timer) error {
	for {
		response := &kvpb.ReadFeedResponse{}
		watchdog.Reset(silenceMax)
		err := call.RecvMsg(response)
		watchdog.Stop()
		if err != nil {
			return err
		}
		if len(response.Events) == 0 {
			continue
		}
		select {
		case s.responses <- response:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// acknowledge requires that Kafka has the position. It never blocks.
func (s *stream) acknowledge(position string) {
	select {
	case <-s.committed:
	default:
	}
	s.committed <- position
}

// acknowledgeUntilClosed only lets kvstore release history, so a failure loses
// nothing. It makes one last attempt when the stream is closed.
func (s *stream) acknowledgeUntilClosed(ctx context.Context) {
	ticker := time.NewTicker(acknowledgeInterval)
	defer ticker.Stop()
	position, isFailing := "", false
	for isOpen := true; isOpen; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			isOpen = false
		}
		select {
		case position = <-s.committed:
		default:
		}
		if position == "" {
			continue
		}
		request := &kvpb.AcknowledgeFeedRequest{Name: s.name, Epoch: s.header.Epoch, Position: position}
		err := s.invoke(callTimeout, "/kvstore.v1.FeedService/Acknowledge", request, &kvpb.AcknowledgeFeedResponse{})
		if err == nil {
			position = ""
		} else if isOpen && !isFailing {
			slog.Warn("cannot acknowledge a position; retrying", "endpoint", s.endpoint, "error", messageOf(err))
		}
		isFailing = err != nil
	}
}

func (s *stream) invoke(timeout time.Duration, method string, request, response any) error {
	ctx, cancel := context.WithTimeout(metadata.NewOutgoingContext(context.Background(), s.login), timeout)
	defer cancel()
	return s.conn.Invoke(ctx, method, request, response)
}

func (s *stream) close() {
	s.cancel(nil)
	s.workers.Wait()
	s.conn.Close()
}

// explainEnd returns why a stream has ended. Only a takeover is fatal: the next
// open() reports any other lasting cause, with credentials that it reads again.
func (f *feed) explainEnd(s *stream) error {
	f.failures++
	if reasonOf(s.err) == kvpb.Reason_REASON_CONFLICT && s.isTakenOver() {
		return fatalf(exitFenced, "fenced: another reader has taken over the feed %q (%s); run one reader for each feed",
			s.name, messageOf(s.err))
	}
	return fmt.Errorf("kvstore at %s: %s", s.endpoint, messageOf(s.err))
}

// isTakenOver is false if a REASON_CONFLICT came from a pause, a reset or a drop.
// Reading again would also show that, but would end a successor's stream.
func (s *stream) isTakenOver() bool {
	now, err := s.describe(callTimeout)
	if err != nil {
		return reasonOf(err) != kvpb.Reason_REASON_NOT_FOUND
	}
	return now.State != "paused" && now.Generation == s.header.Generation && now.Epoch != s.header.Epoch
}

// explain adds the place and the remedy to an error of openAt().
func (f *feed) explain(endpoint, position string, err error) error {
	name, code := f.cfg.feed, status.Code(err)
	told := fmt.Sprintf("kvstore at %s: %s", endpoint, messageOf(err))
	switch {
	case reasonOf(err) == kvpb.Reason_REASON_COMPACTED && position != "":
		return fmt.Errorf("%w: %s", errCompacted, told)
	case reasonOf(err) == kvpb.Reason_REASON_COMPACTED:
		return fatalf(exitError, "%s; after a reset, restart with a new --topic or with --accept-gap", told)
	case reasonOf(err) == kvpb.Reason_REASON_NOT_FOUND:
		return fatalf(exitNotFound, "%s; check --feed, or run `kvstore feed create %s`", told, name)
	case code == codes.Unauthenticated:
		return fatalf(exitDenied, "%s; check --api-key-file, --user and --password-file, or --cert", told)
	case code == codes.PermissionDenied:
		return fatalf(exitDenied, "%s; log in as the feed's reader, with `read` on its keys", told)
	case code == codes.InvalidArgument:
		return fatalf(exitError, "%s; check --feed", told)
	case code == codes.Unimplemented && !f.hasOpened:
		return fatalf(exitError, "%s; feeds need cluster version 3, see `kvstore cluster upgrade`", told)
	case strings.Contains(told, "tls: failed to verify") && !f.hasOpened:
		return fatalf(exitDenied, "%s; check --cacert, which `kvstore cert ca` prints, and the host name", told)
	case strings.Contains(told, "handshake") || strings.Contains(told, "server preface"):
		return fmt.Errorf("%s; check that this is a gRPC or HTTP port, and whether it needs TLS (--cacert)", told)
	}
	return errors.New(told)
}

func messageOf(err error) string { return status.Convert(err).Message() }

func reasonOf(err error) kvpb.Reason {
	for _, detail := range status.Convert(err).Details() {
		if told, isOurs := detail.(*kvpb.Error); isOurs {
			return told.Reason
		}
	}
	return kvpb.Reason_REASON_UNSPECIFIED
}
