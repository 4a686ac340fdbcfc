package kvstore

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"kvstore.example/kvstore/clients/go/internal/kvpb"
	"kvstore.example/kvstore/clients/go/internal/method"
)

const (
	resolveEvery    = 30 * time.Second
	listEvery       = time.Minute
	urgentListEvery = 2 * time.Second
	nodesMax        = 256
)

// discovery is the state of a pool's search for nodes. Calls drive it, so an idle client is silent.
type discovery struct {
	running              bool
	resolvedAt, listedAt time.Time
	urgent               bool                // a call has failed since the last list
	forbidden            bool                // asking again would only fill the audit log
	names                map[string][]string // what the given addresses resolve to
	members              []*kvpb.Node
	source               string // the address that gave the members
}

// discoverIfDue needs the mutex. ch may be nil.
func (p *pool) discoverIfDue(now time.Time, ch *channel) {
	d := &p.discovery
	if p.config.noDiscovery || d.running {
		return
	}
	age := now.Sub(d.listedAt)
	if now.Sub(d.resolvedAt) > resolveEvery {
		d.running, d.resolvedAt = true, now
		p.life.spawn(p.resolve)
	} else if ch != nil && !d.forbidden && (age > listEvery || d.urgent && age > urgentListEvery) {
		d.running, d.listedAt = true, now
		ch.streams++
		p.life.spawn(func() { p.listMembers(ch) })
	}
}

func (p *pool) resolve() {
	ctx, cancel := context.WithTimeout(p.life.ctx, connectTimeout)
	defer cancel()
	names := map[string][]string{}
	for _, address := range p.addresses {
		host, port, _ := net.SplitHostPort(address)
		found, _ := net.DefaultResolver.LookupHost(ctx, host) // connecting reports a name that does not resolve
		for _, ip := range found {
			names[address] = append(names[address], net.JoinHostPort(ip, port))
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for address, earlier := range p.discovery.names {
		if names[address] == nil {
			names[address] = earlier
		}
	}
	p.discovery.names, p.discovery.running = names, false
	p.updateNodes()
}

func (p *pool) listMembers(ch *channel) {
	members, err := p.askMembers(ch.ClientConn)
	p.letGo(ch)
	p.mu.Lock()
	defer p.mu.Unlock()
	d := &p.discovery
	d.running, d.urgent = false, false
	if err != nil {
		f := classify(err)
		d.forbidden, d.urgent = f.kind == ErrPermissionDenied, f.repeatable
		return
	}
	d.members, d.source = members, ch.node.address
	p.updateNodes()
}

func (p *pool) askMembers(conn *grpc.ClientConn) ([]*kvpb.Node, error) {
	deadline := time.Now().Add(connectTimeout)
	ctx, cancel := context.WithDeadline(p.life.ctx, deadline)
	defer cancel()
	header, err := p.login.header(ctx, deadline)
	if err != nil {
		return nil, err
	}
	reply := &kvpb.ListNodesResponse{}
	err = conn.Invoke(authorized(ctx, *header), method.ListNodes, &kvpb.ListNodesRequest{}, reply)
	return reply.Nodes, err
}

// checkMembership guards against an advertised address that leads to another cluster from here.
func (p *pool) checkMembership(conn *grpc.ClientConn) error {
	theirs, err := p.askMembers(conn)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	common := 0
	for _, ours := range p.discovery.members {
		if slices.ContainsFunc(theirs, func(n *kvpb.Node) bool {
			return n.Id == ours.Id && n.Name == ours.Name && n.PeerAddress == ours.PeerAddress
		}) {
			common++
		}
	}
	if 2*common <= len(p.discovery.members) {
		return errors.New("it is a node of another cluster")
	}
	return nil
}

// updateNodes keeps the order and the health of the nodes that stay.
func (p *pool) updateNodes() {
	wanted := p.discovery.wantedNodes(p.addresses)
	p.nodes = slices.DeleteFunc(p.nodes, func(n *node) bool {
		found := wanted[n.address]
		if found == nil {
			n.retireChannels()
			return true
		}
		n.zone = found.zone
		delete(wanted, n.address)
		return false
	})
	for _, n := range wanted {
		if len(p.nodes) < nodesMax {
			p.add(n)
		}
	}
	slices.SortStableFunc(p.nodes, func(a, b *node) int { return p.distance(a) - p.distance(b) })
}

func (d *discovery) wantedNodes(addresses []string) map[string]*node {
	wanted, aliases := map[string]*node{}, map[string]*node{}
	for _, name := range addresses {
		wanted[name] = &node{address: name, authority: name}
		for _, address := range d.names[name] {
			if len(d.names[name]) == 1 || isLoopback(name) {
				aliases[address] = wanted[name]
			} else if wanted[address] == nil {
				wanted[address] = &node{address: address, authority: name, origin: resolved}
			}
		}
	}
	// Behind a tunnel or a container's port, the members' loopback addresses are not this machine's.
	isLocal := isLoopback(d.source) && slices.ContainsFunc(d.members, func(n *kvpb.Node) bool {
		return n.GrpcAddress == d.source || slices.Contains(d.names[d.source], n.GrpcAddress)
	})
	for _, member := range d.members {
		address, ok := parseEndpoint(member.GrpcAddress)
		if known := cmp.Or(wanted[address], aliases[address]); known != nil {
			known.zone = member.Zone
		} else if ok && len(d.members) > 1 && !ipOf(address).IsUnspecified() && (isLocal || !isLoopback(address)) {
			wanted[address] = &node{address: address, authority: address, origin: advertised, zone: member.Zone}
		}
	}
	return wanted
}

// ipOf returns the zero value for a name.
func ipOf(address string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(address)
	return parsed.Addr()
}

func isLoopback(address string) bool {
	return strings.HasPrefix(address, "localhost:") || ipOf(address).IsLoopback()
}
