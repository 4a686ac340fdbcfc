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
