package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/plan"
)

// sizeClaims sets p.claimSize, and marks the claims that are below it. All get the
// same size, because any node may have to take over the shards of another.
func (p *pass) sizeClaims(ctx context.Context) {
	storage := p.cluster.Spec.Storage
	p.claimSize = storage.Size
	if grow := storage.AutoGrow; grow != nil {
		disks, wanted := p.askDisks(ctx), int64(0)
		for i, n := range p.world.Nodes {
			claim := p.claims[i]
			if claim == nil {
				continue
			}
			capacity := claim.Status.Capacity.Storage().Value()
			grown := plan.GrownSize(disks[i].Size, disks[i].Free, capacity, grow.At)
			wanted = max(wanted, grown, claim.Spec.Resources.Requests.Storage().Value())
			// Just after an expansion, the node still reports the old size, and `grown` is not above the capacity.
			if grown > capacity && capacity >= grow.Max.Value() {
				p.warnings = errors.Join(p.warnings, because("VolumeAtMax",
					"the volume of %s is at least %d%% full; raise spec.storage.autoGrow.max", n.Name, grow.At))
			}
		}
		if wanted = min(wanted, grow.Max.Value()); wanted > storage.Size.Value() {
			p.claimSize = *resource.NewQuantity(wanted, resource.BinarySI)
		}
	}
	for _, i := range slices.Sorted(maps.Keys(p.claims)) {
		claim := p.claims[i]
		isBound := claim.Status.Phase == corev1.ClaimBound
		p.world.Nodes[i].Claim.TooSmall = isBound && claim.Spec.Resources.Requests.Storage().Cmp(p.claimSize) < 0
		p.warnings = errors.Join(p.warnings, checkExpansion(claim))
	}
}

// checkExpansion finds what the storage driver has refused after Kubernetes accepted the new size.
func checkExpansion(claim *corev1.PersistentVolumeClaim) error {
	for _, c := range claim.Status.Conditions {
		isError := c.Type == corev1.PersistentVolumeClaimControllerResizeError || c.Type == corev1.PersistentVolumeClaimNodeResizeError
		if isError && c.Status == corev1.ConditionTrue {
			return because("VolumeNotExpanded", "%s cannot be expanded: %s; see `kubectl describe pvc %[1]s`", claim.Name, c.Message)
		}
	}
	return nil
}

// askDisks needs no majority, since full disks may have cost the cluster that.
func (p *pass) askDisks(ctx context.Context) []admin.Disk {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	disks, failures := make([]admin.Disk, len(p.world.Nodes)), make([]error, len(p.world.Nodes))
	var group sync.WaitGroup
	for i, n := range p.world.Nodes {
		if n.Pod == nil || n.Pod.ClusterID == "" {
			continue
		}
		group.Go(func() {
			if disk, err := p.clientOf(i).Disk(ctx); err == nil {
				disks[i] = disk
			} else if n.IsReady() {
				failures[i] = fmt.Errorf("spec.storage.autoGrow: %s: %w", n.Name, err)
			}
		})
	}
	group.Wait()
	p.warnings = errors.Join(p.warnings, errors.Join(failures...))
	return disks
}
