package kvstore

import (
	"slices"
	"strings"
	"sync"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
)

const tokensPerCallMax = 32

// A session holds tokens of which none is known to cover another. Only a server can merge them.
type session struct {
	mu     sync.Mutex
	tokens []string
}

// Session returns a view of the client whose reads, at any consistency, show at least what it has
// written and read before. It goes on from tokens, which [Client.Token] gave in any process.
func (c *Client) Session(tokens ...string) *Client {
	s := &session{}
	for token := range strings.SplitSeq(strings.Join(tokens, ","), ",") {
		s.note(nil, strings.ToValidUTF8(strings.TrimSpace(token), "?"))
	}
	return &Client{shared: c.shared, session: s}
}

// Token returns what a session has seen. It is empty outside a session.
func (c *Client) Token() string {
	if c.session == nil {
		return ""
	}
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	return strings.Join(c.session.tokens, ",")
}

func (s *session) attach(header *kvpb.Call) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	header.Sessions = slices.Clone(s.tokens[:min(len(s.tokens), tokensPerCallMax)])
	if len(s.tokens) > tokensPerCallMax {
		// A linearizable read covers the tokens that were left out. The next call takes those, so
		// that concurrent calls merge more tokens than they add.
		if !Consistency(header.Consistency).isStrong() {
			header.Consistency, header.MaxStalenessMs = kvpb.Consistency_CONSISTENCY_LINEARIZABLE, 0
		}
		s.tokens = append(s.tokens[tokensPerCallMax:], header.Sessions...)
	}
}

// note puts the token of a reply in the place of those that it covers.
func (s *session) note(covered []string, token string) {
	if s == nil || token == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokens = slices.DeleteFunc(s.tokens, func(t string) bool { return t == token || slices.Contains(covered, t) })
	s.tokens = append(s.tokens, token)
}
