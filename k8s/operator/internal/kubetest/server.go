// Package kubetest is an API server in memory, for one namespace. It keeps
// resource versions and generations, and neither validates nor selects.
package kubetest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
)

// Server holds objects as JSON, by "PLURAL/NAME".
type Server struct {
	objects map[string][]byte
	version int
}

// Transport answers requests without a network. A nil answer is a broken connection.
type Transport func(*http.Request) (status int, answer any)

// Text is an answer that is not JSON.
type Text string

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	status, answer := t(request)
	if answer == nil {
		return nil, io.ErrClosedPipe
	}
	recorder := httptest.NewRecorder()
	recorder.Header().Set("Content-Type", "application/json")
	recorder.WriteHeader(status)
	if text, isText := answer.(Text); isText {
		Must(recorder.WriteString(string(text)))
	} else {
		Must(recorder.Write(Must(json.Marshal(answer))))
	}
	return recorder.Result(), nil
}

// Client returns a client that calls the transport.
func (t Transport) Client() kube.Client {
	return Must(kube.New(&rest.Config{Host: "api.invalid", Transport: t, QPS: -1})).In("test")
}

// Must panics at an error.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Decode reads JSON.
func Decode[T any](text []byte) (value T) {
	err := json.Unmarshal(text, &value)
	return Must(value, err)
}

// Get returns the object, or nil.
func Get[T any](s *Server, key string) *T {
	if !s.Has(key) {
		return nil
	}
	return Decode[*T](s.objects[key])
}

// Has says whether the object exists.
func (s *Server) Has(key string) bool { return s.objects[key] != nil }

// Remove ends an object at once.
func (s *Server) Remove(key string) { delete(s.objects, key) }

// Merge creates or changes an object by a merge patch, which is formatted first.
func (s *Server) Merge(key, format string, values ...any) {
	s.store(key, merged(s.fields(key), Decode[kube.Fields](fmt.Appendf(nil, format, values...))))
}

func (s *Server) fields(key string) kube.Fields { return ptr.Deref(Get[kube.Fields](s, key), nil) }

func merged(old any, patch kube.Fields) kube.Fields {
	fields, _ := old.(kube.Fields)
	if fields == nil {
		fields = kube.Fields{}
	}
	for name, value := range patch {
		if inner, ok := value.(kube.Fields); ok {
			fields[name] = merged(fields[name], inner)
		} else if fields[name] = value; value == nil {
			delete(fields, name)
		}
	}
	return fields
}

func (s *Server) store(key string, object kube.Fields) {
	type stored struct {
		Metadata metav1.ObjectMeta
		Spec     any
	}
	old := ptr.Deref(Get[stored](s, key), stored{})
	if !reflect.DeepEqual(old.Spec, object["spec"]) {
		old.Metadata.Generation++
	}
	s.version++
	_, name, _ := strings.Cut(key, "/")
	object["metadata"] = merged(object["metadata"], kube.Fields{
		"name": name, "resourceVersion": strconv.Itoa(s.version), "generation": old.Metadata.Generation,
		"creationTimestamp": cmp.Or(old.Metadata.CreationTimestamp, metav1.Now()),
	})
	if s.objects == nil {
		s.objects = map[string][]byte{}
	}
	s.objects[key] = Must(json.Marshal(object))
}

// Answer is a Transport. A DELETE only marks the object, and the test removes it.
func (s *Server) Answer(request *http.Request) (int, any) {
	_, key, isInNamespace := strings.Cut(request.URL.Path, "/namespaces/test/")
	if !isInNamespace {
		key = strings.TrimPrefix(request.URL.Path, "/api/v1/")
	}
	key = strings.TrimSuffix(key, "/status")
	switch {
	case request.Method != http.MethodGet:
		return s.write(request, key)
	case s.Has(key):
		return http.StatusOK, json.RawMessage(s.objects[key])
	case strings.Contains(key, "/"):
		return http.StatusNotFound, "not found"
	}
	var items []json.RawMessage
	for name, object := range s.objects {
		if strings.HasPrefix(name, key+"/") {
			items = append(items, object)
		}
	}
	return http.StatusOK, kube.Fields{"items": items}
}

func (s *Server) write(request *http.Request, key string) (int, any) {
	body := Must(io.ReadAll(request.Body))
	sent, isCreate := Decode[metav1.PartialObjectMetadata](body), request.Method == http.MethodPost
	if isCreate {
		key += "/" + sent.Name
	}
	old := Get[metav1.PartialObjectMetadata](s, key)
	switch {
	case old != nil && (isCreate || (sent.ResourceVersion != "" && sent.ResourceVersion != old.ResourceVersion)):
		return http.StatusConflict, "conflict"
	case request.Method == http.MethodDelete:
		s.Merge(key, `{"metadata": {"deletionTimestamp": %q}}`, time.Now().Format(time.RFC3339))
	case request.Header.Get("Content-Type") == string(types.MergePatchType):
		s.Merge(key, "%s", body)
	default:
		s.store(key, merged(kube.Fields{}, Decode[kube.Fields](body)))
	}
	return http.StatusOK, json.RawMessage(s.objects[key])
}
