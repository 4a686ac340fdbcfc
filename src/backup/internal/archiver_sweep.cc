// Removes the objects that a committed index does not name.
//
// Only objects that were begun before that index can go. No later index names them again, also not
// one of another archiver, so a sweep does no harm when it is late or its listing is old.
#include <algorithm>
#include <utility>

#include "backup/internal/archiver.h"

namespace kvstore::backup {

async::Task<Status> Archiver::sweep() {
    // Twice, since a reader falls back on the index before the newest.
    KVSTORE_CO_TRY_OK(co_await with(&rounds_, commit()));
    const std::shared_ptr<const ArchiveIndex> index = committed_;
    Serials swept{.until = newest_.serial};
    std::set<Serial> kept{rules_.serial};
    KVSTORE_CO_TRY_OK(co_await with(&rounds_, commit()));

    std::uint64_t bytes = 0;
    Status damage;
    for (const Trail& trail : index->trails) {
        kept.insert(trail.leases.serial);
    }
    for (const ChapterRef& ref : index->all_chapters()) {
        const Result<Chapter> chapter = co_await repository_->load_chapter(index.get(), ref);
        if (chapter.status().code() == Code::kCorruption) {
            // It may be put back, and names only objects that are older than itself.
            damage = chapter.status();
            swept.from = std::max(swept.from, ref.object.serial);
            kept.insert(ref.object.serial);
            continue;
        }
        KVSTORE_CO_TRY_OK(chapter.status());
        std::vector<ObjectRef> objects = index->objects_of(*chapter);
        objects.push_back(ref.object);
        for (const ObjectRef& object : objects) {
            bytes += kept.insert(object.serial).second ? object.size : 0;
        }
    }
    index_.bytes += bytes - index->bytes;
    unremoved_.clear();
    using enum ObjectKind;
    for (const ObjectKind kind : {kIndex, kChapter, kBase, kChanges, kList}) {
        KVSTORE_CO_TRY_OK(co_await remove_others(kind, &kept, swept));
    }
    KVSTORE_CO_TRY_OK(damage);
    kept.clear();
    const Serials old_keys{.until = {.term = repository_->box().generation}};
    co_return co_await remove_others(kKeys, &kept, old_keys);
}

async::Task<Status> Archiver::remove_others(ObjectKind kind,
                                            const std::set<Serial>* kept,
                                            Serials swept) {
    constexpr std::size_t kUnremovedShownMax = 20;
    for (std::string after;;) {
        KVSTORE_CO_TRY(const std::vector<std::string> names,
                       co_await repository_->list_page(folder_of(kind), after));
        if (names.empty() || names.back() <= after) {
            co_return Status();
        }
        after = names.back();
        for (const std::string& name : names) {
            const std::optional<ObjectRef> object = ObjectRef::parse(name);
            if (!object || object->serial < swept.from || object->serial >= swept.until ||
                kept->contains(object->serial)) {
                continue;
            }
            const auto remove = [&] {
                return repository_->store().remove(name);
            };
            const Status removed = co_await work_.insist(remove);
            KVSTORE_CO_TRY_OK(work_.check());
            if (!removed.ok() && kind != ObjectKind::kIndex &&
                unremoved_.size() < kUnremovedShownMax) {
                unremoved_.push_back("object " + name +
                                     " stays: " + std::string(removed.message()));
            }
        }
    }
}

}  // namespace kvstore::backup
