package controller

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/authority"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/kubetest"
)

// atEachWrite runs `change` on a settled cluster: once for each of its writes
// with a death after that one, and once with a death after every write.
func atEachWrite(t *testing.T, change func(*model)) {
	for fatal, writes := 1, 1; fatal <= writes && !t.Failed(); fatal++ {
		inModel(t, func(m *model) {
			m.settle()
			m.writes, m.diesAfter = 0, func(write int) bool { return write == fatal }
			change(m)
			writes = m.writes
		})
	}
	inModel(t, func(m *model) {
		m.diesAfter = func(int) bool { return true }
		m.settle()
		change(m)
	})
}

func TestScalingSurvivesADeathAfterEachWrite(t *testing.T) {
	atEachWrite(t, func(m *model) {
		m.wish(`"replicas": 5`)
		m.settle()
		m.wish(`"replicas": 3`)
		m.settle()
	})
}

func TestAnUpgradeSurvivesADeathAfterEachWrite(t *testing.T) {
	atEachWrite(t, func(m *model) {
		m.wish(`"image": "new"`)
		m.settle()
		m.expect(m.finished && m.joins == 3, "want a finished upgrade of the same members")
	})
}

func TestAReplacementSurvivesADeathAfterEachWrite(t *testing.T) {
	atEachWrite(t, func(m *model) {
		m.api.Merge(claimKey(1), `{"status": {"phase": "Lost"}}`)
		m.api.Merge(podKey(1), `{"spec": {"nodeName": null}, "status": null}`)
		m.settle()
		m.expect(m.joins == 4, "want one new member")
	})
}

func TestEachBackupJobRunsOnceDespiteADeathAfterEachWrite(t *testing.T) {
	atEachWrite(t, func(m *model) {
		m.wish(`"backup": {"url": "s3://bucket/", "key": "file:/key"}`)
		m.api.Merge("kvstorebackups/a", `{"spec": {"cluster": "shop"}}`)
		m.api.Merge("kvstorebackups/b", `{"spec": {"cluster": "shop", "restore": {"backup": "a"}}}`)
		m.api.Merge("kvstoreschedules/daily", `{"spec": {"cluster": "shop", "every": "24h", "keep": "7d"}}`)
		m.api.Merge("kvstoreschedules/second", `{"spec": {"cluster": "shop", "every": "24h", "keep": "1d"}}`)
		m.settle()
		m.expect(len(m.archive.Jobs) == 3 && m.archive.Schedule.Is("1d", "7d"), "%+v", m.archive)
		m.expect(kubetest.Get[api.Backup](&m.api, "kvstorebackups/a").Status.Verified, "not verified")

		m.api.Remove("kvstoreschedules/second")
		m.api.Merge("kvstoreschedules/daily", `{"spec": {"suspend": true}}`)
		m.settle()
		m.expect(m.archive.Schedule == nil, "the archive goes on")
	})
}

func TestTheSpecMayChangeBetweenAnyTwoSteps(t *testing.T) {
	for _, wishes := range [][2]string{
		{`"replicas": 3`, `"replicas": 4`},
		{`"replicas": 3`, `"image": "new"`},
		{`"image": "new"`, `"replicas": 3`},
		{`"image": "new"`, `"image": "old", "replicas": 5`},
		{`"image": "broken"`, `"image": "old", "replicas": 3`},
	} {
		// So many steps take one node through its change, and begin with the next.
		for steps := range 14 {
			t.Log(wishes, steps)
			inModel(t, func(m *model) {
				m.wish(`"replicas": 4`)
				m.settle()
				m.wish(wishes[0])
				m.steps(steps)
				m.wish(wishes[1])
				m.settle()
			})
		}
	}
}

func TestCertificatesAreRenewedAfterTwoThirdsOfTheirLife(t *testing.T) {
	inModel(t, func(m *model) {
		ageAfter := func(days time.Duration) time.Duration {
			time.Sleep(days * 24 * time.Hour)
			m.settle()
			return time.Since(m.pod(0).CreationTimestamp.Time)
		}
		files := func() authority.Files { return kubetest.Get[corev1.Secret](&m.api, "secrets/shop-ca").Data }
		m.settle()
		first := files()[authority.Certificate]

		m.expect(ageAfter(59) > time.Hour && ageAfter(2) < time.Hour, "want new pods after 60 days")
		ageAfter(7 * 365)
		announced := files()
		ageAfter(2 * 365)
		second := files()[authority.Certificate]

		m.expect(bytes.Equal(announced[authority.Certificate], first) && !bytes.Equal(second, first), "want a new signer, late")
		m.expect(bytes.Equal(announced[authority.Trusted], slices.Concat(second, first)), "want both trusted beforehand")
	})
}

func TestALostAuthorityIsNotReplaced(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		m.api.Remove("secrets/shop-ca")
		m.step()
		m.expectReason("StepFailed")
		m.expect(!m.api.Has("secrets/shop-ca"), "the nodes would not trust it")
	})
}

func TestAClaimThatCannotGrowHoldsUpNothingElse(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		m.refusedPath = "persistentvolumeclaims/"
		m.wish(`"storage": {"size": "2Gi"}, "replicas": 4`)
		m.steps(5)
		m.expectReason("StepFailed")
		m.expect(m.joins == 4, "want a fourth member")
	})
}

func TestAHelmReleaseOfTheSameNameIsLeftAlone(t *testing.T) {
	inModel(t, func(m *model) {
		m.api.Merge("services/shop", `{"kind": "Service"}`)
		m.api.Merge(claimKey(0), `{}`)
		m.wish(`"deletionPolicy": "Delete"`)
		m.step()
		m.expectReason("StepFailed")

		m.api.Merge(clusterKey, `{"metadata": {"deletionTimestamp": "2000-01-01T00:00:00Z"}}`)
		m.step()
		m.expect(m.claim(0).DeletionTimestamp == nil && len(m.cluster().Finalizers) == 0, "want the claim kept")
	})
}

func TestAnotherClustersServiceIsLeftAlone(t *testing.T) {
	inModel(t, func(m *model) {
		m.api.Merge("services/shop-nodes", `{"kind": "Service", "metadata": {"labels": {%q: %q, %q: "shop-nodes"}}}`,
			kube.ManagerLabel, kube.Manager, kube.InstanceLabel)
		m.step()
		m.expectReason("StepFailed")
	})
}

func TestAnEditedServiceIsPutRightUnlessPaused(t *testing.T) {
	inModel(t, func(m *model) {
		m.settle()
		m.api.Merge("services/shop", `{"spec": {"ports": []}}`)
		for _, isPaused := range []bool{true, false} {
			m.wish(fmt.Sprint(`"paused": `, isPaused))
			m.step()
			ports := kubetest.Get[corev1.Service](&m.api, "services/shop").Spec.Ports
			m.expect((len(ports) == 0) == isPaused, "paused: %v, ports: %v", isPaused, ports)
		}
	})
}

func TestAPausedClusterKeepsItsClaimsWhenItIsDeleted(t *testing.T) {
	inModel(t, func(m *model) {
		m.wish(`"deletionPolicy": "Delete"`)
		m.settle()
		m.wish(`"paused": true`)

		m.api.Merge(clusterKey, `{"metadata": {"deletionTimestamp": "2000-01-01T00:00:00Z"}}`)
		m.step()
		m.step()
		m.expect(m.claim(0).DeletionTimestamp == nil && len(m.cluster().Finalizers) == 1, "want the deletion to wait")
	})
}
