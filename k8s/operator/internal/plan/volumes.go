package plan

import "slices"

func (d *decider) growClaims() Step {
	i := highest(d.Nodes[:d.Size], func(n Node) bool { return n.hasClaim() && n.Claim.TooSmall })
	if i < 0 {
		return Step{}
	}
	return Step{GrowClaim, i}
}

// replaceLost gives up a volume that no pod can reach. The StatefulSet then
// makes an empty one, and the server hands the dead member's place to it.
func (d *decider) replaceLost() Step {
	// During an upgrade, the new spec may be what keeps a pod from the machines.
	isUpgrading := slices.ContainsFunc(d.Nodes, Node.isOutdated)
	i := highest(d.wanted(), func(n Node) bool {
		if !n.hasClaim() || (n.isMember() && !n.Member.Dead) {
			return false
		}
		return n.Claim.Lost || (n.Claim.Stranded && !isUpgrading && n.hasPod() && n.Pod.Since >= d.ReplaceAfter)
	})
	if i < 0 {
		return Step{}
	}
	d.progress("Replacing", "%s has lost its volume", d.Nodes[i].Name)
	return d.ifStoppable(Step{DeleteClaim, i})
}

// GrownSize returns the bytes that a volume should have if `percent` of its file system are used, and otherwise 0.
// It grows by half of what the node reports, so a report from before the last expansion asks for nothing more.
func GrownSize(size, free, capacity, percent int64) int64 {
	if size == 0 || (size-free)*100 < size*percent {
		return 0
	}
	grown, unit := min(size, capacity)*3/2, int64(1<<30)
	if grown < unit {
		unit = 1 << 20
	}
	return (grown + unit - 1) / unit * unit
}
