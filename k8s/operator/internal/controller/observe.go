package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
	"kvstore.example/kvstore/k8s/operator/internal/plan"
)

const (
	intentAnnotation    = "kvstore.io/intent"
	withdrawnAnnotation = "kvstore.io/withdrawn"
	machineAnnotation   = "volume.kubernetes.io/selected-node"
	replicasMax         = 99
)

// ordinalOf returns N for the name PREFIX-N.
func ordinalOf(name, prefix string) (int, bool) {
	i, _ := strconv.Atoi(strings.TrimPrefix(name, prefix+"-"))
	return i, i >= 0 && i < replicasMax && name == fmt.Sprintf("%s-%d", prefix, i)
}

func byOrdinal[T any](list []T, prefix string, nameOf func(*T) string) map[int]*T {
	found := map[int]*T{}
	for at := range list {
		if i, ok := ordinalOf(nameOf(&list[at]), prefix); ok {
			found[i] = &list[at]
		}
	}
	return found
}

// span returns the highest ordinal plus one.
func span[T any](things map[int]T) (count int) {
	for i := range things {
		count = max(count, i+1)
	}
	return count
}

func (p *pass) readClaims(ctx context.Context) error {
	claims, err := kube.List[corev1.PersistentVolumeClaim](ctx, p.kube, kube.Claims, objects.Selector(p.cluster).String())
	p.claims = byOrdinal(claims, objects.DataVolume+"-"+p.cluster.Name, (*corev1.PersistentVolumeClaim).GetName)
	return err
}

// observe fills p.world. It reads the members after the pods: a node that has
// no pod and then is no member cannot have joined in between.
func (p *pass) observe(ctx context.Context) error {
	c := p.cluster
	pods, err := kube.List[corev1.Pod](ctx, p.kube, kube.Pods, objects.Selector(c).String())
	if err := errors.Join(err, p.readClaims(ctx)); err != nil {
		return err
	}
	p.pods = byOrdinal(pods, c.Name, (*corev1.Pod).GetName)
	p.world = plan.World{
		Replicas: c.Spec.Replicas, ReadyTimeout: c.Spec.ReadyTimeout.Duration, ReplaceAfter: c.Spec.ReplaceAfter.Duration,
		FinishUpgrades: c.Spec.FinishUpgrades, ClusterID: c.Status.ClusterID, Size: int(*p.set.Spec.Replicas),
	}
	p.addNodes(max(p.world.Size, c.Spec.Replicas, span(p.pods), span(p.claims)))
	for i, pod := range p.pods {
		p.world.Nodes[i].Pod = p.describePod(pod)
	}
	for i, claim := range p.claims {
		if p.world.Nodes[i].Claim, err = p.describeClaim(ctx, claim, p.pods[i]); err != nil {
			return err
		}
	}
	if err := p.askCluster(ctx); err != nil {
		p.world.Silence = err.Error()
	}
	p.sizeClaims(ctx)
	return nil
}

func (p *pass) addNodes(count int) {
	for i := len(p.world.Nodes); i < count; i++ {
		p.world.Nodes = append(p.world.Nodes, plan.Node{Name: objects.PodName(p.cluster, i)})
	}
}

func conditionOf(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, condition := range pod.Status.Conditions {
		if condition.Type == kind {
			return condition
		}
	}
	return corev1.PodCondition{LastTransitionTime: pod.CreationTimestamp}
}

func (p *pass) describePod(pod *corev1.Pod) *plan.Pod {
	ready := conditionOf(pod, corev1.PodReady)
	seen := &plan.Pod{
		Scheduled:   pod.Spec.NodeName != "",
		Ready:       ready.Status == corev1.ConditionTrue,
		Since:       time.Since(ready.LastTransitionTime.Time),
		Trouble:     conditionOf(pod, corev1.PodScheduled).Message,
		Terminating: pod.DeletionTimestamp != nil,
		Outdated:    pod.Labels[appsv1.StatefulSetRevisionLabel] != p.set.Status.UpdateRevision,
	}
	signsOwn := p.signer != nil && !p.cluster.Spec.RenewsInPlace()
	if age := time.Since(pod.CreationTimestamp.Time); signsOwn && age > objects.CertificateLifetime*2/3 {
		seen.Outdated, seen.Expired = true, age > objects.CertificateLifetime
	}
	if since, err := time.Parse(time.RFC3339Nano, pod.Annotations[withdrawnAnnotation]); err == nil {
		seen.Withdrawn, seen.AwayFor = true, time.Since(since)
	}
	for _, container := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if container.Name == objects.ServerContainer {
			seen.Running = container.State.Running != nil
		}
		if waiting := container.State.Waiting; waiting != nil && seen.Trouble == "" {
			lastWords := ptr.Deref(container.LastTerminationState.Terminated, corev1.ContainerStateTerminated{}).Message
			seen.Trouble = strings.TrimSpace(waiting.Reason + " " + cmp.Or(lastWords, waiting.Message))
		}
	}
	return seen
}

func (p *pass) describeClaim(ctx context.Context, claim *corev1.PersistentVolumeClaim, pod *corev1.Pod) (*plan.Claim, error) {
	isBound := claim.Status.Phase == corev1.ClaimBound
	seen := &plan.Claim{
		Intent:      plan.Intent(claim.Annotations[intentAnnotation]),
		Terminating: claim.DeletionTimestamp != nil,
		Lost:        claim.Status.Phase == corev1.ClaimLost,
	}
	name := claim.Annotations[machineAnnotation]
	if !isBound || name == "" || pod == nil || conditionOf(pod, corev1.PodScheduled).Reason != corev1.PodReasonUnschedulable {
		return seen, nil
	}
	var err error
	seen.Stranded, err = p.isStranded(ctx, claim.Spec.VolumeName, name)
	return seen, err
}

// isStranded reports whether the volume is tied to a deleted machine. The claim names only the machine
// that was selected when it was provisioned, which a network volume outlives, so the node affinity decides.
func (p *pass) isStranded(ctx context.Context, volumeName, machineName string) (bool, error) {
	machine, err := kube.Find[metav1.PartialObjectMetadata](ctx, p.kube.In(""), kube.Machines, machineName)
	if err != nil || machine != nil {
		return false, err
	}
	volume, err := kube.Find[corev1.PersistentVolume](ctx, p.kube.In(""), kube.Volumes, volumeName)
	if err != nil || volume == nil || volume.Spec.NodeAffinity == nil || volume.Spec.NodeAffinity.Required == nil {
		return false, err
	}
	terms := volume.Spec.NodeAffinity.Required.NodeSelectorTerms
	for _, term := range terms { // A machine needs to match only one.
		if isTied, err := p.isTiedToDeleted(ctx, term, machineName); err != nil || !isTied {
			return false, err
		}
	}
	return len(terms) > 0, nil
}

// isTiedToDeleted reports whether the term selects a single machine, and that machine does not exist.
func (p *pass) isTiedToDeleted(ctx context.Context, term corev1.NodeSelectorTerm, deleted string) (bool, error) {
	for _, field := range term.MatchFields {
		if field.Operator == corev1.NodeSelectorOpIn && slices.Equal(field.Values, []string{deleted}) {
			return true, nil
		}
	}
	for _, label := range term.MatchExpressions {
		if label.Operator != corev1.NodeSelectorOpIn || len(label.Values) != 1 {
			continue
		}
		// Drivers of local disks put the machine's name into a label of their own.
		value := label.Values[0]
		if label.Key != corev1.LabelHostname && value != deleted {
			continue
		}
		machines, err := kube.List[metav1.PartialObjectMetadata](ctx, p.kube.In(""), kube.Machines, label.Key+"="+value)
		if err != nil {
			return false, err
		}
		if !slices.ContainsFunc(machines, func(m metav1.PartialObjectMetadata) bool { return m.Labels[label.Key] == value }) {
			return true, nil
		}
	}
	return false, nil
}
