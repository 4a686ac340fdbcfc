// An object store and a key service that all simulated nodes reach, and that can misbehave.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "backup/base/store_provider.h"
#include "base/random.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation::internal::backups {

// Every URL names the same objects, and every locator another key.
//
// Lifetime  Outlives the nodes that it serves.
class FarStore {
public:
    FarStore(sim::World& world, std::uint64_t seed) : world_(world), random_(seed) {}

    // Takes effect at the next start of each node.
    void serve(Fleet& fleet);

    std::map<std::string, Bytes> objects;
    // Some calls are slow, fail, lose their answer, take effect later, or list old contents.
    bool is_moody = false;
    Status refusal;  // of every put

private:
    class Link;
    class Door;

    sim::World& world_;
    Random random_;
    std::vector<std::string> listed_;
    std::vector<std::unique_ptr<backup::StoreProvider>> doors_;
};

}  // namespace kvstore::simulation::internal::backups
