package controller

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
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
	heir     string // another resource that names the object, and is not being deleted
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
	slices.SortFunc(tasks, func(a, b *task) int { return byAge(a.resource, b.resource) })
	owners, heirs := map[string]*task{}, map[string]string{}
	for _, t := range slices.Backward(tasks) { // The oldest wins.
		if t.isOwner() {
			owners[t.Name] = t
		}
		if t.resource.GetDeletionTimestamp() == nil {
			heirs[t.Name] = t.resource.GetName()
		}
	}
	for _, t := range failingLast(tasks) {
		rival := ""
		if owner := owners[t.Name]; owner != nil && owner != t && owner.isOwner() {
			rival = owner.resource.GetName()
		}
		t.heir = heirs[t.Name]
		err = errors.Join(err, t.tend(ctx, drivers[t], rival))
		if rival == "" {
			owners[t.Name] = t
		}
	}
	return err
}

// failingLast keeps requests that time out from using up each pass before the same resources have had their turn.
func failingLast(tasks []*task) []*task {
	var sound, failing []*task
	for _, t := range tasks {
		failure := "StepFailed"
		if t.resource.GetDeletionTimestamp() != nil {
			failure = "DeletionFailed"
		}
		ready := meta.FindStatusCondition(t.status.Conditions, "Ready")
		if ready != nil && ready.Reason == failure && ready.ObservedGeneration == t.resource.GetGeneration() {
			failing = append(failing, t)
		} else {
			sound = append(sound, t)
		}
	}
	rand.Shuffle(len(failing), func(i, j int) { failing[i], failing[j] = failing[j], failing[i] })
	return append(sound, failing...)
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
		return because("Duplicate", "the %s %s manages %q; delete this resource", t.kind.Name, rival, t.Name)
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
		*t.status = api.ResourceStatus{OwnedIn: t.cluster.Status.ClusterID, Conditions: t.status.Conditions}
		if err := t.save(ctx); err != nil {
			return err
		}
	}
	if shown == nil {
		if err := d.create(ctx); err != nil {
			// A record that stayed would claim whatever a person creates under that name later.
			if (admin.HadNoEffect(err) || errors.As(err, new(condition))) && (!wasOwner || isMissing(ctx, d)) {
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

// isMissing looks again, since a request of an earlier pass may have arrived meanwhile.
func isMissing(ctx context.Context, d driver) bool {
	shown, err := d.find(ctx)
	return shown == nil && err == nil
}

// release lets a deleted resource go. Without its cluster there is nothing to wait for.
func (t *task) release(ctx context.Context, d driver, rival string) error {
	finalizers := t.resource.GetFinalizers()
	isDeleting := t.DeletionPolicy == deleteData && slices.Contains(finalizers, objectFinalizer) &&
		!slices.Contains(finalizers, metav1.FinalizerOrphanDependents)
	if isDeleting && t.isOwner() && rival == "" {
		err := t.checkCluster()
		if t.heir != "" {
			err = fmt.Errorf("the %s %s also names %q, and would have to be deleted too", t.kind.Name, t.heir, t.Name)
		}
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
		return because("NoCluster", "spec.cluster: this namespace has no KVStoreCluster %q, or it is being deleted", t.Cluster)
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
	if binary, _ := base64.StdEncoding.DecodeString(shown.Text("prefix_base64")); len(binary) > 0 {
		shown = shown.With(admin.Object{"prefix": string(binary)})
	}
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
