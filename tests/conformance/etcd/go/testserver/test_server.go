// Package testserver replaces the one in k8s.io/apiserver, so that its storage tests run on kvstore.
package testserver

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	recorders "k8s.io/apiserver/pkg/storage/testing"

	"kvstore/etcdcheck/node"
)

// NewTestConfig returns settings that the tests may change, and that kvstore does not use.
func NewTestConfig(testing.TB) *embed.Config { return embed.NewConfig() }

// RunEtcd starts one node. The tests expect a client that records its reads.
func RunEtcd(t testing.TB, _ *embed.Config) *kubernetes.Client {
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{node.Start(t, 1)[0].URL}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	lists := recorders.NewKubernetesRecorder(client.Kubernetes)
	client.Kubernetes, client.KV = lists, recorders.NewKVRecorder(client.KV, lists)
	return client
}
