package controller

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/authority"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
)

// A failing link may have had its key changed by hand. Sending the key again restarts its transfer, so that is rare.
const resendKeyEvery = 5 * time.Minute

type link struct {
	*task
	spec api.LinkSpec
}

func newLink(t *task, spec api.LinkSpec) driver { return link{t, spec} }

func (l link) fixed() admin.Object {
	s := l.spec
	return admin.Object{
		"direction": s.Direction, "keyspace": s.Keyspace, "prefix": s.Prefix, "remote_keyspace": cmp.Or(s.RemoteKeyspace, s.Keyspace),
	}.With(admin.Object{"keep_deletes": admin.Span(s.KeepDeletes)}.Given())
}

func (l link) settings() admin.Object {
	return admin.Object{
		"to": strings.Join(l.spec.To, ","), "rate": admin.Size(bytesOf(l.spec.Rate)), "clock_skew_max": admin.Span(l.spec.ClockSkewMax),
	}
}

// login returns the members that the server never shows, and the version of their Secret. The server refuses empty ones.
func (l link) login(ctx context.Context) (members admin.Object, version string, err error) {
	if l.spec.RemoteSecret == "" {
		return nil, "", nil
	}
	secret, err := l.readSecret(ctx, "spec.remoteSecret", l.spec.RemoteSecret, objects.TokenKey)
	if err != nil {
		return nil, "", err
	}
	members = admin.Object{"remote_api_key": lineOf(secret, objects.TokenKey), "remote_cacert": lineOf(secret, authority.Trusted)}
	return members.Given(), versionOf(secret), nil
}

// recordLogin comes before the request that sends `login`, so that a crash cannot hide what the link has.
func (l link) recordLogin(ctx context.Context, login admin.Object) error {
	l.status.Credentials = login.Names()
	return l.save(ctx)
}

func (l link) create(ctx context.Context) error {
	login, version, err := l.login(ctx)
	if err != nil {
		return err
	}
	if site, _ := l.node.Find(ctx, "/v1/site"); site["name"] == "" {
		return because("NoSite", "both clusters of a link need a name; set spec.site of the KVStoreCluster %s", l.Cluster)
	}
	if err := l.recordLogin(ctx, login); err != nil {
		return because("StepFailed", "%v", err)
	}
	if err := l.change(ctx, "Create", http.MethodPut, l.path, l.fixed().With(l.settings()).With(login).Given()); err != nil {
		return err
	}
	l.status.SecretVersion = version
	return nil
}

func (l link) update(ctx context.Context, shown admin.Object) error {
	if err := l.checkFixed(l.fixed(), shown); err != nil {
		return err
	}
	state := shown.Text("state")
	if l.spec.Paused && state != "needs-rejoin" {
		return l.pause(ctx, state)
	}
	login, version, err := l.login(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(l.status.Credentials, func(name string) bool { return login[name] == nil }) {
		return because("Immutable", "the cluster can replace a link's key and ca.crt, but not remove them; "+
			"put them back into spec.remoteSecret, or drop the link by hand to have it created again")
	}
	sent, _, _ := strings.Cut(l.status.SecretVersion, "@")
	if state == "retrying" && version != "" {
		sent, version = l.status.SecretVersion, fmt.Sprint(version, "@", time.Now().Truncate(resendKeyEvery).Unix())
	}
	if !l.spec.Paused && (state == "paused" || version != sent || len(l.settings().Unlike(shown)) > 0) {
		held := l.status.Credentials
		if err := l.recordLogin(ctx, login); err != nil {
			return err
		}
		if err := l.change(ctx, "Resume", http.MethodPost, l.path+"/resume", l.settings().With(login)); err != nil {
			if admin.HadNoEffect(err) {
				l.status.Credentials = held
			}
			return err
		}
		l.status.SecretVersion, l.isBusy = version, true
	}
	switch trouble := shown.Text("last_error"); state {
	case "active":
		return nil
	case "paused":
		return because("Waiting", "the link has just been resumed")
	case "copying":
		return because("Copying", "the link is copying the existing keys")
	case "needs-rejoin":
		return because("NeedsRejoin", "%s; choose which data count with `kvstore link rejoin %s`", trouble, l.Name)
	case "clock-ahead":
		return because("ClockAhead", "%s; correct the clocks, or raise spec.clockSkewMax", trouble)
	default:
		return because("Failing", "the link is %s: %s; check spec.to and spec.remoteSecret", state, trouble)
	}
}

// ensureSite names the cluster for links, at either end.
func (p *pass) ensureSite(ctx context.Context) error {
	name := p.cluster.Spec.Site
	if name == "" || p.node == nil {
		return nil
	}
	site, err := p.node.Find(ctx, "/v1/site")
	if err == nil && site.Text("name") != name {
		_, err = p.node.Send(ctx, http.MethodPut, "/v1/site/"+name, nil)
	}
	if err != nil {
		return fmt.Errorf("spec.site: %w", err)
	}
	return nil
}
