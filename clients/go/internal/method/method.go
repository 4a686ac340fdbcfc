// Package method names the methods of the gRPC API.
package method

// The methods that the client calls.
const (
	Get           = "/kvstore.v1.KvService/Get"
	Put           = "/kvstore.v1.KvService/Put"
	Delete        = "/kvstore.v1.KvService/Delete"
	DeleteRange   = "/kvstore.v1.KvService/DeleteRange"
	Scan          = "/kvstore.v1.KvService/Scan"
	Batch         = "/kvstore.v1.KvService/Batch"
	Execute       = "/kvstore.v1.TransactionService/Execute"
	ExecuteAtomic = "/kvstore.v1.TransactionService/ExecuteAtomic"
	Interact      = "/kvstore.v1.TransactionService/Interact"
	Snapshot      = "/kvstore.v1.TransactionService/Snapshot"
	Query         = "/kvstore.v1.QueryService/Query"
	Watch         = "/kvstore.v1.WatchService/Watch"
	GrantLease    = "/kvstore.v1.LeaseService/GrantLease"
	KeepLease     = "/kvstore.v1.LeaseService/KeepLease"
	RevokeLease   = "/kvstore.v1.LeaseService/RevokeLease"
	ListNodes     = "/kvstore.v1.ClusterService/ListNodes"

	ReadFeed        = "/kvstore.v1.FeedService/Read"
	AcknowledgeFeed = "/kvstore.v1.FeedService/Acknowledge"
	Invoke          = "/kvstore.v1.AdminService/Invoke"
)
