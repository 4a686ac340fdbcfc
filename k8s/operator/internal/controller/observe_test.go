package controller

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestAClaimIsGivenUpOnlyIfItsVolumeIsTiedToADeletedMachine(t *testing.T) {
	term := func(key, values string) string {
		return fmt.Sprintf(`{"matchExpressions": [{"key": %q, "operator": "In", "values": [%s]}]}`, key, values)
	}
	const host, zone = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
	for name, each := range map[string]struct {
		terms     []string
		isGivenUp bool
	}{
		"network volume":            {nil, false},
		"zonal volume":              {[]string{term(zone, `"a"`)}, false},
		"replicated volume":         {[]string{term(host, `"gone", "other"`)}, false},
		"second term":               {[]string{term(host, `"gone"`), term(zone, `"a"`)}, false},
		"disk on another machine":   {[]string{term(host, `"other"`)}, false},
		"local volume":              {[]string{term(host, `"gone"`)}, true},
		"host name is no Node name": {[]string{term(host, `"gone.internal"`)}, true},
		"label of a driver":         {[]string{term("topology.topolvm.io/node", `"gone"`)}, true},
		"field":                     {[]string{strings.Replace(term("metadata.name", `"gone"`), "Expressions", "Fields", 1)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			inModel(t, func(m *model) {
				m.settle()
				m.api.Merge("nodes/other.internal", `{"metadata": {"labels": {%q: "other"}}}`, host)
				m.api.Merge("persistentvolumes/disk", `{}`)
				if each.terms != nil {
					m.api.Merge("persistentvolumes/disk", `{"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [%s]}}}}`,
						strings.Join(each.terms, ","))
				}
				m.api.Merge(claimKey(1), `{"metadata": {"annotations": {%q: "gone"}}, "spec": {"volumeName": "disk"}}`, machineAnnotation)
				m.api.Merge(podKey(1), `{"spec": {"nodeName": null}, "status": {"podIP": null, "containerStatuses": null,
					"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}}`)
				m.isVolumeGone = each.isGivenUp
				time.Sleep(time.Hour)

				if each.isGivenUp {
					m.settle()
					m.expect(m.joins == 4, "want one new member")
					return
				}
				m.steps(5)
				m.expectReason("PodNotReady")
			})
		})
	}
}

func TestASettingThatCannotTakeEffectIsReported(t *testing.T) {
	for _, config := range []string{`{"data_dir": "/a"}`, `{"tls": {"cert": "/a"}}`, `{"http.addr": "127.0.0.1:8080"}`, `{"resp.addr": "[::]:1"}`} {
		inModel(t, func(m *model) {
			m.wish(`"config": ` + config)
			m.step()
			m.expectReason("StepFailed")
		})
	}
}
