package plan

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
)

func healthy() World {
	w := World{Replicas: 4, Size: 4, Factor: 3, ClusterID: "ours", ReadyTimeout: 2 * time.Hour, ReplaceAfter: time.Hour}
	for i := range w.Size {
		w.Nodes = append(w.Nodes, Node{
			Name: fmt.Sprint("shop-", i), Claim: &Claim{}, Member: &Member{}, Verdict: &Verdict{Stoppable: true},
			Pod: &Pod{ClusterID: "ours", Scheduled: true, Running: true, Ready: true, Since: time.Hour},
		})
	}
	return w
}

// Each case changes a healthy world, mostly at its highest node.
func TestDecide(t *testing.T) {
	type change func(*World, *Node)
	var (
		upgrade change = func(w *World, _ *Node) {
			for _, n := range w.Nodes {
				n.Pod.Outdated = true
			}
		}
		silent    change = func(w *World, _ *Node) { w.Silence = "timeout" }
		unready   change = func(_ *World, n *Node) { n.Pod.Ready = false }
		crashing  change = func(_ *World, n *Node) { n.Pod.Ready, n.Pod.Running = false, false }
		otherDown change = func(w *World, _ *Node) { w.Nodes[0].Pod = nil }
		foreign   change = func(_ *World, n *Node) { n.Pod.ClusterID = "theirs" }
		unasked   change = func(_ *World, n *Node) { n.Verdict = nil }
		needed    change = func(_ *World, n *Node) { n.Verdict.Stoppable = false }
		drained   change = func(_ *World, n *Node) { n.Member.Draining = true }
		stalled   change = func(_ *World, n *Node) { n.Pod = &Pod{Since: 3 * time.Hour} }
		recent    change = func(_ *World, n *Node) { n.Pod.Since, n.Pod.Outdated = time.Second, false }
		expired   change = func(_ *World, n *Node) { n.Pod.Expired = true }
		shrink    change = func(w *World, _ *Node) { w.Replicas-- }
		lowered   change = func(w *World, _ *Node) { w.Size = 1 }
		withdrawn change = func(_ *World, n *Node) { n.Claim.Intent, n.Pod.Withdrawn = Leaving, true }
		stranded  change = func(_ *World, n *Node) { n.Pod, n.Claim.Stranded, n.Member.Dead = &Pod{Since: time.Hour}, true, true }
		full      change = func(_ *World, n *Node) { n.Member.DiskFull, n.Claim.TooSmall = true, true }
		canFinish change = func(w *World, _ *Node) { w.CanFinishUpgrade = true }
		otherEnds change = func(w *World, _ *Node) { w.Nodes[0].Pod.Terminating = true }
		otherDead change = func(w *World, _ *Node) { w.Nodes[0].Member.Dead = true }
		deleted   change = func(_ *World, n *Node) { n.Claim.Terminating = true }
	)
	for name, c := range map[string]struct {
		changes []change
		step    Step
		reason  string
	}{
		"foreign data stop everything":             {[]change{upgrade, shrink, foreign}, Step{}, ForeignData},
		"without a majority no running pod goes":   {[]change{upgrade, shrink, silent, unready}, Step{}, "NoMajority"},
		"without a majority a crashing pod goes":   {[]change{upgrade, silent, crashing}, Step{DeletePod, 3}, "NoMajority"},
		"without a majority no volume is given up": {[]change{stranded, silent}, Step{}, "NoMajority"},
		"an expired certificate is no deadlock":    {[]change{upgrade, silent, expired}, Step{DeletePod, 3}, "Unreachable"},
		"a restart asks the server":                {[]change{upgrade, unasked}, Step{AskStoppable, 3}, "Upgrading"},
		"a needed node stays, though drained":      {[]change{upgrade, drained, needed}, Step{}, "WaitingForQuorum"},
		"a needed node stays, though unready":      {[]change{upgrade, unready, needed}, Step{}, "WaitingForQuorum"},
		"no pod goes while another ends":           {[]change{upgrade, unready, otherEnds}, Step{}, "WaitingForPods"},
		"no volume goes while another pod ends":    {[]change{deleted, unready, otherEnds}, Step{}, "WaitingForPods"},
		"a pod on a dead machine holds nothing up": {[]change{upgrade, unready, otherEnds, otherDead}, Step{DeletePod, 3}, "Upgrading"},
		"a new pod settles before the next goes":   {[]change{upgrade, recent}, Step{}, "Upgrading"},
		"a pod that is never ready stops upgrades": {[]change{upgrade, stalled}, Step{}, "UpgradeStalled"},
		"a stalled upgrade allows scaling":         {[]change{upgrade, stalled, shrink}, Step{MarkLeave, 3}, "UpgradeStalled"},
		"a person's drain stays":                   {[]change{drained}, Step{}, ""},
		"an upgrade is finished only if wanted":    {[]change{canFinish}, Step{}, ""},
		"too few replicas change nothing":          {[]change{shrink, shrink}, Step{}, "BelowReplicationFactor"},
		"no node leaves while another is down":     {[]change{shrink, otherDown}, Step{}, "WaitingForPods"},
		"the Service gets time to follow":          {[]change{shrink, withdrawn}, Step{}, "ScalingDown"},
		"every member keeps a pod":                 {[]change{shrink, lowered}, Step{Resize, 4}, "ScalingUp"},
		"a stranded volume is given up":            {[]change{stranded}, Step{DeleteClaim, 3}, "Replacing"},
		"but not early":                            {[]change{stranded, recent}, Step{}, "WaitingForPods"},
		"nor while it is needed":                   {[]change{stranded, needed}, Step{}, "WaitingForQuorum"},
		"nor during an upgrade":                    {[]change{upgrade, stranded}, Step{}, "Upgrading"},
		"a full volume grows":                      {[]change{full}, Step{GrowClaim, 3}, "VolumeFull"},
	} {
		w := healthy()
		for _, change := range c.changes {
			change(&w, &w.Nodes[3])
		}
		if d := Decide(w); d.Step != c.step || cmp.Or(d.Degraded, d.Progressing).Reason != c.reason {
			t.Errorf("%s: got %+v", name, d)
		}
	}
}

func TestARecoveredClusterIsToldHowToGoOn(t *testing.T) {
	w := healthy()
	for _, n := range w.Nodes {
		n.Pod.ClusterID = "recovered"
	}

	if d := Decide(w); !strings.Contains(d.Degraded.Message, "status.clusterID") {
		t.Fatal(d)
	}
}

func TestABackupWhoseCheckFailsIsNotComplete(t *testing.T) {
	backup := &api.Backup{Status: api.BackupStatus{Phase: api.Verifying, AfterJob: 1}}

	status, _ := DecideBackup(backup, []admin.Job{{ID: 2, Kind: "verify", State: "failed"}, {ID: 1, Kind: "verify", State: "done"}})

	if status.Phase != api.Failed || status.Verified {
		t.Fatal(status)
	}
}

func TestARestoreThatMayHaveRunIsNotRepeated(t *testing.T) {
	backup := &api.Backup{Spec: api.BackupSpec{Restore: &api.Restore{}}, Status: api.BackupStatus{Phase: api.Running, AfterJob: 1}}

	status, order := DecideBackup(backup, []admin.Job{{ID: 3, Kind: "create", State: "done"}})

	if status.Phase != api.Failed || order != nil {
		t.Fatal(status, order)
	}
}
