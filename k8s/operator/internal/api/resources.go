package api

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Resource describes one object within a cluster: a keyspace, a user, a feed or a link.
type Resource[S Spec] struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              S              `json:"spec"`
	Status            ResourceStatus `json:"status"`
}

// Spec is the spec of any Resource.
type Spec interface{ Common() Target }

// Target names the object, and says what the operator may do with it.
type Target struct {
	Cluster        string `json:"cluster"`
	Name           string `json:"name,omitempty"`
	Adopt          bool   `json:"adopt,omitempty"`
	DeletionPolicy string `json:"deletionPolicy,omitempty"`
}

// Common implements Spec.
func (t Target) Common() Target { return t }

// ResourceStatus records what the resource owns. The operator writes that before it creates the object.
type ResourceStatus struct {
	OwnedIn       string             `json:"ownedIn,omitempty"`
	Tables        []string           `json:"tables,omitempty"`
	SecretVersion string             `json:"secretVersion,omitempty"`
	Credentials   []string           `json:"credentials,omitempty"`
	Conditions    []metav1.Condition `json:"conditions,omitempty"`
}

// KeyspaceSpec is the spec of a KVStoreKeyspace.
type KeyspaceSpec struct {
	Target            `json:",inline"`
	Replication       string             `json:"replication,omitempty"`
	ReplicationFactor int64              `json:"replicationFactor,omitempty"`
	Engine            string             `json:"engine,omitempty"`
	History           string             `json:"history,omitempty"`
	Split             any                `json:"split,omitempty"` // kubectl sends an unquoted `off` as false
	Compression       string             `json:"compression,omitempty"`
	MaxMemory         *resource.Quantity `json:"maxMemory,omitempty"`
	Eviction          string             `json:"eviction,omitempty"`
	Etcd              bool               `json:"etcd,omitempty"`
	ReadQuorum        int64              `json:"readQuorum,omitempty"`
	WriteQuorum       int64              `json:"writeQuorum,omitempty"`
	Grace             string             `json:"grace,omitempty"`
	Tables            []Table            `json:"tables,omitempty"`
}

// Table gives a prefix a name, a schema and indexes.
type Table struct {
	Name      string          `json:"name"`
	Prefix    *string         `json:"prefix,omitempty"` // nil: the name and a colon
	Schema    json.RawMessage `json:"schema,omitempty"`
	SkipCheck bool            `json:"skipCheck,omitempty"`
	Indexes   []Index         `json:"indexes,omitempty"`
}

// Index is an index of a table.
type Index struct {
	Name   string   `json:"name"`
	Fields []string `json:"fields"`
}

// UserSpec is the spec of a KVStoreUser.
type UserSpec struct {
	Target     `json:",inline"`
	Roles      []Role `json:"roles,omitempty"`
	Disabled   bool   `json:"disabled,omitempty"`
	SecretName string `json:"secretName,omitempty"`
}

// Role assigns a role to a user. The server's API has the same fields.
type Role struct {
	Role     string `json:"role"`
	Keyspace string `json:"keyspace,omitempty"`
	Prefix   string `json:"prefix,omitempty"`
}

// FeedSpec is the spec of a KVStoreFeed.
type FeedSpec struct {
	Target      `json:",inline"`
	Keyspace    string             `json:"keyspace,omitempty"`
	Prefix      string             `json:"prefix,omitempty"`
	Start       string             `json:"start,omitempty"`
	Hold        string             `json:"hold,omitempty"`
	HoldBytes   *resource.Quantity `json:"holdBytes,omitempty"`
	ExpandClear bool               `json:"expandClear,omitempty"`
	Collections string             `json:"collections,omitempty"`
	Paused      bool               `json:"paused,omitempty"`
	Reader      string             `json:"reader,omitempty"`
	Webhook     *Webhook           `json:"webhook,omitempty"`
	Kafka       *Kafka             `json:"kafka,omitempty"`
}

// Webhook says where the server sends a feed.
type Webhook struct {
	URL               string             `json:"url"`
	Secret            string             `json:"secret"`
	KeepOldSecret     string             `json:"keepOldSecret,omitempty"`
	MaxBody           *resource.Quantity `json:"maxBody,omitempty"`
	LargeTransactions string             `json:"largeTransactions,omitempty"`
}

// Kafka holds the arguments of kvstore-kafka.
type Kafka struct {
	Image             string                      `json:"image"`
	Brokers           []string                    `json:"brokers"`
	Topic             string                      `json:"topic"`
	LoginSecret       string                      `json:"loginSecret,omitempty"`
	Format            string                      `json:"format,omitempty"`
	Oversize          string                      `json:"oversize,omitempty"`
	PositionsTopic    string                      `json:"positionsTopic,omitempty"`
	AtLeastOnce       bool                        `json:"atLeastOnce,omitempty"`
	AcceptGap         bool                        `json:"acceptGap,omitempty"`
	TLS               bool                        `json:"tls,omitempty"`
	CASecret          string                      `json:"caSecret,omitempty"`
	CertificateSecret string                      `json:"certificateSecret,omitempty"`
	SASL              *SASL                       `json:"sasl,omitempty"`
	Resources         corev1.ResourceRequirements `json:"resources"`
}

// SASL is a login to Kafka.
type SASL struct {
	Mechanism string `json:"mechanism"`
	Secret    string `json:"secret"`
}

// LinkSpec is the spec of a KVStoreLink.
type LinkSpec struct {
	Target         `json:",inline"`
	To             []string           `json:"to"`
	Direction      string             `json:"direction"`
	Keyspace       string             `json:"keyspace,omitempty"`
	Prefix         string             `json:"prefix,omitempty"`
	RemoteKeyspace string             `json:"remoteKeyspace,omitempty"`
	RemoteSecret   string             `json:"remoteSecret,omitempty"`
	KeepDeletes    string             `json:"keepDeletes,omitempty"`
	ClockSkewMax   string             `json:"clockSkewMax,omitempty"`
	Rate           *resource.Quantity `json:"rate,omitempty"`
	Paused         bool               `json:"paused,omitempty"`
}
