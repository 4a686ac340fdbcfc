// Package kvstore is the short form of kvstore's Go client: text in and out, and no contexts.
// Each call has the client's timeout, which is five seconds by default.
package kvstore

import (
	"context"

	full "kvstore.example/kvstore/clients/go"
)

// The errors that most programs look for, with errors.Is. They are those of the full client.
var (
	ErrNotFound       = full.ErrNotFound
	ErrUnknownOutcome = full.ErrUnknownOutcome
)

// A Client talks to a cluster. It is safe for concurrent use.
type Client struct{ inner *full.Client }

// NewClient returns a client for the nodes at endpoints, each of the form "host:port".
func NewClient(endpoints []string, options ...full.ClientOption) (*Client, error) {
	return wrap(full.NewClient(endpoints, options...))
}

// Open is [NewClient] for a URL such as "kvstore://ada@host:9090/keyspace?tls=ca.pem".
func Open(url string, options ...full.ClientOption) (*Client, error) {
	return wrap(full.Open(url, options...))
}

func wrap(inner *full.Client, err error) (*Client, error) {
	if err != nil {
		return nil, err
	}
	return &Client{inner}, nil
}

// Put writes a key.
func (c *Client) Put(key, value string, options ...full.Option) error {
	return c.inner.Put(context.Background(), key, []byte(value), options...)
}

// Get returns the value of key, or [ErrNotFound].
func (c *Client) Get(key string, options ...full.Option) (string, error) {
	value, err := c.inner.Get(context.Background(), key, options...)
	return string(value), err
}

// Delete deletes a key. An absent key is no error.
func (c *Client) Delete(key string, options ...full.Option) error {
	return c.inner.Delete(context.Background(), key, options...)
}

// Full returns the client underneath, for scans, transactions, watches and locks.
func (c *Client) Full() *full.Client { return c.inner }

// Close ends all calls and connections.
func (c *Client) Close() error { return c.inner.Close() }
