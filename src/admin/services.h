// The parts of a node that admin operations act on.
#pragma once

#include <string>

#include "access/access.h"
#include "access/policy_sync.h"
#include "admin/inspector.h"
#include "admin/key_rotation.h"
#include "backup/service.h"
#include "cluster/administration.h"
#include "kv/kv.h"
#include "security/certificate_office.h"

namespace kvstore::feeds {
class Service;
}  // namespace kvstore::feeds

namespace kvstore::admin {

class CommandRunner;
class Monitor;

// Constant while the node runs.
struct NodeFacts {
    std::string node_id;
    std::string cluster_id;
    std::string version;
    std::string durability;
    std::string http_address;
    std::string grpc_address;
    std::string resp_address;
    MonotonicTime started;
    bool has_outside_users = false;  // of tokens or of an LDAP directory
    storage::Compression compression = storage::Compression::kLz4;
};

// A pointer is null if the node lacks that part.
//
// Lifetime  Owned by the node. It and all parts outlive the front ends.
// Runs on   Immutable, so any core may read it. The parts belong to the main core.
struct Services {
    kv::Kv& kv;
    access::Access& access;
    cluster::Administration& cluster;
    NodeFacts node{};
    access::PolicySync* policy_sync = nullptr;
    backup::Service* backups = nullptr;
    security::CertificateOffice* certificates = nullptr;
    KeyRotation* encryption = nullptr;
    Inspector* inspector = nullptr;
    Monitor* monitor = nullptr;
    CommandRunner* commands = nullptr;
    feeds::Service* feeds = nullptr;
};

}  // namespace kvstore::admin
