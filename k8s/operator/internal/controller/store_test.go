package controller

import (
	"io"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
)

// store plays the keyspaces, tables, users, feeds and links of a cluster.
type store struct {
	objects   map[string]admin.Object // by their path below /v1/
	creations map[string]int
	site      string
	isOld     bool // It does not know `compression`.
	isFull    bool // It refuses to create anything.
	resumes   int
}

func refusal(status int) (int, any) {
	return status, kube.Fields{"status": status, "detail": "refused", "effect": "none"}
}

func (s *store) below(prefix string) (list []admin.Object) {
	for path, object := range s.objects {
		if name, ok := strings.CutPrefix(path, prefix); ok && !strings.Contains(name, "/") {
			list = append(list, object.With(admin.Object{"name": name}))
		}
	}
	return list
}

// answer returns the status 0 for requests about other things.
func (s *store) answer(request *http.Request) (int, any) {
	path := strings.TrimPrefix(strings.TrimPrefix(request.URL.Path, "/v1/"), "security/")
	family, name, _ := strings.Cut(path, "/")
	switch {
	case family == "site":
		if name != "" {
			s.site = name
		}
		return http.StatusOK, kube.Fields{"name": s.site}
	case family == "whoami":
		user, password, _ := request.BasicAuth()
		if s.objects["users/"+user].Text("password") != password {
			return refusal(http.StatusUnauthorized)
		}
		return http.StatusOK, kube.Fields{"user": user}
	case !slices.Contains([]string{"keyspaces", "tables", "users", "feeds", "links"}, family):
		return 0, nil
	case request.Method != http.MethodGet:
		body := admin.Object{}
		if text := kubetest.Must(io.ReadAll(request.Body)); len(text) > 0 {
			body = kubetest.Decode[admin.Object](text)
		}
		return s.write(request.Method, path, body)
	case path == "keyspaces":
		return 0, nil
	case name == "":
		list := s.below(family + "/")
		for _, table := range list {
			table["indexes"] = s.below(family + "/" + table.Text("name") + "/indexes/")
		}
		return http.StatusOK, kube.Fields{family: list}
	case s.objects[path] == nil:
		return refusal(http.StatusNotFound)
	}
	return http.StatusOK, s.objects[path]
}

func (s *store) write(method, path string, body admin.Object) (int, any) {
	schema, _ := body["schema"].(kube.Fields)
	hasEmptyText := slices.Contains(slices.Collect(maps.Values(body)), "")
	if body["compression"] != nil && s.isOld || hasEmptyText || schema["multipleOf"] != nil {
		return refusal(http.StatusBadRequest)
	}
	if strings.HasSuffix(path, "/resume") {
		s.resumes++
	}
	if rate, err := strconv.Atoi(body.Text("rate")); err == nil {
		body["rate"] = rate
	}
	if size, err := strconv.Atoi(body.Text("max_body")); err == nil {
		body["max_body"] = size
	}
	for verb, state := range map[string]string{"/pause": "paused", "/resume": "active"} {
		if rest, ok := strings.CutSuffix(path, verb); ok {
			method, path, body["state"] = http.MethodPatch, rest, state
		}
	}
	if method == http.MethodPost {
		path += "/" + body.Text("name")
	}
	object := s.objects[path]
	switch {
	case method == http.MethodPut && object != nil && reflect.DeepEqual(object.With(body), object) && body["hold"] == object["hold"]:
	case method == http.MethodPost || method == http.MethodPut:
		return s.create(path, body)
	case object == nil:
		return refusal(http.StatusNotFound)
	case method == http.MethodDelete:
		delete(s.objects, path)
		for _, index := range s.below(path + "/indexes/") {
			delete(s.objects, path+"/indexes/"+index.Text("name"))
		}
	default:
		s.objects[path] = changed(object, body)
	}
	return http.StatusOK, struct{}{}
}

func (s *store) create(path string, body admin.Object) (int, any) {
	overlaps := func(table admin.Object) bool {
		theirs, ours := table.Text("prefix"), body.Text("prefix")
		return strings.HasPrefix(path, "tables/") && ours != "" && (strings.HasPrefix(theirs, ours) || strings.HasPrefix(ours, theirs))
	}
	switch {
	case s.objects[path] != nil, slices.ContainsFunc(s.below("tables/"), overlaps):
		return refusal(http.StatusConflict)
	case s.isFull:
		return refusal(http.StatusTooManyRequests)
	case len(body.Text("prefix")) > 1024:
		return refusal(http.StatusRequestEntityTooLarge)
	}
	s.objects[path] = body.With(admin.Object{"state": "active", "passwords": 1})
	if strings.Contains(path, "/indexes/") {
		s.objects[path]["state"] = "ready"
	}
	if body["webhook"] != nil {
		s.objects[path]["webhook_host"] = "host"
	}
	s.creations[path]++
	return http.StatusOK, struct{}{}
}

func changed(object, body admin.Object) admin.Object {
	roles, _ := object["roles"].([]any)
	granted, _ := body["grant"].([]any)
	revoked, _ := body["revoke"].([]any)
	object = object.With(body)
	object["roles"] = append(slices.DeleteFunc(roles, func(role any) bool {
		return slices.ContainsFunc(revoked, func(other any) bool { return reflect.DeepEqual(role, other) })
	}), granted...)
	if object["compression"] == "default" {
		delete(object, "compression")
	}
	if body["no_schema"] == true {
		delete(object, "schema")
	}
	return object
}
