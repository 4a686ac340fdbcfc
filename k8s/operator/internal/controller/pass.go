package controller

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/authority"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/plan"
)

const (
	callTimeout  = 15 * time.Second
	operatorUser = "admin"
)

// pass is one look at one cluster.
type pass struct {
	kube     kube.Client
	cluster  *api.Cluster
	saved    api.ClusterStatus
	isBusy   bool
	warnings error // They make the cluster degraded, and hold up no step.

	signer       *authority.Authority // nil without TLS
	signerSecret *corev1.Secret
	trusted      []byte        // the CAs of the nodes' certificates
	uncertified  map[int]error // why a node has no certificate
	claimSize    resource.Quantity
	set          *appsv1.StatefulSet
	pods         map[int]*corev1.Pod
	claims       map[int]*corev1.PersistentVolumeClaim
	http         *http.Client
	anonymous    *http.Client  // has no client certificate
	node         *admin.Client // a node that reaches a majority, or nil
	world        plan.World
}

func newHTTPClient() *http.Client {
	return &http.Client{
		Timeout:       callTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Reconcile makes one pass over a cluster and the resources that name it.
func (c Controller) Reconcile(ctx context.Context, key types.NamespacedName) (isBusy bool, err error) {
	p := &pass{kube: c.Kube.In(key.Namespace), http: newHTTPClient(), anonymous: newHTTPClient()}
	defer p.anonymous.CloseIdleConnections()
	defer p.http.CloseIdleConnections()
	if p.cluster, err = kube.Find[api.Cluster](ctx, p.kube, kube.Clusters, key.Name); err != nil {
		return false, err
	}
	if p.cluster != nil && p.cluster.DeletionTimestamp != nil {
		err = p.finalize(ctx)
		p.cluster = nil // Its resources must not wait for its finalizers.
		return true, errors.Join(err, p.tendResources(ctx, key.Name))
	}
	if p.cluster != nil {
		p.rememberStatus()
		if err := p.tendCluster(ctx, c); err != nil {
			return false, err
		}
	}
	err = errors.Join(p.tendArchive(ctx, key.Name), p.tendResources(ctx, key.Name))
	return p.isBusy, err
}

// tendCluster puts what goes wrong into the status. It fails if it cannot, or has read stale objects.
func (p *pass) tendCluster(ctx context.Context, c Controller) error {
	if p.cluster.Spec.Paused {
		return p.report(ctx, plan.Decision{Degraded: plan.Note{Reason: "Paused", Message: "spec.paused is true"}})
	}
	var decision plan.Decision
	err := p.prepare(ctx, c)
	if err == nil {
		decision, err = p.act(ctx)
		p.warnings = errors.Join(p.warnings, p.ensureSite(ctx), p.ensureMonitor(ctx))
	}
	if apierrors.IsConflict(err) {
		return err
	}
	if note := noteOf(err); note.Reason == waitingForCertificates {
		decision.Progressing, err = note, nil
	}
	decision.Degraded = cmp.Or(noteOf(err), decision.Degraded, noteOf(p.warnings))
	p.isBusy = decision.Progressing.Reason != ""
	return p.report(ctx, decision)
}

func (p *pass) prepare(ctx context.Context, c Controller) (err error) {
	if err := p.setFinalizer(ctx, p.cluster.Spec.DeletionPolicy == deleteData); err != nil {
		return err
	}
	if p.cluster.Spec.Auth.Enabled {
		if err := p.ensureSecrets(ctx); err != nil {
			return err
		}
	}
	if err := p.ensureObjects(ctx); err != nil {
		return err
	}
	var login *tls.Config
	if p.signer != nil {
		if login, err = p.signer.Login(operatorUser, p.cluster.Name, time.Now()); err != nil {
			return err
		}
		login.RootCAs = x509.NewCertPool()
		login.RootCAs.AppendCertsFromPEM(p.trusted)
		anonymous := login.Clone()
		anonymous.Certificates = nil
		p.anonymous.Transport = c.Transport(anonymous)
	}
	p.http.Transport = c.Transport(login)
	return p.observe(ctx)
}

// act decides and does one step. A step that is refused for good, as by a
// storage class that cannot grow, is reported and gives way to the next.
func (p *pass) act(ctx context.Context) (plan.Decision, error) {
	if decision := plan.Decide(p.world); decision.Degraded.Reason == plan.ForeignData {
		p.node = nil
		return decision, nil
	}
	if p.set.Status.ObservedGeneration < p.set.Generation {
		// Until then it is unknown which pods are outdated.
		return plan.Decision{Progressing: plan.Note{Reason: "Working", Message: "the StatefulSet has changed"}}, nil
	}
	var refused []plan.Step
	var refusals error
	for {
		decision := plan.Decide(p.world, refused...)
		if decision == (plan.Decision{}) && refusals == nil {
			return decision, p.renewAuthority(ctx)
		}
		err := p.do(ctx, decision.Step)
		if isRefusal(err) {
			refused, refusals = append(refused, decision.Step), errors.Join(refusals, err)
		} else if err != nil || decision.Action != plan.AskStoppable {
			return decision, errors.Join(err, refusals)
		}
	}
}

// isRefusal says whether a request certainly did nothing, and would fail again.
func isRefusal(err error) bool {
	var problem *admin.Problem
	if errors.As(err, &problem) {
		return problem.Status == http.StatusPreconditionFailed
	}
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || errors.As(err, new(condition))
}
