// Package controller reads the world, asks package plan, and carries out one
// step. It keeps nothing between passes, so it may die at any moment.
package controller

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/metrics"
)

// Kubernetes has no events for what happens within kvstore, so passes go by the clock.
const (
	busyInterval = 2 * time.Second
	idleInterval = 10 * time.Second
	passTimeout  = 2 * time.Minute
)

// Controller looks after all clusters that its client can see.
type Controller struct {
	Kube kube.Client
	// Transport leads to the nodes. Its argument is nil for a cluster without TLS.
	Transport func(*tls.Config) http.RoundTripper
}

// turn is the last pass over a cluster.
type turn struct {
	wishes string
	done   chan struct{}
	next   time.Time // may be read once `done` is closed
}

func (t *turn) hasEnded() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// Run makes passes until ctx ends: one at a time for each cluster, and clusters side by side.
func (c Controller) Run(ctx context.Context) {
	metrics.Leader.Set(1)
	defer metrics.Leader.Set(0)
	turns, missing := map[types.NamespacedName]*turn{}, map[kube.Kind]bool{}
	for ctx.Err() == nil {
		wishes, err := c.listWishes(ctx, missing)
		if err != nil {
			slog.Warn("cannot list the resources", "error", err)
		}
		maps.DeleteFunc(turns, func(key types.NamespacedName, t *turn) bool {
			return t.hasEnded() && (t.wishes != wishes[key] || time.Now().After(t.next))
		})
		for key := range wishes {
			if turns[key] == nil {
				turns[key] = &turn{wishes: wishes[key], done: make(chan struct{})}
				go c.take(ctx, key, turns[key])
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(busyInterval):
		}
	}
}

func (c Controller) take(ctx context.Context, key types.NamespacedName, t *turn) {
	defer close(t.done)
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	begin := time.Now()
	isBusy, err := c.Reconcile(ctx, key)
	metrics.PassSeconds.Add("", time.Since(begin).Seconds())
	metrics.Passes.Add(metrics.Labels("failed", fmt.Sprint(err != nil && !apierrors.IsConflict(err))), 1)
	if apierrors.IsConflict(err) {
		return
	}
	if err != nil {
		slog.Warn("pass failed", "cluster", key.String(), "error", err)
	}
	if !isBusy {
		t.next = time.Now().Add(idleInterval)
	}
}

// listWishes returns a text for each cluster that changes with the specs of its resources.
// It skips the optional kinds that are not installed, and keeps them in `missing` to warn only once.
func (c Controller) listWishes(ctx context.Context, missing map[kube.Kind]bool) (map[types.NamespacedName]string, error) {
	type wish struct {
		Metadata metav1.ObjectMeta
		Spec     struct{ Cluster string }
		Status   struct{ Conditions []metav1.Condition }
	}
	wishes := map[types.NamespacedName]string{}
	ready, readable, one := map[string]float64{}, map[string]float64{}, map[bool]float64{true: 1}
	optional := []kube.Kind{kube.Keyspaces, kube.Users, kube.Feeds, kube.Links}
	for _, kind := range append([]kube.Kind{kube.Clusters, kube.Backups, kube.Schedules}, optional...) {
		list, err := kube.List[wish](ctx, c.Kube, kind, "")
		if err != nil && !(kube.IsUnavailable(err) && slices.Contains(optional, kind)) {
			return nil, err
		}
		if err != nil && !missing[kind] {
			slog.Warn("ignoring a kind until all of k8s/operator/deploy/ is applied", "kind", kind.Name, "error", err)
		}
		missing[kind], readable[metrics.Labels("kind", kind.Name)] = err != nil, one[err == nil]
		for _, w := range list {
			key := types.NamespacedName{Namespace: w.Metadata.Namespace, Name: cmp.Or(w.Spec.Cluster, w.Metadata.Name)}
			wishes[key] += fmt.Sprintln(w.Metadata.UID, w.Metadata.Generation)
			if kind != kube.Backups {
				// Prometheus sets the label `namespace` to that of the operator.
				labels := metrics.Labels("kind", kind.Name, "resource_namespace", key.Namespace, "name", w.Metadata.Name)
				ready[labels] = one[meta.IsStatusConditionTrue(w.Status.Conditions, "Ready")]
			}
		}
	}
	metrics.Ready.Replace(ready)
	metrics.Readable.Replace(readable)
	metrics.ListedAt.Set(float64(time.Now().Unix()))
	return wishes, nil
}
