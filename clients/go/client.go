// Package kvstore is the Go client of kvstore, a distributed key-value store.
//
// Make one [Client] for each process, share it between goroutines, and close it at the end.
// It repeats calls on other nodes until their context ends, and every write happens at most once.
// A write that times out or is cancelled after it was sent fails with [ErrUnknownOutcome].
package kvstore

import (
	"context"
	"sync"
	"time"
)

// Version is the version of this client.
const Version = "0.4.0"

// A Client talks to one keyspace of a cluster. It is safe for concurrent use.
type Client struct {
	*shared
	session *session // nil outside a session
}

// shared is what a client has in common with its sessions.
type shared struct {
	config *config
	life   *lifetime
	login  *login
	pool   *pool
	room   room
	budget budget
	ids    idSource
	joiner joiner
	doubts doubts
	keeper keeper
	queues lockQueues
	alarms sync.Pool
}

// NewClient returns a client for the nodes at endpoints, each of the form "host:port".
// It connects at the first call.
func NewClient(endpoints []string, options ...ClientOption) (*Client, error) {
	addresses, err := parseEndpoints(endpoints)
	if err != nil {
		return nil, err
	}
	settings, err := newConfig(options)
	if err != nil {
		return nil, err
	}
	s := &shared{config: settings, life: newLifetime(), login: newLogin(settings)}
	s.pool = newPool(addresses, settings, s.life, s.login)
	s.keeper.client = &Client{shared: s}
	return s.keeper.client, nil
}

// Open is [NewClient] for a URL such as "kvstore://ada@host:9090,host2:9090/keyspace?tls=ca.pem".
// Options win over the URL.
func Open(url string, options ...ClientOption) (*Client, error) {
	l, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	if l.usesTLS() {
		settings, err := l.loadTLS()
		if err != nil {
			return nil, err
		}
		l.options = append(l.options, WithTLS(settings))
	}
	return NewClient(l.endpoints, append(l.options, options...)...)
}

// Close ends all calls and connections of the client and its sessions. Leases and locks that were
// not released run out. Closing a session, or closing twice, does nothing. The error is always nil.
func (c *Client) Close() error {
	if c.session == nil {
		c.keeper.close()
		c.life.end()
	}
	return nil
}

func deadlineOf(ctx context.Context, timeout time.Duration) time.Time {
	if deadline, ok := ctx.Deadline(); ok {
		return deadline
	}
	return time.Now().Add(timeout)
}
