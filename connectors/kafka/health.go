package main

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// The connector is not ready while a write to Kafka takes longer than this.
const kafkaWaitMax = 5 * time.Second

// health holds the values of /metrics and /readyz. Any goroutine may use it.
type health struct {
	feed       string
	problem    atomic.Pointer[string]
	isStalled  atomic.Bool
	lastCommit atomic.Int64 // Unix time in seconds

	records, bytes, references, commits, retries, gaps atomic.Int64
}

func newHealth(feed string) *health {
	h := &health{feed: feed}
	h.setProblem("starting")
	return h
}

// setProblem takes "" if there is none.
func (h *health) setProblem(text string) { h.problem.Store(&text) }

func (h *health) whyNotReady() string {
	if h.isStalled.Load() {
		return "Kafka does not accept records"
	}
	return *h.problem.Load()
}

// waitForKafka returns the function that ends the wait. The Kafka client retries
// silently, so only the length of a wait reveals an outage.
func (h *health) waitForKafka() func() {
	reported := make(chan struct{})
	timer := time.AfterFunc(kafkaWaitMax, func() {
		slog.Warn("Kafka does not accept records; waiting")
		h.isStalled.Store(true)
		close(reported)
	})
	return func() {
		if !timer.Stop() {
			<-reported
			h.isStalled.Store(false)
		}
	}
}

func (h *health) countCommit(committed tally) {
	h.records.Add(committed.records)
	h.bytes.Add(committed.bytes)
	h.references.Add(committed.references)
	h.commits.Add(1)
	h.lastCommit.Store(time.Now().Unix())
}

// serve listens until the process ends.
func (h *health) serve(address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fatalf(exitUsage, "--http-addr: %v; choose a free host:port", err)
	}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /readyz", h.writeReadiness)
	routes.HandleFunc("GET /metrics", h.writeMetrics)
	server := &http.Server{Handler: routes, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second}
	slog.Info("serving /metrics and /readyz", "address", listener.Addr().String())
	go func() { slog.Error("the HTTP server stopped", "error", server.Serve(listener)) }()
	return nil
}

func (h *health) writeReadiness(w http.ResponseWriter, _ *http.Request) {
	if problem := h.whyNotReady(); problem != "" {
		http.Error(w, problem, http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}

func (h *health) writeMetrics(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	write := func(name, kind, help string, value int64) {
		fmt.Fprintf(w, "# HELP %[1]s %[2]s\n# TYPE %[1]s %[3]s\n%[1]s{feed=%[4]q} %[5]d\n",
			"kvstore_kafka_"+name, help, kind, h.feed, value)
	}
	var ready int64
	if h.whyNotReady() == "" {
		ready = 1
	}
	write("ready", "gauge", "1 if /readyz succeeds, and otherwise 0.", ready)
	write("records_total", "counter", "Changes committed to the topic.", h.records.Load())
	write("bytes_total", "counter", "Bytes of the committed keys and values.", h.bytes.Load())
	write("references_total", "counter", "Oversize records replaced by a reference.", h.references.Load())
	write("commits_total", "counter", "Commits to Kafka.", h.commits.Load())
	write("last_commit_timestamp_seconds", "gauge", "Unix time of the last commit.", h.lastCommit.Load())
	write("retries_total", "counter", "Errors of kvstore or Kafka that were retried.", h.retries.Load())
	write("gaps_total", "counter", "Gaps that --accept-gap allowed.", h.gaps.Load())
}
