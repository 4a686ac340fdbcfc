package plan

import (
	"slices"
	"strings"
)

// restartBroken replaces pods that give the cluster nothing. It needs no
// majority, so a corrected spec always gets through.
func (d *decider) restartBroken() Step {
	i := highest(d.Nodes[:d.Size], func(n Node) bool {
		if !n.isOutdated() || n.holdsDeletedClaim() {
			return false
		}
		return !n.Pod.Running || (d.Silence != "" && (n.Pod.Expired || (d.ClusterID == "" && !n.Pod.Ready)))
	})
	if i < 0 {
		return Step{}
	}
	d.progress("Upgrading", "replacing %s, which does not work", d.Nodes[i].Name)
	return Step{DeletePod, i}
}

// nextToRestart prefers a pod that is not ready, then one whose restart has begun.
func (d *decider) nextToRestart() int {
	for _, test := range []func(Node) bool{
		func(n Node) bool { return n.needsRestart() && !(n.Pod.Ready && n.isMember()) },
		func(n Node) bool { return n.needsRestart() && n.intends(Restarting) },
		func(n Node) bool { return n.needsRestart() && !n.intends(Leaving) },
	} {
		if i := highest(d.Nodes[:d.Size], test); i >= 0 {
			return i
		}
	}
	return -1
}

func (d *decider) restart() Step {
	i := d.nextToRestart()
	if i < 0 {
		return Step{}
	}
	n := d.Nodes[i]
	if n.holdsDeletedClaim() {
		d.progress("Replacing", "the claim of %s was deleted", n.Name)
	}
	d.progress("Upgrading", "still to be replaced: %s", strings.Join(names(d.Nodes, Node.needsRestart), ", "))
	isServing := n.Pod.Ready && n.isMember()
	isAboutToLeave := func(n Node) bool { return n.isMember() && n.intends(Leaving) && d.Replicas >= d.Factor }
	switch {
	case isServing && (len(d.unsettled()) > 0 || slices.ContainsFunc(d.Nodes, isAboutToLeave)):
		return Step{}
	case len(names(d.Nodes, Node.isMember)) < 3 && !n.holdsDeletedClaim():
		// So few nodes have no majority without each one. Clients wait for the restart.
		return Step{DeletePod, i}
	case !isServing || !n.hasClaim() || n.Member.Draining:
		return d.ifStoppable(Step{DeletePod, i})
	case !n.intends(Restarting):
		return d.ifStoppable(Step{MarkRestart, i})
	}
	return d.ifStoppable(Step{Drain, i})
}

// endDrains leaves alone the drains that a person began.
func (d *decider) endDrains() Step {
	i := highest(d.Nodes, func(n Node) bool { return n.intends(Restarting) && n.IsReady() && !n.needsRestart() })
	switch {
	case i < 0:
		return Step{}
	case d.Nodes[i].isMember() && d.Nodes[i].Member.Draining:
		return Step{Undrain, i}
	}
	return Step{Unmark, i}
}

func (d *decider) finishUpgrade() Step {
	if !d.FinishUpgrades || !d.CanFinishUpgrade || len(d.unsettled()) > 0 || slices.ContainsFunc(d.Nodes, Node.isOutdated) {
		return Step{}
	}
	return Step{Action: FinishUpgrade}
}
