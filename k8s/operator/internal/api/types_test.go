package api

import (
	"bytes"
	"cmp"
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
	for i := range kind.NumField() {
		name, _, _ := strings.Cut(kind.Field(i).Tag.Get("json"), ",")
		if _, ok := properties[name]; !ok && !kind.Field(i).Anonymous {
			t.Errorf("the definitions lack %s.%s", path, name)
		}
		compare(t, path+"."+name, kind.Field(i).Type, properties[name])
		delete(properties, name)
	}
	for name := range properties {
		t.Errorf("the types lack %s.%s", path, name)
	}
}

func TestTypesAndDefinitionsHaveTheSameFields(t *testing.T) {
	documents := bytes.Split(kubetest.Must(os.ReadFile("../../deploy/definitions.yaml")), []byte("\n---\n"))
	for i, value := range []any{Cluster{}, Backup{}, Schedule{}} {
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
