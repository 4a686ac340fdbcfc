package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/plan"
)

const objectFinalizer = "kvstore.io/delete-object"

// condition is an error with its own reason for the status.
type condition plan.Note

func (c condition) Error() string { return c.Message }

func because(reason, format string, values ...any) error {
	return condition{reason, fmt.Sprintf(format, values...)}
}

func noteOf(err error) plan.Note {
	if err == nil {
		return plan.Note{}
	}
	known := condition{Reason: "StepFailed"}
	errors.As(err, &known)
	return plan.Note{Reason: known.Reason, Message: err.Error()}
}

// driver is the part of the loop that differs between keyspaces, users, feeds and links.
type driver interface {
	// find returns the object as the server shows it, or nil.
	find(context.Context) (admin.Object, error)
	// create fails with a condition only before it has sent its request.
	create(context.Context) error
	// update makes the object match the spec. Its error is why the resource is not ready.
	update(ctx context.Context, shown admin.Object) error
	// remove succeeds also if the object is gone.
	remove(context.Context) error
}

// task is one pass over one resource.
type task struct {
	*pass
	api.Target
	kind     kube.Kind
	resource metav1.Object
	status   *api.ResourceStatus
	stored   api.ResourceStatus
	path     string // of the object in the server's API
}

// tendResources serves the resources that name the cluster, which may not exist. Later kinds refer to earlier ones.
func (p *pass) tendResources(ctx context.Context, cluster string) error {
	return errors.Join(
		tendKind(ctx, p, cluster, kube.Keyspaces, "/v1/keyspaces/", newKeyspace),
		tendKind(ctx, p, cluster, kube.Users, "/v1/security/users/", newUser),
		tendKind(ctx, p, cluster, kube.Feeds, "/v1/feeds/", newFeed),
		tendKind(ctx, p, cluster, kube.Links, "/v1/links/", newLink))
}

func tendKind[S api.Spec](ctx context.Context, p *pass, cluster string, kind kube.Kind, path string, newDriver func(*task, S) driver) error {
	resources, err := kube.List[*api.Resource[S]](ctx, p.kube, kind, "")
	if kube.IsUnavailable(err) {
		return nil
	}
	var tasks []*task
	drivers := map[*task]driver{}
	for _, r := range resources {
		if t := (&task{pass: p, Target: r.Spec.Common(), kind: kind, resource: r, status: &r.Status}); t.Cluster == cluster {
			t.Name = cmp.Or(t.Name, r.Name)
			t.path = path + url.PathEscape(t.Name)
			t.remember()
			tasks, drivers[t] = append(tasks, t), newDriver(t, r.Spec)
		}
	}
	// Owners go first, so that an older resource never takes an object from them.
	rank := map[bool]int{true: -1}
	slices.SortFunc(tasks, func(a, b *task) int {
		return cmp.Or(rank[a.isOwner()]-rank[b.isOwner()], byAge(a.resource, b.resource))
	})
	owners := map[string]string{}
	for _, t := range tasks {
		err = errors.Join(err, t.tend(ctx, drivers[t], owners[t.Name]))
		if t.isOwner() && owners[t.Name] == "" {
			owners[t.Name] = t.resource.GetName()
		}
	}
	return err
}

func (t *task) isOwner() bool {
	return t.cluster != nil && t.status.OwnedIn != "" && t.status.OwnedIn == t.cluster.Status.ClusterID
}

// tend puts what goes wrong into the status. `rival` is another resource that owns the object.
func (t *task) tend(ctx context.Context, d driver, rival string) error {
	var err error
	if t.resource.GetDeletionTimestamp() == nil {
		err = t.converge(ctx, d, rival)
	} else if err = t.release(ctx, d, rival); err == nil {
		return nil
	}
	if apierrors.IsConflict(err) {
		return err
	}
	setCondition(&t.status.Conditions, t.resource.GetGeneration(), "Ready", truth(err == nil), noteOf(err))
	return t.save(ctx)
}

func (t *task) converge(ctx context.Context, d driver, rival string) error {
	if err := t.kube.SetFinalizer(ctx, t.kind, t.resource, objectFinalizer, t.DeletionPolicy == deleteData); err != nil {
		return err
	}
	if err := t.checkCluster(); err != nil {
		return err
	}
	if rival != "" {
		t.status.OwnedIn, t.status.Tables = "", nil
		return because("Duplicate", "the %s %s manages %q; delete this resource, or give it another spec.name", t.kind.Name, rival, t.Name)
	}
	shown, err := d.find(ctx)
	if err != nil {
		return err
	}
	wasOwner := t.isOwner()
	if !wasOwner {
		if shown != nil && !t.Adopt {
			return because("NotOwned", "%q exists, and this resource did not create it; set spec.adopt to true to take it over", t.Name)
		}
		// The record comes first: after a crash, the operator must know the object as its own.
		t.status.OwnedIn, t.status.Tables, t.status.SecretVersion = t.cluster.Status.ClusterID, nil, ""
		if err := t.save(ctx); err != nil {
			return err
		}
	}
	if shown == nil {
		if err := d.create(ctx); err != nil {
			// An earlier pass may have a request under way, so only this pass's record is taken back.
			if !wasOwner && (admin.HadNoEffect(err) || errors.As(err, new(condition))) {
				t.status.OwnedIn = ""
			}
			return err
		}
		if shown, err = d.find(ctx); shown == nil {
			return cmp.Or(err, because("Waiting", "%q was created, and is not visible yet", t.Name))
		}
	}
	return d.update(ctx, shown)
}

// release lets a deleted resource go. Without its cluster there is nothing to wait for.
func (t *task) release(ctx context.Context, d driver, rival string) error {
	finalizers := t.resource.GetFinalizers()
	isDeleting := t.DeletionPolicy == deleteData && slices.Contains(finalizers, objectFinalizer) &&
		!slices.Contains(finalizers, metav1.FinalizerOrphanDependents)
	if isDeleting && t.isOwner() && rival == "" {
		err := t.checkCluster()
		if err == nil {
			err = d.remove(ctx)
		}
		if err != nil {
			return because("DeletionFailed", "%v; to keep %q instead, set spec.deletionPolicy to Retain", err, t.Name)
		}
	}
	return t.kube.SetFinalizer(ctx, t.kind, t.resource, objectFinalizer, false)
}

func (t *task) checkCluster() error {
	isForeign := func(n plan.Node) bool {
		return n.Pod != nil && n.Pod.ClusterID != "" && n.Pod.ClusterID != t.cluster.Status.ClusterID
	}
	switch {
	case t.cluster == nil:
		return because("NoCluster", "spec.cluster: this namespace has no KVStoreCluster %q", t.Cluster)
	case t.node == nil || slices.ContainsFunc(t.world.Nodes, isForeign):
		return because("Waiting", "the cluster %s is paused or not available; see its conditions", t.Cluster)
	}
	return nil
}

func (t *task) find(ctx context.Context) (admin.Object, error) { return t.node.Find(ctx, t.path) }

func (t *task) remove(ctx context.Context) error {
	if err := t.change(ctx, "Delete", http.MethodDelete, t.path, nil); !admin.HasStatus(err, http.StatusNotFound) {
		return err
	}
	return nil
}

// change sends a request to the cluster, and tells of it in an event of the resource.
func (t *task) change(ctx context.Context, step, method, path string, body admin.Object) error {
	response, err := t.node.Send(ctx, method, path, body)
	if err == nil {
		t.announceOn(ctx, t.kind, t.resource, step, strings.TrimSpace(method+" "+path+" "+response.Text("warning")))
	}
	return err
}

// checkFixed compares the options that the server cannot change.
func (t *task) checkFixed(wanted, shown admin.Object) error {
	var differences []string
	for _, name := range wanted.Unlike(shown).Names() {
		present, _ := json.Marshal(cmp.Or(shown[name], ""))
		differences = append(differences, fmt.Sprintf("%s is %s, not %#v", name, present, wanted[name]))
	}
	if differences == nil {
		return nil
	}
	return because("Immutable", "the cluster cannot change these options of %q: %s; correct the spec, or drop it by hand "+
		"to have it created again, which loses what it holds", t.Name, strings.Join(differences, ", "))
}

// readSecret returns a Secret that the spec names in `field`, and that has the `required` keys.
func (t *task) readSecret(ctx context.Context, field, name string, required ...string) (*corev1.Secret, error) {
	secret, err := kube.Find[corev1.Secret](ctx, t.kube, kube.Secrets, name)
	if err != nil {
		return nil, because("StepFailed", "%v", err)
	}
	if secret == nil {
		return nil, because("BadSecret", "%s: this namespace has no Secret %q; create it", field, name)
	}
	for _, key := range required {
		if len(secret.Data[key]) == 0 {
			return nil, because("BadSecret", "%s: the Secret %s needs the key %q", field, name, key)
		}
	}
	return secret, nil
}

// lineOf returns a value without the byte order mark and the line break that a file may have given it.
func lineOf(secret *corev1.Secret, key string) string {
	return strings.TrimSpace(strings.TrimPrefix(string(secret.Data[key]), "\ufeff"))
}

func versionOf(secret *corev1.Secret) string { return secret.Name + "/" + secret.ResourceVersion }

func (t *task) remember() {
	t.stored = *t.status
	t.stored.Conditions, t.stored.Tables = slices.Clone(t.status.Conditions), slices.Clone(t.status.Tables)
}

func (t *task) save(ctx context.Context) error {
	if equality.Semantic.DeepEqual(t.stored, *t.status) {
		return nil
	}
	if err := t.kube.UpdateStatus(ctx, t.kind, t.resource); err != nil {
		return err
	}
	t.remember()
	return nil
}
