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
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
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
	turns := map[types.NamespacedName]*turn{}
	for ctx.Err() == nil {
		wishes, err := c.listWishes(ctx)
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
	isBusy, err := c.Reconcile(ctx, key)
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
func (c Controller) listWishes(ctx context.Context) (map[types.NamespacedName]string, error) {
	type wish struct {
		Metadata metav1.ObjectMeta
		Spec     struct{ Cluster string }
	}
	wishes := map[types.NamespacedName]string{}
	for _, kind := range []kube.Kind{kube.Clusters, kube.Backups, kube.Schedules} {
		list, err := kube.List[wish](ctx, c.Kube, kind, "")
		if err != nil {
			return nil, err
		}
		for _, w := range list {
			key := types.NamespacedName{Namespace: w.Metadata.Namespace, Name: cmp.Or(w.Spec.Cluster, w.Metadata.Name)}
			wishes[key] += fmt.Sprintln(w.Metadata.UID, w.Metadata.Generation)
		}
	}
	return wishes, nil
}
