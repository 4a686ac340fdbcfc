package controller

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
)

// The keys are plurals without "kvstore", so they are also the paths in the store.
var samples = map[string]string{
	"keyspaces/orders": `"history": "60m", "split": "auto", "compression": "zstd-dict", "tables": [
		{"name": "open", "schema": {"type": "object"}, "indexes": [{"name": "by_day", "fields": ["day"]}]}]`,
	"users/ada":  `"roles": [{"role": "reader", "keyspace": "orders"}]`,
	"feeds/all":  `"keyspace": "orders", "reader": "ada"`,
	"feeds/hook": `"keyspace": "orders", "webhook": {"url": "https://hook.example", "secret": "remote"}`,
	"links/us":   `"keyspace": "orders", "to": ["https://us.example"], "direction": "both", "remoteSecret": "remote", "clockSkewMax": "5s"`,
}

func (m *model) declare(key, fields string) {
	m.api.Merge("kvstore"+key, `{"spec": {"cluster": "shop", %s}}`, fields)
}

func (m *model) declareSamples(policy string) {
	m.wish(`"site": "eu"`)
	m.api.Merge("secrets/remote", `{"data": {"key": "b25lDQo="}}`) // "one" and CRLF
	for key, fields := range samples {
		m.declare(key, fmt.Sprintf(`"deletionPolicy": %q, %s`, policy, fields))
	}
}

func (m *model) resource(key string) *api.Resource[api.Target] {
	return kubetest.Get[api.Resource[api.Target]](&m.api, "kvstore"+key)
}

func (m *model) expectState(key, reason string) {
	m.t.Helper()
	ready := meta.FindStatusCondition(m.resource(key).Status.Conditions, "Ready")
	m.expect(ready != nil && ready.Reason == reason, "want %s for %s, not %+v", reason, key, ready)
}

// discard plays `kubectl delete`.
func (m *model) discard(key string) {
	m.t.Helper()
	m.api.Merge("kvstore"+key, `{"metadata": {"deletionTimestamp": "2000-01-01T00:00:00Z"}}`)
	for passes := 0; len(m.resource(key).Finalizers) > 0; passes++ {
		m.expect(passes < 10, "%s keeps its finalizer", key)
		m.step()
	}
	m.api.Remove("kvstore" + key)
}

func (m *model) secret(name string) *corev1.Secret {
	return kubetest.Get[corev1.Secret](&m.api, "secrets/"+name)
}

func (m *model) expectSamples() {
	m.t.Helper()
	m.settle()
	for key := range samples {
		m.expectState(key, "AsExpected")
	}
	o := m.store.objects
	got := fmt.Sprintln(o["keyspaces/orders"]["history"], o["keyspaces/orders"]["compression"], o["tables/open"]["schema"],
		m.store.below("tables/open/indexes/")[0]["fields"], o["users/ada"]["roles"], o["users/ada"]["disabled"], o["feeds/all"]["reader"],
		o["feeds/all"]["state"], o["feeds/hook"]["secret"], o["links/us"]["to"], o["links/us"]["remote_api_key"], m.store.site)
	const want = "60m zstd-dict map[type:object] [day] [map[keyspace:orders role:reader]] false ada active one https://us.example one eu\n"
	m.expect(got == want, "the cluster has %s", got)
	m.expect(o["users/ada"]["password"] == string(m.secret("ada-login").Data["password"]), "the Secret has another password")
}

// inRounds runs `round` once for each of its writes, with a death after that one. All rounds share one cluster.
func inRounds(t *testing.T, prepare, round func(*model)) {
	inModel(t, func(m *model) {
		m.wish(`"replicas": 1`)
		m.settle()
		prepare(m)
		for fatal := 1; fatal == 1 || fatal <= m.writes; fatal++ {
			m.writes, m.diesAfter = 0, func(write int) bool { return write == fatal }
			round(m)
		}
	})
}

func TestResourcesAreCreatedOnceAndDeletedDespiteADeathAfterEachWrite(t *testing.T) {
	inRounds(t, func(*model) {}, func(m *model) {
		m.declareSamples("Delete")
		m.expectSamples()
		m.expect(slices.Max(slices.Collect(maps.Values(m.store.creations))) == 1, "created again: %v", m.store.creations)

		m.declare("keyspaces/orders", `"tables": null`)
		m.settle()
		for _, key := range slices.Sorted(maps.Keys(samples)) {
			m.discard(key)
		}
		m.expect(len(m.store.objects) == 0 && m.secret("ada-login").DeletionTimestamp != nil, "left over: %v", m.store.objects)
		m.api.Remove("secrets/ada-login")
		clear(m.store.creations)
	})
}

func TestChangesByHandArePutBackDespiteADeathAfterEachWrite(t *testing.T) {
	inRounds(t, func(m *model) {
		m.declareSamples("Retain")
		m.settle()
	}, func(m *model) {
		for path, change := range map[string]admin.Object{
			"keyspaces/orders":           {"history": "5m", "compression": "none"},
			"tables/open":                {"no_schema": true},
			"tables/open/indexes/by_day": {"fields": []any{"month"}},
			"users/ada":                  {"password": "other", "disabled": true, "grant": []any{kube.Fields{"role": "admin", "keyspace": "*"}}},
			"feeds/all":                  {"reader": "bob", "state": "paused"},
			"links/us":                   {"to": "https://other.example"},
		} {
			m.store.write(http.MethodPatch, path, change)
		}
		delete(m.store.objects, "feeds/hook")
		m.store.site = "other"
		m.expectSamples()
	})
}

func TestADeletedResourceKeepsItsObjectWhichThenNeedsAdoption(t *testing.T) {
	inModel(t, func(m *model) {
		m.declareSamples("Retain")
		m.settle()
		password := m.store.objects["users/ada"]["password"]
		for key := range samples {
			m.discard(key)
		}
		m.declareSamples("Delete")
		m.settle()
		for key := range samples {
			m.expectState(key, "NotOwned")
			m.discard(key)
		}

		m.declareSamples("Retain")
		for key := range samples {
			m.declare(key, `"adopt": true`)
		}
		m.expectSamples()
		m.expect(m.store.creations["keyspaces/orders"] == 1 && m.store.objects["users/ada"]["password"] == password, "want the same objects")
	})
}

func TestOnlyOneOfTwoResourcesManagesAnObject(t *testing.T) {
	inModel(t, func(m *model) {
		m.store.create("keyspaces/x", admin.Object{})
		m.declare("keyspaces/older", `"name": "x", "history": "1m", "deletionPolicy": "Delete"`)
		m.settle()
		m.declare("keyspaces/owner", `"name": "x", "history": "2m", "adopt": true`)
		m.settle()
		m.declare("keyspaces/older", `"adopt": true`)
		m.settle()
		m.expectState("keyspaces/older", "Duplicate")
		m.discard("keyspaces/older")
		m.expect(m.store.objects["keyspaces/x"]["history"] == "2m", "want the owner's keyspace")
	})
}

func TestCompressionIsSentOnlyIfItIsSetOrShownAndARefusalOwnsNothing(t *testing.T) {
	inModel(t, func(m *model) {
		m.store.isOld = true
		m.declare("keyspaces/plain", `"split": false, "compression": "default"`)
		m.declare("keyspaces/packed", `"compression": "zstd"`)
		m.steps(12)
		m.expectState("keyspaces/plain", "AsExpected")
		m.expectState("keyspaces/packed", "StepFailed")

		m.store.isOld = false
		m.store.create("keyspaces/packed", admin.Object{})
		m.store.objects["keyspaces/plain"]["compression"] = "lz4"
		m.settle()
		m.expectState("keyspaces/packed", "NotOwned")
		m.expect(m.store.objects["keyspaces/plain"]["compression"] == nil, "want the default again")
	})
}

func TestRefusalsNameTheirReasonAndChangeNothing(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		before := m.secret("shop-admin").ResourceVersion
		m.store.create("keyspaces/ring", admin.Object{"replication": "quorum"})
		m.store.create("tables/theirs", admin.Object{"prefix": "a"})
		cases := map[string][2]string{
			"users/admin":    {`"adopt": true`, "Refused"},
			"users/eve":      {`"secretName": "shop-admin"`, "SecretNotOwned"},
			"keyspaces/ring": {`"adopt": true, "replication": "strong"`, "Immutable"},
			"keyspaces/new":  {`"tables": [{"name": "theirs"}]`, "NotOwned"},
			"links/a":        {`"remoteSecret": "shop-admin"`, "BadSecret"},
			"links/b":        {`"direction": "pull"`, "NoSite"},
			"feeds/a":        {`"kafka": {}`, "BadSecret"},
		}
		for key, each := range cases {
			m.declare(key, each[0])
		}
		m.step()
		for key, each := range cases {
			m.expectState(key, each[1])
		}
		m.expect(len(m.store.objects) == 3 && m.secret("shop-admin").ResourceVersion == before, "changed: %v", m.store.objects)
	})
}

func TestDeletionWaitsForAPausedClusterButNotForAMissingOrAnotherOne(t *testing.T) {
	inModel(t, func(m *model) {
		m.declareSamples("Delete")
		m.settle()
		m.api.Merge("kvstorefeeds/all", `{"status": {"ownedIn": "another"}}`)
		m.discard("feeds/all")

		m.wish(`"paused": true`)
		m.api.Merge("kvstorekeyspaces/orders", `{"metadata": {"deletionTimestamp": "2000-01-01T00:00:00Z"}}`)
		m.step()
		m.expectState("keyspaces/orders", "DeletionFailed")

		m.api.Remove(clusterKey)
		m.discard("keyspaces/orders")
		m.expectState("users/ada", "NoCluster")
		m.expect(m.store.objects["keyspaces/orders"] != nil && m.store.objects["feeds/all"] != nil, "want both kept")
	})
}

func TestNewSecretsReachTheClusterAndStatesAreReported(t *testing.T) {
	inModel(t, func(m *model) {
		m.declareSamples("Retain")
		m.settle()
		m.api.Merge("secrets/remote", `{"data": {"key": "dHdv"}}`)
		m.api.Merge("secrets/ada-login", `{"data": {"password": "dHdv"}}`)
		m.settle()
		o := m.store.objects
		m.expect(fmt.Sprint(o["links/us"]["remote_api_key"], o["feeds/hook"]["secret"], o["users/ada"]["password"]) == "twotwotwo", "%v", o)

		o["feeds/hook"]["state"], o["feeds/hook"]["last_error"] = "paused", "410"
		m.step()
		m.expectState("feeds/hook", "Failing")
		m.expect(o["feeds/hook"]["state"] == "paused", "the receiver wants no more")

		o["links/us"]["state"], o["links/us"]["remote_api_key"], o["feeds/all"]["state"] = "retrying", "by hand", "lost"
		m.declare("feeds/hook", `"webhook": {"url": "https://other.example"}`)
		m.step()
		m.expectState("links/us", "Failing")
		m.expectState("feeds/all", "Lost")
		m.expectState("feeds/hook", "Immutable")
		m.expect(o["links/us"]["remote_api_key"] == "two", "want the key sent again")

		m.declare("links/us", `"paused": true`)
		m.step()
		m.expect(o["links/us"]["state"] == "paused", "want a pause")
	})
}

func TestAFeedRunsItsConnectorAsItsReader(t *testing.T) {
	inModel(t, func(m *model) {
		const key = "deployments/out-kafka"
		m.declare("users/ada", `"roles": []`)
		m.declare("feeds/out", `"kafka": {"image": "i", "brokers": ["b:1"], "topic": "t", "loginSecret": "ada-login"}`)
		m.settle()
		m.expectState("feeds/out", "ConnectorNotReady")
		m.expect(m.store.objects["feeds/out"]["reader"] == "ada", "want the Secret's user as the reader")

		m.api.Merge(key, `{"status": {"observedGeneration": 1, "updatedReplicas": 1, "readyReplicas": 1}}`)
		m.settle()
		m.expectState("feeds/out", "AsExpected")

		m.declare("feeds/out", `"kafka": null`)
		m.settle()
		m.expect(kubetest.Get[appsv1.Deployment](&m.api, key).DeletionTimestamp != nil, "the connector goes on")
	})
}

func TestMissingDefinitionsAndRightsHoldUpNoCluster(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusForbidden} {
		inModel(t, func(m *model) {
			m.absent = map[string]int{"kvstorekeyspaces": status, "kvstorelinks": status, "servicemonitors": status, "/certificates": status}
			m.settle()

			m.wish(`"metrics": {"serviceMonitor": true}, "replicas": 4`)
			m.steps(5)
			m.expectReason("StepFailed")
			m.expect(m.joins == 4, "want a fourth member")
		})
	}
}

func TestVolumesGrowOncePerFillingUpToTheLimitAndNeverShrink(t *testing.T) {
	inModel(t, func(m *model) {
		m.diesAfter = func(int) bool { return true }
		m.settle()
		expectSizes := func(want string) {
			m.t.Helper()
			for i := range m.cluster().Spec.Replicas {
				got := m.claim(i).Spec.Resources.Requests.Storage().String()
				m.expect(got == want, "claim %d has %s, not %s", i, got, want)
				m.api.Merge(claimKey(i), `{"status": {"capacity": {"storage": %q}}}`, want)
			}
		}
		expectSizes("1Gi")
		m.wish(`"storage": {"autoGrow": {"at": 80, "max": "2500Mi"}}`)
		m.disk = admin.Disk{Size: 1000 << 20, Free: 201 << 20}
		m.settle()
		expectSizes("1Gi")

		m.disk.Free = 200 << 20
		m.settle()
		expectSizes("2Gi")
		m.wish(`"replicas": 4`) // The nodes still report the old size.
		m.settle()
		expectSizes("2Gi")

		m.disk = admin.Disk{Size: 2000 << 20}
		m.steps(12)
		expectSizes("2500Mi")
		m.steps(3)
		m.expectReason("VolumeAtMax")

		m.wish(`"storage": {"autoGrow": null}`)
		m.settle()
		expectSizes("2500Mi")
	})
}

func TestCertificatesAreRenewedInPlaceIfAsked(t *testing.T) {
	inModel(t, func(m *model) {
		m.diesAfter = func(int) bool { return true }
		m.settle()
		certificateAfter := func(days time.Duration) string {
			time.Sleep(days * 24 * time.Hour)
			m.settle()
			return string(m.secret("shop-node-certificates").Data["shop-2.crt"])
		}
		m.wish(`"tls": {"renewInPlace": true}`)
		first, pod := certificateAfter(0), m.pod(2).CreationTimestamp
		m.expect(certificateAfter(59) == first, "renewed early")
		second := certificateAfter(2)
		m.wish(`"tls": {"extraHosts": ["lb.example"]}`)
		m.expect(second != first && certificateAfter(0) != second, "want a new certificate after 60 days, and for a new host")
		m.expect(m.pod(2).CreationTimestamp == pod, "the pod was replaced")
	})
}
