#include "feeds/link/compare.h"

#include <utility>

#include "base/hash.h"
#include "collection/header.h"
#include "collection/restored_header.h"
#include "feeds/link/link_rows.h"
#include "feeds/read/key_states.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

// More than twice the owner's limit, so that a range with equal keys ends within it.
constexpr std::size_t kAnsweredKeysMax = 20'000;
// So that one request stays short, whatever the keys and values are.
constexpr std::size_t kHashedBytesPerKey = 4096;
// A read of pages takes about as long as hashing so many bytes.
constexpr std::size_t kPageReadBytes = 32U << 10U;

// A header has a tag that changes with every write, and an id that differs between sites.
std::uint64_t hash_of(const KeyState& state, const mvcc::Record& record) {
    // Not the date itself, which is compared with a tolerance.
    const std::uint64_t expires = record.expires_at_ms != 0 ? mvcc::kExpiresFlag : 0;
    const std::uint64_t seed = hash64(state.key, expires | static_cast<std::uint64_t>(record.kind));
    if (!mvcc::is_collection(record.kind)) {
        return hash64(state.value, seed);
    }
    const Bytes header = collection::restored_header(state.value, /*id=*/1).value_or(Bytes());
    return hash64(collection::header_of_level_3(header).value_or(header), seed);
}

class RangeHasher {
public:
    RangeHasher(kv::Kv& kv, HashedRange range) : kv_(kv), range_(std::move(range)) {}

    async::Task<Result<HashedPage>> run(kv::KeyspaceHandle keyspace) {
        KeyQuery query{.to = range_.to.page != 0 ? range_.to.key + '\0' : range_.to.key};
        for (std::optional<Bytes> from = range_.from.key; from && !hashed_.next;) {
            query.from = *std::move(from);
            KVSTORE_CO_TRY(KeyPage page, co_await read_newest_keys(&kv_, keyspace, query));
            for (std::size_t i = 0; i < page.keys.size() && !hashed_.next; ++i) {
                if (const KeyState& state = page.keys[i]; is_full()) {
                    hashed_.next = {.key = state.key};
                } else if (add_record(state)) {
                    KVSTORE_CO_TRY_OK(co_await add_pages(&page, &state));
                }
            }
            from = std::move(page.next);
        }
        co_return std::move(hashed_);
    }

private:
    [[nodiscard]] bool is_full() const {
        return hashed_.keys.size() >= range_.limit || bytes_ >= range_.limit * kHashedBytesPerKey;
    }

    // Returns: whether its pages are to be added.
    bool add_record(const KeyState& state) {
        const mvcc::Record record = state.record.value_or(mvcc::Record());
        bytes_ += state.key.size() + state.value.size();
        if (mvcc::is_lease(record.lease) || record.has_expired(kv_.now_ms())) {
            return false;
        }
        HashedKey& hashed = hashed_.keys.emplace_back(HashedKey{.key = state.key});
        if (state.key != range_.from.key || range_.from.page == 0) {
            hashed.hash = hash_of(state, record);
            hashed.expires_at_ms = range_.has_details ? record.expires_at_ms : 0;
        }
        if (!mvcc::is_collection(record.kind)) {
            return false;
        }
        hashed.shape = {.kind = record.kind,
                        .length = collection::length_of(state.value),
                        .has_dropped_pages = collection::has_dropped_pages(state.value)};
        return range_.has_details && collection::id_of(state.value) != 0;
    }

    // Pages have the same numbers and bytes on both sites.
    async::Task<Status> add_pages(const KeyPage* page, const KeyState* state) {
        const std::uint64_t id = collection::id_of(state->value);
        const std::uint64_t seed = hash64(state->key);
        const bool is_last = state->key == range_.to.key && range_.to.page != 0;
        std::uint64_t next =
            std::max<std::uint64_t>(state->key == range_.from.key ? range_.from.page : 0, 1);
        mvcc::ScanRequest request{
            .bytes_max = 1U << 20U, .as_of = page->revision, .shows_pages = true};
        mvcc::make_page_key(state->key, {.id = id, .number = next}, request.from);
        mvcc::make_page_key(
            state->key, {.id = id, .number = is_last ? range_.to.page : UINT64_MAX}, request.to);
        for (;;) {
            KVSTORE_CO_TRY(mvcc::ScanPage read,
                           co_await read_hidden_rows(&kv_, page->shard, request));
            bytes_ += kPageReadBytes;
            for (const mvcc::ScanRow& row : read.rows) {
                next = mvcc::address_of(row.key).number + 1;
                hashed_.keys.back().hash += hash64(row.value, seed + next);
                bytes_ += row.value.size();
            }
            if (read.has_more && is_full()) {
                hashed_.next = {.key = state->key, .page = next};
            }
            if (!read.has_more || hashed_.next) {
                co_return Status();
            }
            request.from = std::move(read.next);
        }
    }

    kv::Kv& kv_;
    const HashedRange range_;
    HashedPage hashed_;
    std::size_t bytes_ = 0;
};

// Deleting dropped pages changes neither the kind nor the length.
bool may_differ_by_trim(const KeyShape& one, const KeyShape& other) {
    return one.kind == other.kind && one.length == other.length &&
           (one.has_dropped_pages || other.has_dropped_pages);
}

bool is_inside_link(const HashedRange& asked, const LinkDefinition& link) {
    const security::KeyRange range = link.range();
    if (asked.to.page != 0) {
        return asked.from.key >= range.from && asked.to.key.starts_with(link.prefix);
    }
    return asked.from.key >= range.from &&
           (range.to.empty() || (!asked.to.key.empty() && asked.to.key <= range.to));
}

}  // namespace

std::uint64_t HashedPage::sum() const {
    std::uint64_t all = 0;
    for (const HashedKey& each : keys) {
        all += each.hash;
    }
    return all;
}

std::uint64_t HashedPage::date_sum() const {
    std::uint64_t all = 0;
    for (const HashedKey& each : keys) {
        all += each.expires_at_ms != 0 ? hash64(each.key, each.expires_at_ms) : 0;
    }
    return all;
}

async::Task<Result<HashedPage>> hash_keys(kv::Kv* kv,
                                          kv::KeyspaceHandle keyspace,
                                          HashedRange range) {
    RangeHasher hasher(*kv, std::move(range));
    co_return co_await hasher.run(std::move(keyspace));
}

async::Task<Status> answer_compare(kv::Kv* kv, const Request* request, Reply* reply) {
    const CompareDetails details = request->details.value_or(CompareDetails());
    const HashedRange range{.from = {.key = request->chunk.from, .page = details.from_page},
                            .to = {.key = request->chunk.to, .page = details.to_page},
                            .has_details = request->details.has_value(),
                            .limit = kAnsweredKeysMax};
    if (!is_inside_link(range, request->definition)) {
        co_return Status(Code::kInvalidArgument, "the range to compare is outside the link");
    }
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(kv, request->definition.keyspace));
    KVSTORE_CO_TRY(HashedPage page, co_await hash_keys(kv, keyspace, range));
    reply->is_equal =
        !page.next && page.sum() == request->sum && page.date_sum() == details.date_sum;
    if (reply->is_equal) {
        co_return Status();
    }
    if (page.next) {
        reply->next = page.next->key;
    }
    // A reply ends between keys. A collection that fills it alone is larger than the owner's.
    if (page.next && page.next->page != 0 && page.next->key == range.from.key) {
        reply->next = page.next->key + '\0';
    } else if (page.next && page.next->page != 0) {
        page.keys.pop_back();
    }
    for (HashedKey& each : page.keys) {
        reply->hashes.emplace_back(std::move(each.key), each.hash);
        if (range.has_details) {
            reply->dates.push_back(each.expires_at_ms);
            reply->shapes.push_back(each.shape);
        }
    }
    co_return Status();
}

std::vector<KeyDifference> differences_of(const std::vector<HashedKey>& own, const Reply& remote) {
    using enum KeyDifference::Kind;
    std::vector<KeyDifference> differences;
    auto here = own.begin();
    for (std::size_t i = 0; i < remote.hashes.size(); ++i) {
        const auto& [key, hash] = remote.hashes[i];
        for (; here != own.end() && here->key < key; ++here) {
            differences.push_back({.key = here->key, .kind = kOnlyHere});
        }
        if (here == own.end() || here->key != key) {
            differences.push_back({.key = key, .kind = kOnlyRemote});
            continue;
        }
        if (here->hash != hash) {
            const bool is_trimming =
                !remote.shapes.empty() && may_differ_by_trim(here->shape, remote.shapes[i]);
            differences.push_back({.key = key, .kind = is_trimming ? kTrimming : kOtherValue});
        } else if (!remote.dates.empty() && !is_same_date(here->expires_at_ms, remote.dates[i])) {
            differences.push_back({.key = key, .kind = kOtherExpiry});
        }
        ++here;
    }
    for (; here != own.end(); ++here) {
        differences.push_back({.key = here->key, .kind = kOnlyHere});
    }
    return differences;
}

}  // namespace kvstore::feeds
