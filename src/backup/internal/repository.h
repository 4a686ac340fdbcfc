// An object store with its keys: contents go in, and come out checked.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "backup/base/object_store.h"
#include "backup/format/erasure.h"
#include "backup/format/index.h"
#include "backup/format/key_box.h"
#include "backup/internal/step_runner.h"

namespace kvstore::backup {

// The one object without a hash in its name. It tells people, and `init`, whose folder this is.
inline constexpr std::string_view kMarkerName = "repo";
[[nodiscard]] Bytes marker_text(std::uint64_t cluster);

struct LoadedIndex {
    ObjectRef ref;
    ArchiveIndex index;
    Status passed_over{};  // why a newer one could not be read
};

// Lifetime  Within its StepRunner, which retries its calls. A stop of that cancels the store.
// Runs on   The main core; hashing, packing and encrypting leave it. Calls may overlap.
// Errors    kCorruption: an object is missing or damaged. Those of the store.
class Repository {
public:
    Repository(StepRunner& steps, std::unique_ptr<ObjectStore> store);

    [[nodiscard]] StepRunner& steps() const { return steps_; }
    [[nodiscard]] ObjectStore& store() const { return *store_; }
    [[nodiscard]] const KeyBox& box() const { return box_; }
    [[nodiscard]] const DataKeys& keys() const { return keys_; }

    // Errors: those of open_key_box().
    async::Task<Status> unlock(StoreProvider* provider, KeyBox box, RepositoryLocation location);
    // The same with the newest stored box that `location` opens.
    async::Task<Status> unlock_stored(StoreProvider* provider, RepositoryLocation location);

    // ---- reading ----

    async::Task<Result<Bytes>> load(ObjectRef ref);
    // Loads those that are set, until one fails.
    async::Task<Status> check_all(std::vector<ObjectRef> refs);
    // Unchecked. Errors: also kNotFound.
    async::Task<Result<Bytes>> load_raw(std::string name);
    // Of a reference that is not set: the empty T.
    template <typename T>
    async::Task<Result<T>> load_fields(ObjectRef ref) {
        if (!ref.is_set()) {
            co_return T();
        }
        KVSTORE_CO_TRY(const Bytes content, co_await load(ref));
        co_return decode_fields<T>(content, ref.name());
    }
    async::Task<Result<IndexSegment>> load_segment(const ArchiveIndex* index, SegmentRef ref);
    // `newest` if that is set and can be read, else the newest that can.
    async::Task<Result<LoadedIndex>> load_index(ObjectRef newest);
    async::Task<Result<std::vector<std::string>>> list_page(std::string folder, std::string after);
    // All of a kind that has few objects, newest first.
    async::Task<Result<std::vector<ObjectRef>>> list_few(ObjectKind kind);

    // ---- writing ----

    // Requires: no other writer has this term.
    void begin_term(std::uint64_t term) { last_ = {.term = term}; }
    // Objects use the newest format that a cluster of this level allows.
    void set_level(Level level) { codec_ = level >= kZstdBackupLevel ? Codec::kZstd : Codec::kLz4; }
    async::Task<Result<SealedObject>> seal(ObjectKind kind, Bytes content);
    async::Task<Status> put_raw(std::string name, Bytes stored);
    async::Task<Result<ObjectRef>> put(ObjectKind kind, Bytes content);
    // Writes the key box and the marker, where they are not as they should be.
    async::Task<Status> put_fixtures(std::uint64_t cluster);
    // Their names and contents.
    [[nodiscard]] std::vector<std::pair<std::string, Bytes>> fixtures(std::uint64_t cluster) const;

private:
    async::Task<Result<LoadedIndex>> load_first_index(std::vector<ObjectRef> candidates);

    StepRunner& steps_;
    std::unique_ptr<ObjectStore> store_;
    env::Worker::StopListener cancel_on_stop_;
    KeyBox box_;
    DataKeys keys_;
    Serial last_;
    Codec codec_ = Codec::kLz4;
};

}  // namespace kvstore::backup
