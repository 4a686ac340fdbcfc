// Package controller reads the world, asks package plan, and carries out one
// step. It keeps nothing between passes, so it may die at any moment.
package controller

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/metrics"
)

// Kubernetes has no events for what happens within kvstore, so passes also go by the clock.
const (
	busyInterval = 2 * time.Second
	idleInterval = 10 * time.Second
	passGap      = time.Second // limits the passes over a cluster whose objects keep changing
	passTimeout  = 2 * time.Minute
)

var (
	resourceKinds = []kube.Kind{kube.Clusters, kube.Backups, kube.Schedules, kube.Keyspaces, kube.Users, kube.Feeds, kube.Links}
	// Secrets are not watched, because that needs the permission to list all of them.
	ownedKinds = []kube.Kind{kube.StatefulSets, kube.Pods, kube.Claims, kube.Services, kube.ConfigMaps, kube.Budgets,
		kube.NetworkPolicies, kube.Deployments, kube.Certificates, kube.ServiceMonitors, kube.LinkerdServers}
	seed, one = maphash.MakeSeed(), map[bool]float64{true: 1}
)

// Controller looks after all clusters that its client can see.
type Controller struct {
	Kube kube.Client
	// Transport leads to the nodes. Its argument is nil for a cluster without TLS.
	Transport func(*tls.Config) http.RoundTripper
}

// loop queues a cluster when a watch shows a change. Passes never act on what it holds, which may be stale.
type loop struct {
	Controller
	queue   workqueue.TypedDelayingInterface[types.NamespacedName]
	mutex   sync.Mutex
	objects map[kube.Kind][]any
	readAt  map[kube.Kind]int64
	sums    map[types.NamespacedName]uint64 // a hash of the objects of each cluster that a resource names
}

// Run makes passes until ctx ends, and waits for them: one at a time for each cluster, and clusters side by side.
func (c Controller) Run(ctx context.Context) {
	metrics.Leader.Set("", 1)
	defer metrics.Leader.Set("", 0)
	l := loop{Controller: c, queue: workqueue.NewTypedDelayingQueue[types.NamespacedName](),
		objects: map[kube.Kind][]any{}, readAt: map[kube.Kind]int64{}}
	context.AfterFunc(ctx, l.queue.ShutDown)
	var group sync.WaitGroup
	defer group.Wait()
	for _, kind := range resourceKinds {
		group.Go(func() { l.follow(ctx, kind, "", busyInterval) })
	}
	for _, kind := range ownedKinds {
		group.Go(func() { l.follow(ctx, kind, "app.kubernetes.io/name in (kvstore,kvstore-kafka)", 3*idleInterval) })
	}
	for key, _ := l.queue.Get(); ctx.Err() == nil; key, _ = l.queue.Get() {
		group.Go(func() { l.take(ctx, key) })
	}
}

func (l *loop) take(parent context.Context, key types.NamespacedName) {
	defer l.queue.Done(key)
	ctx, cancel := context.WithTimeout(parent, passTimeout)
	defer cancel()
	begin := time.Now()
	isBusy, err := l.Reconcile(ctx, key)
	isFailed := err != nil && !apierrors.IsConflict(err)
	metrics.PassSeconds.Add("", time.Since(begin).Seconds())
	metrics.Passes.Add(metrics.Labels("failed", fmt.Sprint(isFailed)), 1)
	if isFailed {
		slog.Warn("pass failed", "cluster", key.String(), "error", err)
	}
	l.mutex.Lock()
	if _, isNamed := l.sums[key]; isNamed && (isBusy || apierrors.IsConflict(err)) {
		l.queue.AddAfter(key, busyInterval)
	} else if isNamed {
		l.queue.AddAfter(key, idleInterval)
	}
	l.mutex.Unlock()
	select {
	case <-parent.Done():
	case <-time.After(passGap):
	}
}

// follow lists a kind again after `retry` if its watch fails, and so polls where watching is forbidden.
// An informer would back off for up to a minute.
func (l *loop) follow(ctx context.Context, kind kube.Kind, selector string, retry time.Duration) {
	isResource, warned := slices.Contains(resourceKinds, kind), ""
	answered := func(isList bool, err error) {
		if isList && isResource && (err == nil || kube.IsUnavailable(err)) {
			metrics.Readable.Set(metrics.Labels("kind", kind.Name), one[err == nil])
		}
		if isList && kube.IsUnavailable(err) {
			l.update(kind, nil)
		}
		l.mutex.Lock()
		defer l.mutex.Unlock()
		if err == nil {
			l.readAt[kind] = time.Now().Unix()
			metrics.ListedAt.Set("", float64(min(l.readAt[kube.Clusters], l.readAt[kube.Backups], l.readAt[kube.Schedules])))
		}
	}
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		err := l.Kube.Watch(ctx, kind, selector, func(all []any) { l.update(kind, all) }, answered)
		switch {
		case err == nil || ctx.Err() != nil || err.Error() == warned:
		case apierrors.IsForbidden(err):
			slog.Warn("watching a kind is forbidden until all of k8s/operator/deploy/ is applied", "kind", kind.Name, "error", err)
		case isResource && apierrors.IsNotFound(err):
			slog.Warn("ignoring a kind until all of k8s/operator/deploy/ is applied", "kind", kind.Name, "error", err)
		case !apierrors.IsNotFound(err):
			slog.Warn("cannot watch a kind", "kind", kind.Name, "error", err)
		}
		warned = fmt.Sprint(err)
	}, retry)
}

// update queues the clusters whose objects have changed. The status of a resource does not count, since passes write it.
func (l *loop) update(changed kube.Kind, all []any) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.objects[changed] = all
	sums, owned, ready := map[types.NamespacedName]uint64{}, map[types.NamespacedName]uint64{}, map[string]float64{}
	for kind, objects := range l.objects {
		for _, object := range objects {
			s := object.(*kube.Summary)
			key := types.NamespacedName{Namespace: s.Metadata.Namespace}
			if slices.Contains(ownedKinds, kind) {
				if kind != kube.Deployments { // It names no cluster, and counts for all in the namespace.
					key.Name = s.Metadata.Labels[kube.InstanceLabel]
				}
				owned[key] += maphash.String(seed, s.Metadata.ResourceVersion)
				continue
			}
			key.Name = cmp.Or(s.Spec.Cluster, s.Metadata.Name)
			sums[key] += maphash.String(seed, fmt.Sprintln(s.Metadata.UID, s.Metadata.Generation))
			if kind != kube.Backups {
				// Prometheus sets the label `namespace` to that of the operator.
				labels := metrics.Labels("kind", kind.Name, "resource_namespace", key.Namespace, "name", s.Metadata.Name)
				ready[labels] = one[meta.IsStatusConditionTrue(s.Status.Conditions, "Ready")]
			}
		}
	}
	for key := range sums {
		if sums[key] += owned[key] + owned[types.NamespacedName{Namespace: key.Namespace}]; sums[key] != l.sums[key] {
			l.queue.Add(key)
		}
	}
	l.sums = sums
	metrics.Ready.Replace(ready)
}
