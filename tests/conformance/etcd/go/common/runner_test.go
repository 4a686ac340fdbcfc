// Package common runs etcd's tests of the same name on kvstore, through etcdctl. ./dev copies them here.
package common

import (
	"context"
	"errors"
	"os"
	"testing"

	"go.etcd.io/etcd/tests/v3/framework/config"
	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/framework/interfaces"

	"kvstore/etcdcheck/node"
)

func init() {
	testRunner = runner{}
	clusterTestCases = func() []testCase {
		return []testCase{
			{name: "OneNode", config: config.ClusterConfig{ClusterSize: 1}},
			{name: "ThreeNodes", config: config.ClusterConfig{ClusterSize: 3}},
		}
	}
}

type runner struct{}

func (runner) TestMain(m *testing.M) {
	e2e.BinPath.Etcdctl = os.Getenv("KVSTORE_ETCDCTL")
	os.Exit(m.Run())
}

func (runner) BeforeTest(testing.TB) {}

func (runner) NewCluster(_ context.Context, t testing.TB, options ...config.ClusterOption) interfaces.Cluster {
	return cluster(node.Start(t, config.NewClusterConfig(options...).ClusterSize))
}

type cluster []*node.Node

func (c cluster) Client(options ...config.ClientOption) (interfaces.Client, error) {
	return e2e.NewEtcdctl(e2e.ClientConfig{}, c.Endpoints(), options...)
}

func (c cluster) Endpoints() (urls []string) {
	for _, each := range c {
		urls = append(urls, each.URL)
	}
	return urls
}

func (c cluster) Members() (members []interfaces.Member) {
	for _, each := range c {
		members = append(members, member{each})
	}
	return members
}

func (c cluster) WaitLeader(t testing.TB) int {
	for {
		for i, each := range c.Members() {
			statuses, err := each.Client().Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if statuses[0].Leader == statuses[0].Header.MemberId {
				return i
			}
		}
	}
}

func (cluster) Close() error { return nil }

type member struct{ *node.Node }

func (m member) Client() interfaces.Client {
	client, _ := cluster{m.Node}.Client()
	return client
}

func (member) Start(context.Context) error { return errors.ErrUnsupported }
