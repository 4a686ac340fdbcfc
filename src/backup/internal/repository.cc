#include "backup/internal/repository.h"

#include <algorithm>
#include <utility>

#include "base/text/ascii.h"
#include "security/secrets.h"

namespace kvstore::backup {
namespace {

// Some stores show a new object late, and a proxy may spoil one answer.
constexpr int kLooksAtAnObject = 3;
constexpr Duration kBetweenLooksAtAnObject = std::chrono::milliseconds(100);

// A full store may get room. A full disk of a node is another matter.
async::Task<Status> put_when_there_is_room(ObjectStore* store, std::string name, ByteView stored) {
    const Status put = co_await store->put(std::move(name), stored);
    co_return put.code() == Code::kDiskFull ? Status(Code::kUnavailable, std::string(put.message()))
                                            : put;
}

}  // namespace

Bytes marker_text(std::uint64_t cluster) {
    return "kvstore backup repository 1\ncluster " + hex_number(cluster) + "\n";
}

Repository::Repository(StepRunner& steps, std::unique_ptr<ObjectStore> store)
    : steps_(steps),
      store_(std::move(store)),
      cancel_on_stop_(steps.worker(), [this] { store_->cancel(); }) {}

async::Task<Status> Repository::unlock(StoreProvider* provider,
                                       KeyBox box,
                                       RepositoryLocation location) {
    KVSTORE_CO_TRY(keys_, co_await steps_.retry(open_key_box, provider, box, location));
    box_ = std::move(box);
    co_return Status();
}

async::Task<Status> Repository::unlock_stored(StoreProvider* provider,
                                              RepositoryLocation location) {
    KVSTORE_CO_TRY(const std::vector<ObjectRef> stored, co_await list_few(ObjectKind::kKeys));
    if (stored.empty() && (!location.key.empty() || !location.recovery_key.empty())) {
        co_return Status(Code::kInvalidArgument,
                         "a key was given, but " + location.url +
                             " has nothing in keys/; leave it out if the backup is not encrypted");
    }
    Status unlocked;
    for (const ObjectRef& ref : stored) {
        Result<KeyBox> box = co_await load_fields<KeyBox>(ref);
        if (!box.ok()) {
            unlocked = unlocked.ok() ? box.status() : unlocked;
            continue;
        }
        unlocked = co_await unlock(provider, *std::move(box), location);
        if (unlocked.ok()) {
            break;
        }
    }
    co_return unlocked;
}

async::Task<Result<Bytes>> Repository::load_raw(std::string name) {
    return steps_.retry(&ObjectStore::load, store_.get(), std::move(name));
}

async::Task<Result<Bytes>> Repository::load(ObjectRef ref) {
    for (int look = 1;; ++look) {
        Result<Bytes> found = co_await load_raw(ref.name());
        if (found.ok()) {
            Callback<void()> open =
                [&found, &ref, keys = ref.kind == ObjectKind::kKeys ? DataKeys() : keys_] {
                    found = open_object(ref, *found, keys);
                };
            co_await steps_.env().disk.run_blocking(std::move(open));
        } else if (found.status().code() == Code::kNotFound) {
            found = Status(Code::kCorruption, "object " + ref.name() + " is missing");
        }
        if (found.status().code() == Code::kUnauthenticated) {
            co_return Status(
                Code::kInvalidArgument,
                std::string(found.status().message()) + "; give the key of the last rotation");
        }
        if (found.status().code() != Code::kCorruption || look == kLooksAtAnObject) {
            co_return found;
        }
        KVSTORE_CO_TRY_OK(co_await steps_.sleep(kBetweenLooksAtAnObject));
    }
}

async::Task<Status> Repository::check_all(std::vector<ObjectRef> refs) {
    std::erase(refs, ObjectRef());
    for (const ObjectRef& ref : refs) {
        const Result<Bytes> content = co_await load(ref);
        KVSTORE_CO_TRY_OK(content.status());
    }
    co_return Status();
}

async::Task<Result<IndexSegment>> Repository::load_segment(const ArchiveIndex* index,
                                                           SegmentRef ref) {
    if (!ref.object.is_set()) {
        co_return index->open;
    }
    co_return co_await load_fields<IndexSegment>(std::move(ref.object));
}

async::Task<Result<LoadedIndex>> Repository::load_first_index(std::vector<ObjectRef> candidates) {
    Status first;
    for (const ObjectRef& ref : candidates) {
        const Result<Bytes> content = co_await load(ref);
        Result<ArchiveIndex> index =
            content.ok() ? ArchiveIndex::decode(*content) : content.status();
        if (index.ok()) {
            co_return LoadedIndex{.ref = ref, .index = *std::move(index), .passed_over = first};
        }
        if (index.status().code() != Code::kCorruption) {
            co_return index.status();
        }
        first = first.ok() ? index.status() : first;
    }
    co_return first.ok()
        ? Status(Code::kNotFound,
                 "no backup found: index/ is empty; check the path, and that its volume is mounted")
        : first;
}

async::Task<Result<LoadedIndex>> Repository::load_index(ObjectRef newest) {
    Status passed_over;
    if (newest.is_set()) {
        const std::vector<ObjectRef> only{newest};
        Result<LoadedIndex> loaded = co_await load_first_index(only);
        passed_over = loaded.status();
        if (passed_over.code() != Code::kCorruption) {
            co_return loaded;
        }
    }
    // A listing may be old, and a writer removes its former indexes.
    for (int look = 1;; ++look) {
        KVSTORE_CO_TRY(std::vector<ObjectRef> listed, co_await list_few(ObjectKind::kIndex));
        Result<LoadedIndex> loaded = co_await load_first_index(std::move(listed));
        if (loaded.ok() && loaded->ref.serial < newest.serial) {
            loaded->passed_over = passed_over;
        }
        if ((loaded.ok() && loaded->passed_over.ok()) || look == kLooksAtAnObject) {
            co_return loaded.ok() || passed_over.ok() ? loaded : passed_over;
        }
        KVSTORE_CO_TRY_OK(co_await steps_.sleep(kBetweenLooksAtAnObject));
    }
}

async::Task<Result<std::vector<std::string>>> Repository::list_page(std::string folder,
                                                                    std::string after) {
    return steps_.retry(&ObjectStore::list, store_.get(), std::move(folder), std::move(after));
}

async::Task<Result<std::vector<ObjectRef>>> Repository::list_few(ObjectKind kind) {
    // A store that locks its objects keeps every index.
    constexpr std::size_t kNewestMax = 16;
    std::vector<ObjectRef> newest;
    for (std::string after;;) {
        KVSTORE_CO_TRY(const std::vector<std::string> names,
                       co_await list_page(folder_of(kind), after));
        if (names.empty() || names.back() <= after) {
            co_return newest;
        }
        for (const std::string& name : names) {
            if (const std::optional<ObjectRef> ref = ObjectRef::parse(name)) {
                newest.insert(newest.begin(), *ref);
                newest.resize(std::min(newest.size(), kNewestMax));
            }
        }
        after = names.back();
    }
}

async::Task<Result<SealedObject>> Repository::seal(ObjectKind kind, Bytes content) {
    constexpr std::size_t kRoomForGrowth = 1U << 20U;
    if (content.size() > kObjectBytesMax - kRoomForGrowth) {
        co_return Status(Code::kTooLarge,
                         "an object in " + folder_of(kind) + " would exceed 63 MiB");
    }
    ++last_.number;
    SealedObject sealed;
    Callback<void()> pack = [&,
                             serial = last_,
                             codec = codec_,
                             keys = keys_,
                             salt = security::draw_bytes(steps_.env().entropy, kObjectSaltSize)] {
        sealed = seal_object(kind, serial, content, keys, salt, codec);
    };
    co_await steps_.env().disk.run_blocking(std::move(pack));
    co_return sealed;
}

async::Task<Status> Repository::put_raw(std::string name, Bytes stored) {
    return steps_.retry(put_when_there_is_room, store_.get(), std::move(name), std::move(stored));
}

async::Task<Result<ObjectRef>> Repository::put(ObjectKind kind, Bytes content) {
    KVSTORE_CO_TRY(SealedObject sealed, co_await seal(kind, std::move(content)));
    KVSTORE_CO_TRY_OK(co_await put_raw(sealed.ref.name(), std::move(sealed.stored)));
    co_return sealed.ref;
}

std::vector<std::pair<std::string, Bytes>> Repository::fixtures(std::uint64_t cluster) const {
    std::vector<std::pair<std::string, Bytes>> all;
    if (box_.generation != 0) {
        for (const SealedObject& copy : box_.objects()) {
            all.emplace_back(copy.ref.name(), copy.stored);
        }
    }
    all.emplace_back(kMarkerName, marker_text(cluster));
    return all;
}

async::Task<Status> Repository::put_fixtures(std::uint64_t cluster) {
    for (const auto& [name, content] : fixtures(cluster)) {
        const Result<Bytes> stored = co_await load_raw(name);
        if (!stored.ok() || *stored != content) {
            KVSTORE_CO_TRY_OK(co_await put_raw(name, content));
        }
    }
    co_return Status();
}

}  // namespace kvstore::backup
