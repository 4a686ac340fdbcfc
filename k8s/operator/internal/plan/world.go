// Package plan decides what the operator does next. It is pure: it reads no
// clock, calls nothing and remembers nothing.
package plan

import (
	"slices"
	"time"
)

const (
	// SettleTime is how long a pod must be ready before another may stop.
	SettleTime = 10 * time.Second
	// WithdrawTime is how long a Service may still send clients to a pod that left it.
	WithdrawTime = 5 * time.Second
)

// World is what one pass has seen.
type World struct {
	Replicas       int
	ReadyTimeout   time.Duration
	ReplaceAfter   time.Duration
	FinishUpgrades bool

	ClusterID string // from the status; empty before the cluster is founded
	Size      int    // of the StatefulSet
	Nodes     []Node // by ordinal; at least Size and Replicas many

	// Silence says why no majority confirmed the members. If it is set, the
	// fields below and each Node's Member are unknown.
	Silence          string
	Factor           int    // the highest replication factor
	FactorKeyspace   string // a keyspace that has it
	CanFinishUpgrade bool
}

// Node is all that bears one pod's name. Each part may be missing.
type Node struct {
	Name    string
	Pod     *Pod
	Claim   *Claim
	Member  *Member
	Verdict *Verdict // set in answer to AskStoppable
}

// Pod is a node's process.
type Pod struct {
	ClusterID   string // empty if it did not answer
	Scheduled   bool
	Running     bool
	Ready       bool
	Since       time.Duration // how long it has been ready, or not ready
	Trouble     string        // what Kubernetes says against it
	Terminating bool
	Outdated    bool // by its revision, or by the age of its certificate
	Expired     bool // its certificate has ended
	Withdrawn   bool // from the clients' Service
	AwayFor     time.Duration
}

// Intent is a note on a claim about work that the operator has begun. It is on
// the claim because that outlives the pod and ends with the member.
type Intent string

// The intents.
const (
	Stay       Intent = ""
	Restarting Intent = "restart"
	Leaving    Intent = "leave"
)

// Claim is a node's volume.
type Claim struct {
	Intent      Intent
	Terminating bool
	TooSmall    bool
	Lost        bool // its volume was deleted
	Stranded    bool // its volume is tied to a machine that was deleted
}

// Member is a node as the cluster knows it.
type Member struct {
	Draining        bool
	Decommissioning bool
	Dead            bool
	DiskFull        bool
}

// Verdict is the server's answer to whether all shards can do without a node.
type Verdict struct {
	Stoppable bool
	Reasons   string
}

// IsReady says whether the node's pod serves and will go on.
func (n Node) IsReady() bool { return n.hasPod() && n.Pod.Ready }

func (n Node) hasPod() bool     { return n.Pod != nil && !n.Pod.Terminating }
func (n Node) hasClaim() bool   { return n.Claim != nil && !n.Claim.Terminating }
func (n Node) isMember() bool   { return n.Member != nil }
func (n Node) isOutdated() bool { return n.hasPod() && n.Pod.Outdated }

func (n Node) isSettled() bool {
	return n.IsReady() && n.Pod.Since >= SettleTime && n.isMember() && !n.Member.Decommissioning
}

// On a dead machine a deleted pod stays for ever, so it counts only while its member lives.
func (n Node) isEnding() bool {
	return n.Pod != nil && n.Pod.Terminating && n.isMember() && !n.Member.Dead
}

func (n Node) intends(intent Intent) bool { return n.hasClaim() && n.Claim.Intent == intent }

// Kubernetes keeps a deleted claim until the pod that uses it has ended.
func (n Node) holdsDeletedClaim() bool {
	return n.hasPod() && n.Pod.Scheduled && n.Claim != nil && n.Claim.Terminating
}

func (n Node) needsRestart() bool { return n.isOutdated() || n.holdsDeletedClaim() }

func (w World) wanted() []Node { return w.Nodes[:w.Replicas] }

// highest returns the highest ordinal whose node passes the test, or -1.
func highest(nodes []Node, test func(Node) bool) int {
	for i, n := range slices.Backward(nodes) {
		if test(n) {
			return i
		}
	}
	return -1
}

func names(nodes []Node, test func(Node) bool) (found []string) {
	for _, n := range nodes {
		if test(n) {
			found = append(found, n.Name)
		}
	}
	return found
}
