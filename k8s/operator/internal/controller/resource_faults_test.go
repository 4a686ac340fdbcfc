package controller

import (
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
)

const (
	deleted   = `{"metadata": {"deletionTimestamp": "2000-01-01T00:00:00Z"}}`
	plainLink = `"to": ["https://us.example"], "direction": "both", "clockSkewMax": "5s"`
)

// withSamples starts with one node, and with the samples ready.
func withSamples(t *testing.T, policy string, test func(*model)) {
	inModel(t, func(m *model) {
		m.wish(`"replicas": 1`)
		m.declareSamples(policy)
		m.settle()
		test(m)
	})
}

func TestALinkWithoutACAOrAKeyCanBeChanged(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		m.declare("links/plain", plainLink)
		m.settle()
		for _, key := range []string{"links/us", "links/plain"} {
			m.declare(key, `"to": ["https://other.example"]`)
			m.steps(2)
			m.expectState(key, "AsExpected")
			m.expect(m.store.objects[key]["to"] == "https://other.example", "%s keeps its URL", key)
		}
	})
}

func TestALinkReportsAKeyOrCAThatTheServerCannotRemove(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		m.discard("feeds/hook")
		m.api.Merge("secrets/remote", `{"data": {"ca.crt": "Y2E="}}`)
		m.settle()
		m.api.Merge("secrets/remote", `{"data": {"ca.crt": null}}`)
		m.step()
		m.expectState("links/us", "Immutable")

		delete(m.store.objects, "links/us")
		m.steps(2)
		m.expectState("links/us", "AsExpected")

		m.declare("links/us", `"remoteSecret": null, "to": ["https://other.example"]`)
		m.step()
		m.expectState("links/us", "Immutable")
		m.expect(m.store.objects["links/us"]["to"] == "https://us.example", "the old key goes to the new URL")
	})
}

func TestALinkThatFailsNowAndThenIsRestartedOnceInFiveMinutes(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		m.discard("feeds/hook")
		m.api.Merge("secrets/remote", `{"data": {"ca.crt": "Y2E="}}`)
		m.settle()
		time.Sleep(time.Until(time.Now().Add(resendKeyEvery).Truncate(resendKeyEvery)))
		m.store.resumes = 0
		for _, state := range []string{"retrying", "copying", "retrying", "active", "retrying"} {
			m.store.objects["links/us"]["state"] = state
			m.step()
		}
		m.expect(m.store.resumes == 1, "restarted %d times", m.store.resumes)
	})
}

func TestAWebhookWithAnotherURLIsNotResumedInEachPass(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		m.declare("feeds/hook", `"webhook": {"url": "https://other.example"}`)
		m.steps(5)
		m.expectState("feeds/hook", "Immutable")
		m.expect(m.store.resumes <= 1, "resumed %d times", m.store.resumes)

		m.declare("feeds/hook", `"webhook": {"url": "https://hook.example"}`)
		m.expectSamples()
	})
}

func TestTheURLAndTheOptionsOfAWebhookChangeInPlace(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		m.declare("feeds/hook", `"webhook": {"url": "https://other.example", "maxBody": "100Ki", "largeTransactions": "split", "keepOldSecret": "1h"}`)
		m.steps(5)

		m.expectState("feeds/hook", "AsExpected")
		hook := m.store.objects["feeds/hook"]
		m.expect(hook["webhook"] == "https://other.example" && hook["max_body"] == 102400 && hook["large_transactions"] == "split" &&
			hook["keep_old_secret"] != nil, "%v", hook)
		m.expect(m.store.resumes <= 2 && m.store.creations["feeds/hook"] == 1, "resumed %d times", m.store.resumes)
	})
}

func TestAnAdoptedWebhookKeepsTheOptionsThatItsSpecLeavesOut(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		m.store.create("feeds/old", admin.Object{"webhook": "https://hook.example", "hold": "2d"})
		m.declare("feeds/old", `"adopt": true, "webhook": {"url": "https://hook.example", "secret": "remote"}`)
		m.step()
		m.expectState("feeds/old", "AsExpected")
	})
}

func TestABinaryPrefixIsNotTakenForAllKeys(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		m.store.create("feeds/old", admin.Object{"prefix_base64": "/w=="})
		m.store.create("tables/old", admin.Object{"prefix_base64": "/w=="})
		m.declare("feeds/old", `"adopt": true`)
		m.declare("keyspaces/a", `"adopt": true, "tables": [{"name": "old", "prefix": ""}]`)
		m.step()
		m.expectState("feeds/old", "Immutable")
		m.expect(m.store.objects["tables/old"]["all"] == true, "the table keeps its prefix")
	})
}

func TestAResourceThatIsRefusedAfterADeathOwnsNothing(t *testing.T) {
	for key, spec := range map[string]string{"keyspaces/new": "", "tables/new": `, "tables": [{"name": "new"}]`} {
		t.Run(key, func(t *testing.T) {
			inModel(t, func(m *model) {
				m.settle()
				if spec != "" {
					m.declare("keyspaces/new", `"adopt": false`)
					m.settle()
				}
				m.store.isFull = true
				m.diesAfter = func(int) bool { return strings.HasSuffix(m.lastWrite, "/new/status") }
				m.declare("keyspaces/new", `"deletionPolicy": "Delete"`+spec)
				m.step()
				m.diesAfter = func(int) bool { return false }
				m.step()

				m.store.isFull = false
				m.store.create(key, admin.Object{"prefix": "theirs:"})
				m.step()
				m.expectState("keyspaces/new", "NotOwned")
				m.discard("keyspaces/new")
				m.expect(m.store.objects[key]["prefix"] == "theirs:", "the object that was made by hand is gone")
			})
		})
	}
}

func TestAnObjectThatAnotherResourceNamesIsNotDeleted(t *testing.T) {
	withSamples(t, "Delete", func(m *model) {
		m.declare("keyspaces/renamed", `"name": "orders", "adopt": true`)
		m.api.Merge("kvstorekeyspaces/orders", deleted)
		m.steps(3)
		m.expect(m.store.objects["keyspaces/orders"] != nil, "the keyspace was dropped")
		m.expectState("keyspaces/orders", "DeletionFailed")

		m.declare("keyspaces/orders", `"deletionPolicy": "Retain"`)
		m.discard("keyspaces/orders")
		m.settle()
		m.expectState("keyspaces/renamed", "AsExpected")
		m.expect(m.store.creations["keyspaces/orders"] == 1, "want the same keyspace")
	})
}

func TestATableIsKeptIfItsNewPrefixWouldBeRefused(t *testing.T) {
	for name, fields := range map[string]string{
		"overlap": `"prefix": "theirs:a"`, "all": `"prefix": ""`, "schema": `"prefix": "new:", "schema": {"multipleOf": 2}`,
		"length": fmt.Sprintf(`"prefix": %q`, strings.Repeat("é", 600)),
	} {
		t.Run(name, func(t *testing.T) {
			withSamples(t, "Retain", func(m *model) {
				m.store.create("tables/theirs", admin.Object{"prefix": "theirs:"})
				m.declare("keyspaces/orders", `"tables": [{"name": "open", `+fields+`}]`)
				m.step()
				m.expect(m.store.objects["tables/open/indexes/by_day"] != nil, "the table has lost its schema and its index")
				m.expectState("keyspaces/orders", "StepFailed")

				m.declare("keyspaces/orders", `"tables": [{"name": "open", "prefix": "open:a", "schema": {"type": "array"}}]`)
				m.settle()
				m.expectState("keyspaces/orders", "AsExpected")
				m.expect(m.store.objects["tables/open"]["prefix"] == "open:a", "want the new prefix")
			})
		})
	}
}

func TestAUserIsNeverEnabledWithAReplacedPassword(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		old, hasWorked := m.store.objects["users/ada"]["password"], false
		m.declare("users/ada", `"disabled": true`)
		m.settle()
		m.diesAfter = func(int) bool {
			ada := m.store.objects["users/ada"]
			hasWorked = hasWorked || ada["disabled"] == false && ada["password"] == old
			return false
		}
		m.api.Merge("secrets/ada-login", `{"data": {"password": "dHdvCg=="}}`) // with a line break
		m.declare("users/ada", `"disabled": false`)
		m.step()
		m.expectState("users/ada", "BadSecret")
		m.api.Remove("secrets/ada-login")
		m.expectSamples()
		m.expect(!hasWorked, "the old password has worked again")
	})
}

func TestResourcesDoNotWaitForAClusterThatIsBeingDeleted(t *testing.T) {
	withSamples(t, "Delete", func(m *model) {
		m.api.Merge(clusterKey, `{"metadata": {"finalizers": ["example.com/other"]}}`)
		m.api.Merge(clusterKey, deleted)
		m.discard("keyspaces/orders")
		m.expectState("users/ada", "NoCluster")
	})
}

func TestLinksThatTimeOutHoldUpNoOtherResource(t *testing.T) {
	withSamples(t, "Delete", func(m *model) {
		m.silentPath = "/v1/links/down"
		for i := range int(passTimeout/callTimeout) + 1 {
			m.declare(fmt.Sprint("links/down", i), plainLink)
		}
		m.steps(2)
		m.declare("links/up", plainLink)
		m.steps(2)
		m.expectState("links/up", "AsExpected")
		m.discard("links/up")
	})
}

func TestForeignDataIsLeftAloneWhileTheStatefulSetChanges(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		m.api.Merge(clusterKey, `{"status": {"clusterID": "another"}}`)
		m.wish(`"site": "other", "image": "new"`)
		m.step()
		m.expect(m.store.site == "eu", "the site of a foreign cluster was renamed")
	})
}

func TestAVolumeThatCannotBeExpandedIsReported(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		m.wish(`"storage": {"size": "2Gi"}`)
		m.settle()
		m.api.Merge(claimKey(1), `{"status": {"conditions": [{"type": "ControllerResizeError", "status": "True", "message": "quota"}]}}`)
		m.step()
		m.expectReason("VolumeNotExpanded")
	})
}

func TestAConnectorRestartsForANewUserNameButNotForANewPassword(t *testing.T) {
	withSamples(t, "Retain", func(m *model) {
		generationAfter := func(data string) int64 {
			m.api.Merge("secrets/sasl", `{"data": {%s}}`, data)
			m.settle()
			return kubetest.Get[appsv1.Deployment](&m.api, "deployments/out-kafka").Generation
		}
		m.declare("feeds/out", `"kafka": {"image": "i", "loginSecret": "ada-login", "sasl": {"mechanism": "plain", "secret": "sasl"}}`)
		first := generationAfter(`"username": "b25l", "password": "b25l"`)
		m.expect(generationAfter(`"password": "dHdv"`) == first, "restarted without need")
		m.expect(generationAfter(`"username": "dHdv"`) > first, "the connector keeps the old name")
	})
}
