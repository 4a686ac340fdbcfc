#include "feeds/link/compare.h"

#include <utility>

#include "base/hash.h"
#include "collection/restored_header.h"
#include "feeds/read/key_states.h"

namespace kvstore::feeds {
namespace {

// A header has a tag that changes with every write, and an id that differs between sites.
std::uint64_t hash_of(const KeyState& state, const mvcc::Record& record) {
    // Not the date itself, which moves for a TTL if its site's clock is set.
    const std::uint64_t expires = record.expires_at_ms != 0 ? mvcc::kExpiresFlag : 0;
    const std::uint64_t seed = hash64(state.key, expires | static_cast<std::uint64_t>(record.kind));
    return mvcc::is_collection(record.kind)
               ? hash64(collection::restored_header(state.value, /*id=*/1).value_or(Bytes()), seed)
               : hash64(state.value, seed);
}

}  // namespace

std::uint64_t HashedPage::sum() const {
    std::uint64_t all = 0;
    for (const auto& [key, hash] : hashes) {
        all += hash;
    }
    return all;
}

async::Task<Result<HashedPage>> hash_keys(
    kv::Kv* kv, kv::KeyspaceHandle keyspace, Bytes from, Bytes to, std::size_t limit) {
    // So that one request stays short, whatever the keys and values are.
    constexpr std::size_t kBytesPerKey = 4096;
    HashedPage hashed{.hashes = {}, .next = std::move(from)};
    for (std::size_t bytes = 0;
         hashed.next && hashed.hashes.size() < limit && bytes < limit * kBytesPerKey;) {
        const KeyQuery query{.from = *hashed.next, .to = to};
        KVSTORE_CO_TRY(KeyPage page, co_await read_newest_keys(kv, keyspace, query));
        for (KeyState& state : page.keys) {
            const mvcc::Record record = state.record.value_or(mvcc::Record());
            bytes += state.key.size() + state.value.size();
            if (!mvcc::is_lease(record.lease) && !record.has_expired(kv->now_ms())) {
                const std::uint64_t hash = hash_of(state, record);
                hashed.hashes.emplace_back(std::move(state.key), hash);
            }
        }
        hashed.next = std::move(page.next);
    }
    co_return hashed;
}

std::vector<KeyDifference> differences_of(const KeyHashes& own, const KeyHashes& remote) {
    using enum KeyDifference::Kind;
    std::vector<KeyDifference> differences;
    auto here = own.begin();
    auto there = remote.begin();
    while (here != own.end() || there != remote.end()) {
        if (there == remote.end() || (here != own.end() && here->first < there->first)) {
            differences.push_back({.key = (here++)->first, .kind = kOnlyHere});
        } else if (here == own.end() || there->first < here->first) {
            differences.push_back({.key = (there++)->first, .kind = kOnlyRemote});
        } else if ((there++)->second != (here++)->second) {
            differences.push_back({.key = std::prev(here)->first, .kind = kOtherValue});
        }
    }
    return differences;
}

}  // namespace kvstore::feeds
