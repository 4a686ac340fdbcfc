package controller

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
	"kvstore.example/kvstore/k8s/operator/internal/metrics"
)

// running is the model with Controller.Run at work. It adds watches, and the rights to list and watch.
type running struct {
	*model
	mayUse  func(verb, plural string) bool
	stop    func()
	log     bytes.Buffer
	lock    sync.Mutex
	streams map[string]chan kube.Fields // by plural
	lists   int                         // of clusters
	passes  int
}

// deployedRights reads deploy/operator.yaml.
func deployedRights() func(verb, plural string) bool {
	var granted []string
	for document := range strings.SplitSeq(string(kubetest.Must(os.ReadFile("../../deploy/operator.yaml"))), "---\n") {
		type rule struct{ Resources, Verbs []string }
		for _, r := range kubetest.Decode[struct{ Rules []rule }](kubetest.Must(yaml.YAMLToJSON([]byte(document)))).Rules {
			for _, plural := range r.Resources {
				for _, verb := range r.Verbs {
					granted = append(granted, verb+" "+plural)
				}
			}
		}
	}
	return func(verb, plural string) bool { return slices.Contains(granted, verb+" "+plural) }
}

// releasedRights are those of release 0.3.
func releasedRights(verb, plural string) bool {
	return verb == "list" && (strings.HasPrefix(plural, "kvstore") || plural == "pods" || plural == "persistentvolumeclaims")
}

// run starts the operator, and returns halfway between two periodic passes.
func (m *model) run(mayUse func(verb, plural string) bool) *running {
	r := &running{model: m, mayUse: mayUse, streams: map[string]chan kube.Fields{}}
	before := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&r.log, nil)))
	ctx, cancel := context.WithCancel(m.t.Context())
	var group sync.WaitGroup
	group.Go(func() {
		Controller{
			Kube:      kubetest.Must(kube.New(&rest.Config{Host: "api.invalid", Transport: r, QPS: -1})).In("test"),
			Transport: func(*tls.Config) http.RoundTripper { return m.mortal(m.answerAsNode) },
		}.Run(ctx)
	})
	r.stop = func() { cancel(); group.Wait() }
	m.t.Cleanup(func() { r.stop(); slog.SetDefault(before) })
	r.pass(idleInterval / 2)
	return r
}

// pass lets virtual time go by, and returns when the operator waits.
func (r *running) pass(duration time.Duration) {
	time.Sleep(duration)
	synctest.Wait()
}

func (r *running) waitFor(what string, limit time.Duration, holds func() bool) {
	r.t.Helper()
	synctest.Wait()
	for end := time.Now().Add(limit); !holds(); r.pass(100 * time.Millisecond) {
		r.expect(time.Now().Before(end), "waited %v for %s", limit, what)
	}
}

func complete(object any) kube.Fields {
	fields := kubetest.Decode[kube.Fields](kubetest.Must(json.Marshal(object)))
	fields["apiVersion"], fields["kind"] = "test/v1", "Thing"
	if metadata, ok := fields["metadata"].(kube.Fields); ok {
		metadata["namespace"] = "test"
	}
	items, _ := fields["items"].([]any)
	for i, item := range items {
		items[i] = complete(item)
	}
	return fields
}

func (r *running) emit(event, plural string, object any) {
	r.lock.Lock()
	defer r.lock.Unlock()
	if stream := r.streams[plural]; stream != nil {
		stream <- kube.Fields{"type": event, "object": complete(object)}
	}
}

func (r *running) change(key, patch string) {
	r.api.Merge(key, "%s", patch)
	r.emit("MODIFIED", path.Dir(key), kubetest.Get[kube.Fields](&r.api, key))
}

func (r *running) remove(key string) {
	object := kubetest.Get[kube.Fields](&r.api, key)
	r.api.Remove(key)
	r.emit("DELETED", path.Dir(key), object)
}

func (r *running) RoundTrip(request *http.Request) (*http.Response, error) {
	_, key, _ := strings.Cut(request.URL.Path, "/namespaces/test/")
	plural, name, _ := strings.Cut(key, "/")
	isList, isWatch := request.Method == http.MethodGet && name == "", request.URL.Query().Has("watch")
	if isWatch && r.mayUse("watch", plural) {
		return r.watch(request, plural), nil
	}
	return r.mortal(func(request *http.Request) (int, any) {
		if isWatch || (isList && !r.mayUse("list", plural)) {
			return http.StatusForbidden, "forbidden"
		}
		if isList && plural == "secrets" {
			r.t.Error("it lists Secrets")
		}
		status, body := r.api.Answer(request)
		switch {
		case isList:
			r.lists += oneIf(plural == "kvstoreclusters")
			body = complete(body)
		case request.Method == http.MethodGet:
			r.passes += oneIf(plural == "kvstoreclusters")
		case status == http.StatusOK:
			r.emit("MODIFIED", plural, body)
		}
		return status, body
	}).RoundTrip(request)
}

func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

func (r *running) watch(request *http.Request, plural string) *http.Response {
	stream := make(chan kube.Fields, 100)
	r.lock.Lock()
	defer r.lock.Unlock()
	r.streams[plural] = stream
	reader, writer := io.Pipe()
	timeout := time.After(kubetest.Must(time.ParseDuration(request.URL.Query().Get("timeoutSeconds") + "s")))
	go func() {
		defer writer.Close()
		for {
			select {
			case event := <-stream:
				_ = json.NewEncoder(writer).Encode(event)
			case <-timeout:
				return
			case <-request.Context().Done():
				return
			}
		}
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: reader}
}

func hasMetric(line string) bool { return strings.Contains(metrics.Text(), line+"\n") }

func TestAChangeStartsAPassAtOnce(t *testing.T) {
	const ofShop = `{"metadata": {"labels": {"app.kubernetes.io/instance": "shop"}}}`
	inModel(t, func(m *model) {
		m.settle()
		r := m.run(deployedRights())

		r.change(clusterKey, `{"spec": {"readyTimeout": "2m0s"}}`)
		r.waitFor("the new spec", 0, func() bool { return m.cluster().Status.ObservedGeneration == m.cluster().Generation })
		r.pass(idleInterval)
		r.remove("services/shop")
		r.waitFor("the Service", 0, func() bool { return m.api.Has("services/shop") })

		for _, change := range [][2]string{
			{podKey(0), ofShop}, {claimKey(0), ofShop}, {"statefulsets/shop", "{}"},
			{"deployments/connector", "{}"}, {"kvstoreschedules/nightly", `{"spec": {"cluster": "shop", "suspend": true}}`},
		} {
			r.pass(idleInterval)
			before := r.passes
			r.change(change[0], change[1])
			r.waitFor("a pass for "+change[0], 0, func() bool { return r.passes > before })
		}
		m.expect(!strings.Contains(r.log.String(), "WARN"), "%s", &r.log)
	})
}

func TestAnIdleClusterIsExaminedByTheClockUntilItIsDeleted(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		r := m.run(deployedRights())
		before := r.passes

		r.change(clusterKey, `{"status": {"readyReplicas": 0}}`)
		r.change("configmaps/other", `{"metadata": {"labels": {"app.kubernetes.io/instance": "other"}}}`)
		r.pass(12 * idleInterval)

		m.expect(r.passes == before+12 && r.lists == 1, "%d passes, %d lists", r.passes-before, r.lists)
		m.expect(hasMetric(fmt.Sprint("timestamp_seconds ", float64(time.Now().Add(-idleInterval/2).Unix()))), "%s", metrics.Text())

		r.remove(clusterKey)
		r.pass(idleInterval)
		before = r.passes
		r.pass(3 * idleInterval)
		m.expect(r.passes == before && !strings.Contains(metrics.Text(), `name="shop"`), "the cluster is not forgotten")
	})
}

func TestConstantChangesMakeOnePassASecond(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		r := m.run(deployedRights())
		before := r.passes

		for range 30 {
			r.change("services/shop", "{}")
			r.pass(99 * time.Millisecond)
		}

		m.expect(r.passes == before+3, "%d passes", r.passes-before)
	})
}

func TestWithTheReleasedRightsItPollsUntilItMayWatch(t *testing.T) {
	inModel(t, func(m *model) {
		m.api.Remove(clusterKey)
		r := m.run(releasedRights)

		m.wish(`"replicas": 3, "image": "old"`)
		r.waitFor("the StatefulSet", busyInterval, func() bool { return m.api.Has("statefulsets/shop") })
		r.pass(4 * idleInterval)
		for _, kind := range []string{"KVStoreCluster", "Pod", "Service"} {
			count := strings.Count(r.log.String(), `forbidden until all of k8s/operator/deploy/ is applied" kind=`+kind+" ")
			m.expect(count == 1, "%d warnings for %s in %s", count, kind, &r.log)
		}
		m.expect(hasMetric(`readable{kind="KVStoreCluster"} 1`), "%s", metrics.Text())

		r.mayUse = deployedRights()
		r.waitFor("the watches", time.Minute, func() bool { return r.streams["kvstoreclusters"] != nil && r.streams["services"] != nil })
	})
}

func TestMetricsShowMissingDefinitionsAndRights(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusForbidden} {
		inModel(t, func(m *model) {
			m.absent = map[string]int{"kvstorelinks": status, "servicemonitors": status}
			m.settle()
			r := m.run(deployedRights())
			for _, line := range []string{`readable{kind="KVStoreLink"} 0`, `readable{kind="KVStoreUser"} 1`, `name="shop"} 1`, "leader 1"} {
				m.expect(hasMetric(line), "no %s in %s", line, metrics.Text())
			}

			m.absent = nil

			r.waitFor("the links", busyInterval, func() bool { return hasMetric(`readable{kind="KVStoreLink"} 1`) })
		})
	}
}

func TestRunEndsOnlyAfterItsPasses(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		r := m.run(deployedRights())
		rights, isInPass := r.mayUse, false
		r.mayUse = func(verb, plural string) bool {
			if plural == "persistentvolumeclaims" && !isInPass {
				isInPass = true
				time.Sleep(time.Second)
				isInPass = false
			}
			return rights(verb, plural)
		}
		r.change("services/shop", "{}")
		r.waitFor("a pass", 0, func() bool { return isInPass })

		r.stop()

		m.expect(!isInPass && hasMetric("leader 0"), "a pass goes on")
	})
}
