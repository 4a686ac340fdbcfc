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
    Unremoved left;
    using enum ObjectKind;
    for (const ObjectKind kind : {kIndex, kChapter, kBase, kChanges, kList}) {
        KVSTORE_CO_TRY_OK(co_await remove_others(kind, &kept, swept, &left));
    }
    if (damage.ok()) {
        kept.clear();
        const Serials old_keys{.until = {.term = repository_->box().generation}};
        KVSTORE_CO_TRY_OK(co_await remove_others(kKeys, &kept, old_keys, &left));
    }
    unremoved_ = std::move(left);
    co_return damage;
}

Status Archiver::retention_trouble() const {
    return unremoved_.first.empty()
               ? Status()
               : unremoved_.first.front().second.with_context("expired objects cannot be removed");
}

async::Task<void> Archiver::retry_removal() {
    if (unremoved_.first.empty() || clock_.now() < retry_removal_at_) {
        co_return;
    }
    const Status removed = co_await repository_->store().remove(unremoved_.first.front().first);
    retry_removal_at_ = clock_.now() + desk_.settings().interval;
    wants_sweep_ = wants_sweep_ || removed.ok();
}

async::Task<Status> Archiver::remove_others(ObjectKind kind,
                                            const std::set<Serial>* kept,
                                            Serials swept,
                                            Unremoved* left) {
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
            const Status removed = co_await steps_.retry(remove);
            KVSTORE_CO_TRY_OK(steps_.check());
            if (!removed.ok() && kind != ObjectKind::kIndex &&
                ++left->count <= kUnremovedShownMax) {
                left->first.emplace_back(name, removed);
            }
        }
    }
}

}  // namespace kvstore::backup
