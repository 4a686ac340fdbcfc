package kube

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

const (
	// Manager is the operator's name in labels, events and managed fields.
	Manager = "kvstore-operator"
	// ManagerLabel tells the operator's objects from others.
	ManagerLabel = "app.kubernetes.io/managed-by"
	// InstanceLabel names the cluster of an object.
	InstanceLabel = "app.kubernetes.io/instance"

	// appliedAnnotation reveals fields that are no longer wanted.
	appliedAnnotation = "kvstore.io/applied"
)

// Apply makes a server-side apply, unless that would change nothing.
// It refuses to take over an object that the operator did not make for this cluster.
func (c Client) Apply(ctx context.Context, kind Kind, object metav1.Object) error {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return err
	}
	delete(fields, "status")
	wanted := &unstructured.Unstructured{Object: fields}
	wanted.SetAPIVersion(kind.APIVersion)
	wanted.SetKind(kind.Name)
	encoded, err := json.Marshal(wanted)
	if err != nil {
		return err
	}
	wanted.SetAnnotations(labels.Merge(wanted.GetAnnotations(), labels.Set{appliedAnnotation: fmt.Sprintf("%.8x", sha256.Sum256(encoded))}))

	live, err := Find[unstructured.Unstructured](ctx, c, kind, object.GetName())
	switch {
	case err != nil:
		return err
	case live == nil:
	case live.GetLabels()[ManagerLabel] != Manager || live.GetLabels()[InstanceLabel] != object.GetLabels()[InstanceLabel]:
		return fmt.Errorf("the %s %s exists and belongs to something else; give this resource another name", kind.Name, live.GetName())
	case covers(live.Object, wanted.Object):
		return nil
	}
	request := c.rest.Patch(types.ApplyPatchType).Name(object.GetName()).Param("fieldManager", Manager).Param("force", "true")
	return c.write(ctx, request, kind, wanted, wanted)
}

// covers says whether `live` is `wanted` with some more fields, such as defaults.
func covers(live, wanted any) bool {
	switch wanted := wanted.(type) {
	case Fields:
		fields, _ := live.(Fields)
		for name, value := range wanted {
			if !covers(fields[name], value) {
				return false
			}
		}
		return true
	case []any:
		items, _ := live.([]any)
		return slices.EqualFunc(items, wanted, covers)
	}
	return wanted == nil || live == wanted
}
