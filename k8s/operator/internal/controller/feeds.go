package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/authority"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
)

// unchecked ends a status.secretVersion whose key the server has, while its URL or CA may differ.
const unchecked = "?"

type feed struct {
	*task
	spec api.FeedSpec
}

func newFeed(t *task, spec api.FeedSpec) driver { return feed{t, spec} }

func (f feed) fixed() admin.Object {
	s := f.spec
	return admin.Object{"keyspace": s.Keyspace, "prefix": s.Prefix, "expand_clear": s.ExpandClear}.With(admin.Object{
		"start": s.Start, "hold": admin.Span(s.Hold), "hold_bytes": admin.Size(bytesOf(s.HoldBytes)), "collections": s.Collections,
	}.Given())
}

// webhookOptions returns those that the spec gives, and that a resume can change.
func (f feed) webhookOptions() admin.Object {
	webhook := cmp.Or(f.spec.Webhook, &api.Webhook{})
	return admin.Object{"max_body": admin.Size(bytesOf(webhook.MaxBody)), "large_transactions": webhook.LargeTransactions}.Given()
}

// consumer returns the members that say who receives the feed, and the version of a webhook's Secret.
func (f feed) consumer(ctx context.Context) (members admin.Object, version string, err error) {
	reader := f.spec.Reader
	switch kafka := f.spec.Kafka; {
	case f.spec.Webhook != nil:
		secret, err := f.readSecret(ctx, "spec.webhook.secret", f.spec.Webhook.Secret, objects.TokenKey)
		if err != nil {
			return nil, "", err
		}
		return admin.Object{
			"webhook": f.spec.Webhook.URL, "secret": lineOf(secret, objects.TokenKey), "webhook_cacert": lineOf(secret, authority.Trusted),
		}.Given(), fmt.Sprint(versionOf(secret), "/", f.resource.GetGeneration()), nil // The URL may have changed too.
	case f.signer == nil && (reader != "" || kafka != nil && kafka.LoginSecret != ""):
		return nil, "", because("Refused", "the cluster %s has no logins; remove spec.reader and spec.kafka.loginSecret", f.Cluster)
	case f.signer == nil:
		return nil, "", nil
	case kafka != nil && kafka.LoginSecret == "":
		return nil, "", because("BadSecret", "the connector needs a login; set spec.kafka.loginSecret to the Secret of a KVStoreUser")
	case kafka != nil:
		secret, err := f.readSecret(ctx, "spec.kafka.loginSecret", kafka.LoginSecret, objects.UserKey, objects.PasswordKey, authority.Trusted)
		if err != nil {
			return nil, "", err
		}
		reader = string(secret.Data[objects.UserKey])
	}
	return admin.Object{"reader": cmp.Or(reader, operatorUser)}, "", nil
}

func (f feed) create(ctx context.Context) error {
	consumer, version, err := f.consumer(ctx)
	if err == nil {
		err = f.change(ctx, "Create", http.MethodPut, f.path, f.fixed().Given().With(consumer).With(f.webhookOptions()))
	}
	if err == nil {
		f.status.SecretVersion = version
	}
	return err
}

func (f feed) update(ctx context.Context, shown admin.Object) error {
	wanted := f.fixed().With(admin.Object{"webhook": f.spec.Webhook != nil})
	if err := f.checkFixed(wanted, shown.With(admin.Object{"webhook": shown["webhook_host"] != nil})); err != nil {
		return err
	}
	// A lost feed is also why its connector fails, so the feed's reason goes first.
	return errors.Join(f.updateDelivery(ctx, shown), f.updateConnector(ctx))
}

func (f feed) updateDelivery(ctx context.Context, shown admin.Object) error {
	state := shown.Text("state")
	if state == "lost" {
		return because("Lost", "%s; `kvstore feed reset %s` starts it again", shown.Text("last_error"), f.Name)
	}
	if f.spec.Paused {
		return f.pause(ctx, state)
	}
	consumer, version, err := f.consumer(ctx)
	if err != nil {
		return err
	}
	changes := admin.Object{"reader": consumer.Text("reader")}.With(f.webhookOptions()).Unlike(shown).Given()
	isNewSecret := f.spec.Webhook != nil && version != strings.TrimSuffix(f.status.SecretVersion, unchecked)
	if isNewSecret {
		changes["secret"] = consumer.Text("secret")
		changes = changes.With(admin.Object{"keep_old_secret": admin.Span(f.spec.Webhook.KeepOldSecret)}.Given())
	}
	// A receiver pauses its webhook with the status 410.
	if trouble := shown.Text("last_error"); state == "paused" && trouble != "" && len(changes) == 0 {
		return because("Failing", "the webhook is paused after an error: %s; `kvstore feed resume %s` retries it", trouble, f.Name)
	}
	if state == "paused" || len(changes) > 0 {
		if err := f.change(ctx, "Resume", http.MethodPost, f.path+"/resume", changes); err != nil {
			return err
		}
	}
	if f.spec.Webhook != nil && version != f.status.SecretVersion {
		f.status.SecretVersion = version + unchecked
		if err := f.updateDestination(ctx, shown, consumer); err != nil {
			return err
		}
		f.status.SecretVersion = version
	}
	if state == "failing" {
		return because("Failing", "the server retries the webhook: %s", shown.Text("last_error"))
	}
	return nil
}

// updateDestination changes a webhook's URL and CA. The server shows neither, but refuses a repeated creation if they differ.
func (f feed) updateDestination(ctx context.Context, shown, consumer admin.Object) error {
	holdBytes, _ := shown["hold_bytes"].(float64)
	present := admin.Object{
		"start": shown.Text("start"), "hold": shown.Text("hold"), "hold_bytes": admin.Size(holdBytes), "collections": shown.Text("collections"),
	}
	_, err := f.node.Send(ctx, http.MethodPut, f.path, present.With(f.fixed()).Given().With(consumer))
	if !admin.HasStatus(err, http.StatusConflict) {
		return err
	}
	// Version 0.3.0 does not show this option, and cannot change a URL.
	if shown["max_body"] == nil {
		return because("Immutable", "%v; restore the webhook's URL and ca.crt, or upgrade the cluster to 0.4.0", err)
	}
	return f.change(ctx, "Resume", http.MethodPost, f.path+"/resume", consumer)
}

// pause serves feeds and links. Their other changes wait, since the server takes those only with a resume.
func (t *task) pause(ctx context.Context, state string) error {
	if state != "paused" {
		if err := t.change(ctx, "Pause", http.MethodPost, t.path+"/pause", nil); err != nil {
			return err
		}
	}
	return because("Paused", "spec.paused is true")
}

// connectorUsers returns the names with which the connector logs in.
func (f feed) connectorUsers(ctx context.Context) (users []string, err error) {
	sasl := cmp.Or(f.spec.Kafka.SASL, &api.SASL{})
	for _, each := range [][2]string{{"spec.kafka.loginSecret", f.spec.Kafka.LoginSecret}, {"spec.kafka.sasl.secret", sasl.Secret}} {
		if each[1] == "" {
			continue
		}
		secret, err := f.readSecret(ctx, each[0], each[1], objects.UserKey, objects.PasswordKey)
		if err != nil {
			return nil, err
		}
		users = append(users, string(secret.Data[objects.UserKey]))
	}
	return users, nil
}

func (f feed) updateConnector(ctx context.Context) error {
	name := objects.ConnectorName(f.resource)
	if f.spec.Kafka == nil {
		return f.kube.DeleteOwned(ctx, kube.Deployments, name, f.resource)
	}
	users, err := f.connectorUsers(ctx)
	if err != nil {
		return err
	}
	if err := f.kube.Apply(ctx, kube.Deployments, objects.Connector(f.cluster, f.resource, f.Name, f.spec.Kafka, users)); err != nil {
		return err
	}
	live, err := kube.Find[appsv1.Deployment](ctx, f.kube, kube.Deployments, name)
	if err == nil && (live == nil || live.Status.ObservedGeneration < live.Generation ||
		live.Status.UpdatedReplicas == 0 || live.Status.ReadyReplicas == 0) {
		return because("ConnectorNotReady", "see `kubectl logs deployment/%s`, or the events of its pod if it does not start", name)
	}
	return err
}
