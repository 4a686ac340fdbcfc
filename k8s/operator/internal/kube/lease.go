package kube

import (
	"context"
	"errors"
	"log/slog"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// A holder gives up well before a rival takes over. Each measures by its own clock.
const (
	renewEvery    = 3 * time.Second
	giveUpAfter   = 20 * time.Second
	takeOverAfter = 30 * time.Second
)

// ErrLeaseLost means that another operator may be at work.
var ErrLeaseLost = errors.New("the operator could not renew its lease")

type candidate struct {
	client      Client
	name        string
	seenVersion string
	seenAt      time.Time
}

// Lead waits for the operator's lease, and runs `work` while it holds it.
func (c Client) Lead(parent context.Context, name string, work func(context.Context)) error {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	me := candidate{client: c, name: name}
	var expiry *time.Timer
	for ctx.Err() == nil {
		deadline := time.Now().Add(giveUpAfter)
		holds, err := me.tryToHold(ctx)
		switch {
		case err != nil:
			slog.Warn("cannot take the lease", "error", err)
		case holds && expiry == nil:
			slog.Info("leading", "name", name)
			expiry = time.AfterFunc(time.Until(deadline), cancel)
			go work(ctx)
		case holds:
			expiry.Reset(time.Until(deadline))
		}
		select {
		case <-ctx.Done():
		case <-time.After(renewEvery):
		}
	}
	if parent.Err() == nil {
		return ErrLeaseLost
	}
	return nil
}

func (c *candidate) tryToHold(ctx context.Context) (bool, error) {
	lease, err := Find[coordinationv1.Lease](ctx, c.client, Leases, Manager)
	if err != nil {
		return false, err
	}
	mine := coordinationv1.LeaseSpec{
		HolderIdentity:       &c.name,
		LeaseDurationSeconds: ptr.To(int32(takeOverAfter.Seconds())),
		RenewTime:            ptr.To(metav1.NowMicro()),
	}
	if lease == nil {
		return true, c.client.Create(ctx, Leases, &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: Manager}, Spec: mine})
	}
	if lease.ResourceVersion != c.seenVersion {
		c.seenVersion, c.seenAt = lease.ResourceVersion, time.Now()
	}
	if ptr.Deref(lease.Spec.HolderIdentity, "") != c.name && time.Since(c.seenAt) < takeOverAfter {
		return false, nil
	}
	lease.Spec = mine
	return true, c.client.Update(ctx, Leases, lease)
}
