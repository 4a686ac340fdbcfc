// Package kube reads and writes typed objects at the API server, without a cache, and watches for changes.
package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
)

// Kind names a kind of object.
type Kind struct{ APIVersion, Name, Plural string }

// The kinds that the operator uses. deploy/operator.yaml grants the rights to them.
var (
	Clusters        = Kind{"kvstore.io/v1alpha1", "KVStoreCluster", "kvstoreclusters"}
	Backups         = Kind{"kvstore.io/v1alpha1", "KVStoreBackup", "kvstorebackups"}
	Schedules       = Kind{"kvstore.io/v1alpha1", "KVStoreSchedule", "kvstoreschedules"}
	Keyspaces       = Kind{"kvstore.io/v1alpha1", "KVStoreKeyspace", "kvstorekeyspaces"}
	Users           = Kind{"kvstore.io/v1alpha1", "KVStoreUser", "kvstoreusers"}
	Feeds           = Kind{"kvstore.io/v1alpha1", "KVStoreFeed", "kvstorefeeds"}
	Links           = Kind{"kvstore.io/v1alpha1", "KVStoreLink", "kvstorelinks"}
	Certificates    = Kind{"cert-manager.io/v1", "Certificate", "certificates"}
	ServiceMonitors = Kind{"monitoring.coreos.com/v1", "ServiceMonitor", "servicemonitors"}
	LinkerdServers  = Kind{"policy.linkerd.io/v1beta2", "Server", "servers"}
	Deployments     = Kind{"apps/v1", "Deployment", "deployments"}
	Claims          = Kind{"v1", "PersistentVolumeClaim", "persistentvolumeclaims"}
	ConfigMaps      = Kind{"v1", "ConfigMap", "configmaps"}
	Events          = Kind{"v1", "Event", "events"}
	Machines        = Kind{"v1", "Node", "nodes"}
	Pods            = Kind{"v1", "Pod", "pods"}
	Secrets         = Kind{"v1", "Secret", "secrets"}
	Services        = Kind{"v1", "Service", "services"}
	Volumes         = Kind{"v1", "PersistentVolume", "persistentvolumes"}
	StatefulSets    = Kind{"apps/v1", "StatefulSet", "statefulsets"}
	NetworkPolicies = Kind{"networking.k8s.io/v1", "NetworkPolicy", "networkpolicies"}
	Budgets         = Kind{"policy/v1", "PodDisruptionBudget", "poddisruptionbudgets"}
)

// Fields is a part of an object, as JSON has it.
type Fields = map[string]any

// Client works in one namespace, or in all of them.
type Client struct {
	rest      *rest.RESTClient
	config    rest.Config
	Namespace string
}

// New returns a client for all namespaces.
func New(config *rest.Config) (Client, error) {
	client, err := rest.UnversionedRESTClientFor(dynamic.ConfigFor(config))
	return Client{rest: client, config: *config}, err
}

// In returns a client for that namespace.
func (c Client) In(namespace string) Client { return Client{c.rest, c.config, namespace} }

// Config returns the settings for another client, whose requests have that timeout.
func (c Client) Config(timeout time.Duration) *rest.Config {
	c.config.Timeout = timeout
	return dynamic.ConfigFor(&c.config)
}

func (c Client) at(request *rest.Request, kind Kind) *rest.Request {
	root := "/api"
	if strings.Contains(kind.APIVersion, "/") {
		root = "/apis"
	}
	return request.AbsPath(root, kind.APIVersion).NamespaceIfScoped(c.Namespace, c.Namespace != "").Resource(kind.Plural)
}

func send(ctx context.Context, request *rest.Request, answer any) error {
	result := request.Do(ctx)
	if err := result.Error(); err != nil || answer == nil {
		return err
	}
	body, _ := result.Raw()
	return json.Unmarshal(body, answer)
}

// Find returns the object, or nil if there is none.
func Find[T any](ctx context.Context, c Client, kind Kind, name string) (*T, error) {
	object := new(T)
	err := send(ctx, c.at(c.rest.Get(), kind).Name(name), object)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s %s: %w", kind.Name, name, err)
	}
	return object, nil
}

// List returns the objects with those labels.
func List[T any](ctx context.Context, c Client, kind Kind, selector string) ([]T, error) {
	var list struct{ Items []T }
	if err := send(ctx, c.at(c.rest.Get(), kind).Param("labelSelector", selector), &list); err != nil {
		return nil, fmt.Errorf("listing %s: %w", kind.Plural, err)
	}
	return list.Items, nil
}

// IsUnavailable says whether the definition of a kind, or the right to use it, is missing.
func IsUnavailable(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) }

// write sends `body`, and gives `object` its new resource version.
func (c Client) write(ctx context.Context, request *rest.Request, kind Kind, object metav1.Object, body any) error {
	encoded, err := json.Marshal(body)
	if err != nil {
		return err
	}
	var stored metav1.PartialObjectMetadata
	if err := send(ctx, c.at(request, kind).Body(encoded), &stored); err != nil {
		return fmt.Errorf("writing %s %s: %w", kind.Name, object.GetName(), err)
	}
	object.SetResourceVersion(stored.ResourceVersion)
	slog.Debug("wrote", "path", request.URL().Path)
	return nil
}

// Create fails if the object exists.
func (c Client) Create(ctx context.Context, kind Kind, object metav1.Object) error {
	return c.write(ctx, c.rest.Post(), kind, object, object)
}

// Update fails if the object has changed since it was read.
func (c Client) Update(ctx context.Context, kind Kind, object metav1.Object) error {
	return c.write(ctx, c.rest.Put().Name(object.GetName()), kind, object, object)
}

// UpdateStatus fails if the object has changed since it was read.
func (c Client) UpdateStatus(ctx context.Context, kind Kind, object metav1.Object) error {
	return c.write(ctx, c.rest.Put().Name(object.GetName()).SubResource("status"), kind, object, object)
}

// Patch merges `fields` into the object. It fails if that has changed since it was read.
func (c Client) Patch(ctx context.Context, kind Kind, object metav1.Object, fields Fields) error {
	if fields["metadata"] == nil {
		fields["metadata"] = Fields{}
	}
	fields["metadata"].(Fields)["resourceVersion"] = object.GetResourceVersion()
	return c.write(ctx, c.rest.Patch(types.MergePatchType).Name(object.GetName()), kind, object, fields)
}

// SetFinalizer adds or removes one finalizer, unless that would change nothing.
func (c Client) SetFinalizer(ctx context.Context, kind Kind, object metav1.Object, finalizer string, isWanted bool) error {
	if slices.Contains(object.GetFinalizers(), finalizer) == isWanted {
		return nil
	}
	finalizers := slices.DeleteFunc(object.GetFinalizers(), func(name string) bool { return name == finalizer })
	if isWanted {
		finalizers = append(finalizers, finalizer)
	}
	object.SetFinalizers(finalizers)
	return c.Patch(ctx, kind, object, Fields{"metadata": Fields{"finalizers": finalizers}})
}

// DeleteOwned deletes the object if it exists and belongs to `owner`.
func (c Client) DeleteOwned(ctx context.Context, kind Kind, name string, owner metav1.Object) error {
	live, err := Find[metav1.PartialObjectMetadata](ctx, c, kind, name)
	if IsUnavailable(err) {
		return nil
	}
	if live == nil || live.DeletionTimestamp != nil || !metav1.IsControlledBy(live, owner) {
		return err
	}
	return c.Delete(ctx, kind, live)
}

// Delete fails if the object has changed since it was read.
func (c Client) Delete(ctx context.Context, kind Kind, object metav1.Object) error {
	options := metav1.NewRVDeletionPrecondition(object.GetResourceVersion())
	return c.write(ctx, c.rest.Delete().Name(object.GetName()), kind, object, options)
}
