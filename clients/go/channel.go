package kvstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

const (
	streamsMax         = 900
	channelsPerNodeMax = 16
	connectTimeout     = 3 * time.Second
	silenceMax         = time.Minute
	idleMax            = 4 * time.Minute
	balancedAge        = 10 * time.Minute
	pingAfter          = 20 * time.Second
	pingTimeout        = 5 * time.Second

	// With windows that adapt, gRPC sends a ping behind nearly every reply to a lone call.
	streamWindowBytes     = 4 << 20
	connectionWindowBytes = 16 << 20
)

// A channel is one connection. It takes calls once it is ready, and is replaced when it breaks.
// So a call that found no channel was certainly not sent. The pool's mutex guards what changes.
type channel struct {
	*grpc.ClientConn
	node  *node
	close context.CancelFunc

	calls, streams int
	usedAt         time.Time
	renewAt        time.Time // zero: never
	retired        bool
}

// isStale reports whether a balancer may have dropped the connection, or should place it anew.
func (ch *channel) isStale(now time.Time) bool {
	silent := ch.calls+ch.streams == 0 && elapsed(ch.usedAt, now) > silenceMax
	return silent || !ch.renewAt.IsZero() && now.After(ch.renewAt)
}

// retire closes the channel behind its last call.
func (ch *channel) retire() {
	ch.retired = true
	ch.node.channels = slices.DeleteFunc(ch.node.channels, func(other *channel) bool { return other == ch })
	ch.closeIfDone()
}

func (ch *channel) closeIfDone() {
	if ch.retired && ch.calls+ch.streams == 0 {
		ch.close()
	}
}

// connect returns a connection whose peer has spoken HTTP/2.
func connect(ctx context.Context, n *node, settings *tls.Config) (*grpc.ClientConn, error) {
	security, authority := insecure.NewCredentials(), n.authority
	if settings != nil {
		security, authority = credentials.NewTLS(settings), cmp.Or(settings.ServerName, authority)
	}
	conn, err := grpc.NewClient("passthrough:///"+n.address,
		grpc.WithTransportCredentials(security),
		grpc.WithAuthority(authority),
		grpc.WithUserAgent("kvstore-go/"+Version),
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		grpc.WithIdleTimeout(idleMax),
		grpc.WithStaticStreamWindowSize(streamWindowBytes),
		grpc.WithStaticConnWindowSize(connectionWindowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingTimeout}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax)),
	)
	if err != nil {
		return nil, err
	}
	if err := awaitReady(ctx, conn); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func awaitReady(ctx context.Context, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if state == connectivity.TransientFailure {
			// gRPC tells the reason only to a call, which fails at once.
			return conn.Invoke(ctx, method.ListNodes, &kvpb.ListNodesRequest{}, &kvpb.ListNodesResponse{})
		}
		if !conn.WaitForStateChange(ctx, state) {
			return fmt.Errorf("no connection within %v", connectTimeout)
		}
	}
	return nil
}
