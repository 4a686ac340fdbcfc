package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
)

type schema struct {
	Properties map[string]schema
	Items      *schema
}

func compare(t *testing.T, path string, kind reflect.Type, s schema) {
	for kind.Kind() == reflect.Pointer || kind.Kind() == reflect.Slice {
		kind = kind.Elem()
	}
	if kind.Kind() != reflect.Struct || strings.HasPrefix(kind.PkgPath(), "k8s.io/") {
		return
	}
	properties := cmp.Or(s.Items, &s).Properties
	for _, field := range reflect.VisibleFields(kind) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" || len(field.Index) > 1 && kind.Field(field.Index[0]).Type != reflect.TypeFor[Target]() {
			continue
		}
		if _, ok := properties[name]; !ok && !field.Anonymous {
			t.Errorf("the definitions lack %s.%s", path, name)
		}
		compare(t, path+"."+name, field.Type, properties[name])
		delete(properties, name)
	}
	for name := range properties {
		t.Errorf("the types lack %s.%s", path, name)
	}
}

func TestTypesAndDefinitionsHaveTheSameFields(t *testing.T) {
	documents := bytes.Split(kubetest.Must(os.ReadFile("../../deploy/definitions.yaml")), []byte("\n---\n"))
	var list struct{ Items []json.RawMessage }
	if err := yaml.Unmarshal(kubetest.Must(os.ReadFile("../../deploy/resources.yaml")), &list); err != nil {
		t.Fatal(err)
	}
	for _, item := range list.Items {
		documents = append(documents, item)
	}
	for i, value := range []any{
		Cluster{}, Backup{}, Schedule{}, Resource[KeyspaceSpec]{}, Resource[UserSpec]{}, Resource[FeedSpec]{}, Resource[LinkSpec]{},
	} {
		type version struct {
			Schema struct{ OpenAPIV3Schema schema }
		}
		var definition struct{ Spec struct{ Versions []version } }
		if err := yaml.Unmarshal(documents[i], &definition); err != nil {
			t.Fatal(err)
		}
		compare(t, fmt.Sprintf("%T", value), reflect.TypeOf(value), definition.Spec.Versions[0].Schema.OpenAPIV3Schema)
	}
}
