// Package election lets one operator work at a time.
package election

import (
	"context"
	"errors"
	"log/slog"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
)

// ErrLeaseLost means that another operator may be at work.
var ErrLeaseLost = errors.New("the operator could not renew its lease")

// Lead waits for the lease, and runs `work` while it holds it. When ctx ends, it waits for `work` and releases the lease.
func Lead(ctx context.Context, client kube.Client, name string, work func(context.Context)) error {
	lock := &resourcelock.LeaseLock{
		LeaseMeta:  metav1.ObjectMeta{Namespace: client.Namespace, Name: kube.Manager},
		Client:     coordinationv1.NewForConfigOrDie(client.Config(5 * time.Second)),
		LockConfig: resourcelock.ResourceLockConfig{Identity: name},
	}
	terms, ended := make(chan context.Context, 1), make(chan struct{})
	// A holder stops at most 5 + 3 + 17 seconds after its last renewal. Operators up to 0.3 always take over after 30.
	// ReleaseOnCancel is off: it releases the lease before the work is told to stop, and delays that.
	go leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock: lock, RetryPeriod: 3 * time.Second, RenewDeadline: 17 * time.Second, LeaseDuration: 30 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(term context.Context) { terms <- term },
			OnStoppedLeading: func() { close(ended) },
		},
	})
	select {
	case term := <-terms:
		slog.Info("leading", "name", name)
		work(term)
		<-ended
	case <-ended:
	}
	if ctx.Err() == nil {
		return ErrLeaseLost
	}
	if record, _, err := lock.Get(context.Background()); err == nil && record.HolderIdentity == name {
		record.HolderIdentity = ""
		slog.Info("releasing the lease", "error", lock.Update(context.Background(), *record))
	}
	return nil
}
