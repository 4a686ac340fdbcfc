package kube

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
)

// Summary is all that a watch keeps of an object.
type Summary struct {
	Metadata struct {
		Namespace, Name, UID, ResourceVersion string
		Generation                            int64
		Labels                                map[string]string
	}
	Spec   struct{ Cluster string }
	Status struct{ Conditions []metav1.Condition }
}

func summarize(object any) (any, error) {
	summary := new(Summary)
	encoded, err := json.Marshal(object)
	return summary, cmp.Or(err, json.Unmarshal(encoded, summary))
}

// listFirst makes a reflector begin with a plain list, which needs no right to watch.
type listFirst struct{ *cache.ListWatch }

func (listFirst) IsWatchListSemanticsUnSupported() bool { return true }

// Watch lists the objects with those labels, and follows them until that fails. It gives `changed` the *Summary of each
// after every change. It gives `answered` the result of each request, at least twice a minute.
func (c Client) Watch(ctx context.Context, kind Kind, selector string, changed func([]any), answered func(isList bool, err error)) error {
	resource := schema.FromAPIVersionAndKind(kind.APIVersion, kind.Name).GroupVersion().WithResource(kind.Plural)
	client := dynamic.NewForConfigOrDie(c.Config(time.Minute)).Resource(resource).Namespace(c.Namespace)
	source := listFirst{&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			options.LabelSelector = selector
			list, err := client.List(ctx, options)
			answered(true, err)
			return list, err
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			options.LabelSelector, options.TimeoutSeconds = selector, new(int64(30))
			events, err := client.Watch(ctx, options)
			answered(false, err)
			return events, err
		},
	}}
	store := &cache.UndeltaStore{Store: cache.NewStore(cache.MetaNamespaceKeyFunc, cache.WithTransformer(summarize)), PushFunc: changed}
	return cache.NewNamedReflector(kind.Plural, source, nil, store, 0).ListAndWatchWithContext(ctx)
}
