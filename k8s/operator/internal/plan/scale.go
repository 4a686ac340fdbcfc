package plan

import "slices"

// scaleUp also gives a pod back to each member that lost it when somebody else
// lowered the StatefulSet. Without a majority, a claim stands for a member.
func (d *decider) scaleUp() Step {
	size := max(d.Replicas, 1+highest(d.Nodes, func(n Node) bool {
		return n.isMember() || (d.Silence != "" && n.hasClaim() && !n.intends(Leaving))
	}))
	if d.Size >= size {
		return Step{}
	}
	d.progress("ScalingUp", "from %d to %d pods", d.Size, size)
	return Step{Resize, size}
}

// takeBack undoes the scale-down of a node that is wanted again.
func (d *decider) takeBack() Step {
	i := highest(d.wanted(), func(n Node) bool { return n.intends(Leaving) })
	if i < 0 {
		return Step{}
	}
	n := d.Nodes[i]
	d.progress("ScalingUp", "%s is wanted again", n.Name)
	switch {
	case !n.isMember() && n.hasPod() && n.Pod.Withdrawn:
		return Step{DeletePod, i} // It has left already, and joins anew when it starts.
	case !n.isMember():
		return Step{Unmark, i}
	case n.Member.Decommissioning:
		return Step{Recommission, i}
	case n.hasPod() && n.Pod.Withdrawn:
		return Step{Serve, i}
	case n.Member.Draining:
		return Step{Undrain, i}
	}
	return Step{Unmark, i}
}

func (d *decider) scaleDown() Step {
	if d.Size <= d.Replicas {
		return Step{}
	}
	i := d.Size - 1
	n := d.Nodes[i]
	mustBegin := n.isMember() && !n.Member.Decommissioning
	if mustBegin && d.Replicas < d.Factor {
		d.degrade("BelowReplicationFactor",
			"spec.replicas is %d, but the keyspace %q keeps %d copies; raise it, or lower the factor with `kvstore keyspace change`",
			d.Replicas, d.FactorKeyspace, d.Factor)
		return Step{}
	}
	if mustBegin && slices.ContainsFunc(d.wanted(), func(n Node) bool { return !n.isSettled() }) {
		return Step{}
	}
	d.progress("ScalingDown", "%s gives its data to the others", n.Name)
	switch {
	case n.hasClaim() && !n.intends(Leaving):
		return Step{MarkLeave, i}
	case !n.isMember():
		return Step{Resize, i}
	case n.hasPod() && !n.Pod.Withdrawn:
		// A removed node refuses clients at once, and its probe notices only later.
		return Step{Withdraw, i}
	case mustBegin && (!n.hasPod() || n.Pod.AwayFor >= WithdrawTime):
		return Step{Decommission, i}
	}
	return Step{}
}

// dropClaims waits for the pod's end, since a pod that restarts joins again.
func (d *decider) dropClaims() Step {
	for i := d.Size; i < len(d.Nodes); i++ {
		if n := d.Nodes[i]; n.intends(Leaving) && !n.isMember() {
			d.progress("ScalingDown", "%s has left", n.Name)
			if n.Pod == nil {
				return Step{DeleteClaim, i}
			}
		}
	}
	return Step{}
}
