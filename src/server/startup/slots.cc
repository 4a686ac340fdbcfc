#include "server/startup/slots.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include "config/peer_list.h"
#include "posix/key_file.h"
#include "posix/runtime.h"
#include "server/advertised.h"
#include "server/startup/folder_facts.h"
#include "server/startup/rejoin.h"

namespace kvstore::server {
namespace {

constexpr int kSlotsMax = 256;
constexpr const char* kAddressSuffix = ".address";

std::vector<std::filesystem::path> paths_in(const std::string& root) {
    std::vector<std::filesystem::path> paths;
    std::error_code error;
    for (std::filesystem::directory_iterator at(root, error), end; !error && at != end;
         at.increment(error)) {
        if (at->path().filename() != "lost+found") {
            paths.push_back(at->path());
        }
    }
    std::ranges::sort(paths);
    return paths;
}

bool is_of_a_cluster(const std::string& folder) {
    const FolderFacts facts = load_folder_facts(folder);
    return facts.is_member || facts.is_damaged;
}

Status check_slot_settings(const NodeOptions& config) {
    std::string wrong;
    if (expects_others(config)) {
        wrong =
            "nodes find each other in the data directory; remove join, peers and initial_cluster";
    } else if (config.learner && !config.given.contains("id")) {
        wrong = "a learner must not take a member's slot; give it an --id, such as gateway";
    } else if (config.id.contains('.')) {
        wrong = "the id is used as a directory name; write it without a dot";
    } else if (config.peer_addr.port == 0) {
        wrong = "other nodes cannot find port 0; give --peer-addr a port";
    } else if (!load_folder_facts(config.data_dir).owner.empty()) {
        wrong = config.data_dir + " is the data directory of one node; use an empty one";
    }
    return wrong.empty() ? Status() : Status(Code::kInvalidArgument, "slots: " + wrong);
}

std::vector<std::string> slots_to_try(const NodeOptions& config) {
    if (config.given.contains("id")) {
        return {config.id};
    }
    std::vector<std::string> names;
    std::vector<std::string> spare;
    for (int number = 1; number <= kSlotsMax; ++number) {
        const std::string name = "n" + std::to_string(number);
        const std::string folder = config.data_dir + "/" + name;
        (is_of_a_cluster(folder) && !is_marked_as_removed(folder) ? names : spare).push_back(name);
    }
    names.insert(names.end(), spare.begin(), spare.end());
    return names;
}

// As --join takes them. A stale file may name the address that this node has now.
std::string load_slot_addresses(const std::string& root, const std::string& own) {
    std::string list;
    for (const std::filesystem::path& path : paths_in(root)) {
        if (path.extension() != kAddressSuffix) {
            continue;
        }
        const auto address = posix::read_shared_file(path);
        if (address.ok() && *address != own && config::parse_join(*address).ok()) {
            list += (list.empty() ? "" : ",") + *address;
        }
    }
    return list;
}

}  // namespace

Result<std::unique_ptr<env::FileLock>> take_slot(NodeOptions& config) {
    KVSTORE_TRY_OK(check_slot_settings(config));
    const std::string root = config.data_dir;
    const std::vector<std::string> names = slots_to_try(config);
    const bool has_cluster = std::ranges::any_of(paths_in(root), is_of_a_cluster);
    posix::Runtime runtime({.root_directory = root, .use_io_uring = false});
    env::Disk& disk = runtime.env().disk;
    KVSTORE_TRY_OK(runtime.block_on(disk.create_directories("")));
    Status refusal;
    for (const std::string& name : names) {
        auto lock = runtime.block_on(disk.lock(name + ".lock"));
        if (lock.ok()) {
            config.id = name;
            config.data_dir = disk.native_path(name);
            config.must_join = name != "n1" || has_cluster;
        }
        if (lock.status().code() != Code::kConflict) {
            return lock;
        }
        refusal = lock.status();
    }
    return refusal.with_context("no slot is free");
}

Status exchange_slot_addresses(NodeOptions& config) {
    const std::string root = std::filesystem::path(config.data_dir).parent_path();
    const std::string own = advertised_peer(config, config.peer_addr).to_string();
    // A start on a full disk goes on if the address has stayed.
    const auto known = posix::read_shared_file(config.data_dir + kAddressSuffix);
    if (!known.ok() || *known != own) {
        posix::Runtime runtime({.root_directory = root, .use_io_uring = false});
        KVSTORE_TRY_OK(runtime.block_on(
            env::write_file_atomically(&runtime.env().disk, config.id + kAddressSuffix, own)));
    }
    if (config.must_join) {
        config.find_members = std::make_shared<Callback<std::string()>>(
            [root, own] { return load_slot_addresses(root, own); });
        config.join = load_slot_addresses(root, own);
    }
    return {};
}

}  // namespace kvstore::server
