package controller

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
)

// Claims have no owner, so only this policy, through the finalizer, deletes them with the cluster.
const (
	deleteData = "Delete"
	finalizer  = "kvstore.io/delete-volumes"
)

func (p *pass) setFinalizer(ctx context.Context, isWanted bool) error {
	return p.kube.SetFinalizer(ctx, kube.Clusters, p.cluster, finalizer, isWanted)
}

func (p *pass) finalize(ctx context.Context) error {
	set, err := kube.Find[appsv1.StatefulSet](ctx, p.kube, kube.StatefulSets, p.cluster.Name)
	if err != nil {
		return err
	}
	// A resource that never ran, as for a name that a Helm release has, owns no claims.
	ownsClaims := p.cluster.Status.Selector != "" && (set == nil || metav1.IsControlledBy(set, p.cluster))
	isOrphaning := slices.Contains(p.cluster.Finalizers, metav1.FinalizerOrphanDependents)
	if p.cluster.Spec.DeletionPolicy != deleteData || !ownsClaims || isOrphaning {
		return p.setFinalizer(ctx, false)
	}
	if p.cluster.Spec.Paused {
		return nil
	}
	if set != nil {
		return p.kube.Delete(ctx, kube.StatefulSets, set) // It would make the claims anew.
	}
	if err := p.readClaims(ctx); err != nil {
		return err
	}
	for _, claim := range p.claims {
		if claim.DeletionTimestamp != nil {
			continue
		}
		if err := p.kube.Delete(ctx, kube.Claims, claim); err != nil {
			return err
		}
	}
	return p.setFinalizer(ctx, false)
}
