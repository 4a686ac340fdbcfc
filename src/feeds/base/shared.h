// What the parts of this module share on one node.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "access/access.h"
#include "env/worker.h"
#include "feeds/base/row_store.h"
#include "http/proxy_network.h"
#include "kv/kv.h"

namespace kvstore::feeds {

struct Settings {
    std::string allowed_hosts{};  // feeds.allowed_hosts
    std::uint64_t history_bytes_max = 0;
    http::FindVariable find_variable = nullptr;  // for HTTPS_PROXY and NO_PROXY
};

// Any core may add to it.
using Count = std::shared_ptr<std::atomic<std::uint64_t>>;

// What a node knows of the copy of an ordered link. Another node may have changed it since.
struct KnownCopy {
    std::uint64_t applied_chunk = 0;  // the last that this node has applied
    std::optional<CopyStatus> status{};
};

// Runs on  The main core.
struct Shared {
    // Of what this node has done since it started, by the name of the feed or link.
    [[nodiscard]] static Count count_of(std::map<std::string, Count>& counts,
                                        const std::string& name) {
        Count& count = counts[name];
        return count != nullptr ? count : count = std::make_shared<std::atomic<std::uint64_t>>(0);
    }
    [[nodiscard]] env::Env& env() const { return kv.env(); }

    kv::Kv& kv;
    access::Access& access;
    env::Env& outer_env;  // its network has no TLS of the cluster
    const Settings settings;
    RowStore rows{kv};
    std::map<std::string, Count> delivered{};
    std::map<std::string, Count> conflicts{};
    // When the owners of links last called this node. It is stored now and then.
    std::map<std::string, std::uint64_t> contacts_ms{};
    std::map<std::string, KnownCopy> copies{};  // by the name of the link
    // The chunks of ordered links that wait on this node, by the chunk that they follow.
    std::multimap<std::uint64_t, env::Signal*> chunk_waiters{};
};

// For a call that a background job makes.
inline constexpr Duration kCallTimeout = std::chrono::seconds(10);

}  // namespace kvstore::feeds
