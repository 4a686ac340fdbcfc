package controller

import (
	"context"
	"fmt"
	"strings"
	"time"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
	"kvstore.example/kvstore/k8s/operator/internal/plan"
)

// do carries out a step, and tells of it in the log and in an event.
func (p *pass) do(ctx context.Context, step plan.Step) error {
	subject := objects.PodName(p.cluster, step.N)
	switch step.Action {
	case plan.Wait:
		return nil
	case plan.AskStoppable:
		verdict, err := p.node.Stoppable(ctx, subject)
		if err != nil {
			verdict = admin.Verdict{Reasons: []string{err.Error()}}
		}
		p.world.Nodes[step.N].Verdict = &plan.Verdict{Stoppable: verdict.Stoppable, Reasons: strings.Join(verdict.Reasons, "; ")}
		return nil
	case plan.Resize:
		subject = fmt.Sprintf("to %d pods", step.N)
	case plan.GrowClaim:
		subject += " to " + p.claimSize.String()
	case plan.RecordID, plan.FinishUpgrade:
		subject = p.cluster.Name
	}
	if err := p.write(ctx, step); err != nil {
		return fmt.Errorf("%s %s: %w", step.Action, subject, err)
	}
	p.announce(ctx, string(step.Action), subject)
	return nil
}

func (p *pass) write(ctx context.Context, step plan.Step) error {
	pod, claim := p.pods[step.N], p.claims[step.N]
	switch step.Action {
	case plan.RecordID:
		p.cluster.Status.ClusterID = p.world.Nodes[step.N].Pod.ClusterID
		return p.saveStatus(ctx)
	case plan.Resize:
		return p.applySet(ctx, step.N)
	case plan.GrowClaim:
		requests := kube.Fields{"requests": kube.Fields{"storage": p.claimSize}}
		return p.kube.Patch(ctx, kube.Claims, claim, kube.Fields{"spec": kube.Fields{"resources": requests}})
	case plan.MarkRestart:
		return p.kube.Patch(ctx, kube.Claims, claim, intentPatch(plan.Restarting))
	case plan.MarkLeave:
		return p.kube.Patch(ctx, kube.Claims, claim, intentPatch(plan.Leaving))
	case plan.Unmark:
		return p.kube.Patch(ctx, kube.Claims, claim, intentPatch(nil))
	case plan.DeleteClaim:
		return p.kube.Delete(ctx, kube.Claims, claim)
	case plan.DeletePod:
		return p.kube.Delete(ctx, kube.Pods, pod)
	case plan.Withdraw:
		return p.kube.Patch(ctx, kube.Pods, pod, servingPatch("false", time.Now()))
	case plan.Serve:
		return p.kube.Patch(ctx, kube.Pods, pod, servingPatch("true", nil))
	case plan.Drain, plan.Undrain, plan.Decommission, plan.Recommission:
		return p.node.ChangeMember(ctx, p.world.Nodes[step.N].Name, strings.ToLower(string(step.Action)))
	case plan.FinishUpgrade:
		return p.node.FinishUpgrade(ctx)
	}
	panic("no write for the action " + step.Action)
}

func intentPatch(intent any) kube.Fields {
	return kube.Fields{"metadata": kube.Fields{"annotations": kube.Fields{intentAnnotation: intent}}}
}

func servingPatch(label string, withdrawn any) kube.Fields {
	return kube.Fields{"metadata": kube.Fields{
		"labels":      kube.Fields{objects.ServingLabel: label},
		"annotations": kube.Fields{withdrawnAnnotation: withdrawn},
	}}
}
