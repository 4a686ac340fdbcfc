// Package metrics holds the operator's own metrics, and serves them in the text format of Prometheus.
package metrics

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// Metric is a counter or a gauge.
type Metric struct {
	name, help string
	values     map[string]float64 // by Labels
}

var (
	mutex sync.Mutex
	all   []*Metric
)

// The metrics. docs/reference/operator.md lists them too.
var (
	Leader      = add("leader", "1 while this operator holds the lease.")
	ListedAt    = add("last_list_timestamp_seconds", "When the operator last listed all resources, or renewed its watches of them.")
	Readable    = add("kind_readable", "0 if the definition of a kind, or the right to list it, is missing.")
	Ready       = add("resource_ready", "1 if the condition Ready of a resource is true.")
	Passes      = add("passes_total", "Passes over a cluster and its resources.")
	PassSeconds = add("pass_seconds_total", "Time spent in passes.")
	Steps       = add("steps_total", "Changes that the operator has made.")
)

func add(name, help string) *Metric {
	all = append(all, &Metric{"kvstore_operator_" + name, help, map[string]float64{}})
	return all[len(all)-1]
}

// Labels takes names and values in turn. The values are printable ASCII, as all names in Kubernetes are.
func Labels(pairs ...string) string {
	var parts []string
	for pair := range slices.Chunk(pairs, 2) {
		parts = append(parts, fmt.Sprintf("%s=%q", pair[0], pair[1]))
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// Add raises a counter. `labels` is empty or from Labels.
func (m *Metric) Add(labels string, amount float64) {
	mutex.Lock()
	defer mutex.Unlock()
	m.values[labels] += amount
}

// Set gives a gauge its value. `labels` is empty or from Labels.
func (m *Metric) Set(labels string, value float64) {
	mutex.Lock()
	defer mutex.Unlock()
	m.values[labels] = value
}

// Replace sets all series of a gauge, so that those of deleted resources end.
func (m *Metric) Replace(values map[string]float64) {
	mutex.Lock()
	defer mutex.Unlock()
	m.values = values
}

// Text returns all metrics.
func Text() string {
	mutex.Lock()
	defer mutex.Unlock()
	var text strings.Builder
	for _, m := range all {
		kind := "gauge"
		if strings.HasSuffix(m.name, "_total") {
			kind = "counter"
		}
		fmt.Fprintf(&text, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", m.name, m.help, kind)
		for _, labels := range slices.Sorted(maps.Keys(m.values)) {
			fmt.Fprintf(&text, "%s%s %v\n", m.name, labels, m.values[labels])
		}
	}
	return text.String()
}

// Serve is the handler of /metrics.
func Serve(response http.ResponseWriter, _ *http.Request) {
	response.Header().Set("Content-Type", "text/plain; version=0.0.4")
	fmt.Fprint(response, Text())
}
