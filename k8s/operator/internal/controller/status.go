package controller

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/metrics"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
	"kvstore.example/kvstore/k8s/operator/internal/plan"
)

const messageRunesMax = 4000

func setCondition(conditions *[]metav1.Condition, generation int64, kind string, status metav1.ConditionStatus, note plan.Note) bool {
	return meta.SetStatusCondition(conditions, metav1.Condition{
		Type: kind, Status: status, ObservedGeneration: generation,
		Reason: cmp.Or(note.Reason, "AsExpected"), Message: fmt.Sprintf("%.*s", messageRunesMax, note.Message),
	})
}

func truth(holds bool) metav1.ConditionStatus {
	if holds {
		return metav1.ConditionTrue
	}
	return metav1.ConditionFalse
}

func (p *pass) report(ctx context.Context, d plan.Decision) error {
	status := &p.cluster.Status
	status.ObservedGeneration = p.cluster.Generation
	set := func(kind string, value metav1.ConditionStatus, note plan.Note) {
		setCondition(&status.Conditions, p.cluster.Generation, kind, value, note)
	}
	worst := cmp.Or(d.Degraded, d.Progressing)
	if p.world.Nodes == nil {
		set("Available", metav1.ConditionUnknown, worst)
	} else {
		status.Replicas, status.ReadyReplicas = len(p.pods), p.countReady()
		status.Selector = objects.Selector(p.cluster).String()
		if p.node != nil && status.ReadyReplicas > 0 {
			set("Available", metav1.ConditionTrue, plan.Note{})
		} else {
			set("Available", metav1.ConditionFalse, worst)
		}
	}
	set("Progressing", truth(d.Progressing.Reason != ""), d.Progressing)
	set("Degraded", truth(d.Degraded.Reason != ""), d.Degraded)
	set("Ready", truth(worst.Reason == ""), worst)
	return p.saveStatus(ctx)
}

func (p *pass) rememberStatus() {
	p.saved = p.cluster.Status
	p.saved.Conditions = slices.Clone(p.saved.Conditions)
}

func (p *pass) saveStatus(ctx context.Context) error {
	if equality.Semantic.DeepEqual(p.saved, p.cluster.Status) {
		return nil
	}
	if err := p.kube.UpdateStatus(ctx, kube.Clusters, p.cluster); err != nil {
		return err
	}
	p.rememberStatus()
	return nil
}

func (p *pass) announce(ctx context.Context, step, message string) {
	p.announceOn(ctx, kube.Clusters, p.cluster, step, message)
}

func (p *pass) announceOn(ctx context.Context, kind kube.Kind, resource metav1.Object, step, message string) {
	slog.Info("step done", "cluster", p.cluster.Namespace+"/"+p.cluster.Name, "step", step, "subject", message)
	metrics.Steps.Add(metrics.Labels("kind", kind.Name, "step", step), 1)
	err := p.kube.Create(ctx, kube.Events, &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("%s.%x", resource.GetName(), time.Now().UnixNano())},
		InvolvedObject: corev1.ObjectReference{
			APIVersion: kind.APIVersion, Kind: kind.Name, Namespace: resource.GetNamespace(), Name: resource.GetName(), UID: resource.GetUID(),
		},
		Source:         corev1.EventSource{Component: kube.Manager},
		Type:           corev1.EventTypeNormal,
		Reason:         step,
		Message:        message,
		Count:          1,
		FirstTimestamp: metav1.Now(),
		LastTimestamp:  metav1.Now(),
	})
	if err != nil {
		slog.Warn("event lost", "error", err)
	}
}
