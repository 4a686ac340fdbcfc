#include "feeds/read/element_states.h"

#include <algorithm>
#include <map>
#include <utility>

#include <boost/json/serialize.hpp>

#include "async/fiber.h"
#include "feeds/base/shared.h"
#include "feeds/read/element_events.h"
#include "feeds/read/element_json.h"
#include "feeds/read/key_states.h"
#include "kv/shard/history_requests.h"
#include "mvcc/programs/element_records.h"

namespace kvstore::feeds {
namespace {

constexpr std::size_t kItemsJsonBytesMax = 1U << 20U;
// A hash stores the name of a field with a TTL three times.
constexpr std::size_t kItemsStoredBytesMax = 4 * kItemsJsonBytesMax;
constexpr std::size_t kItemJsonBytesMin = sizeof(R"({"name":""})");

// The parts of a state follow those of all changes of its revision.
constexpr std::uint64_t kFirstPartOfState = std::uint64_t{1} << 32U;

// The pages of one collection that were read for the events of one delivery.
struct FetchedPages {
    struct Page {
        Bytes node;
        bool is_used = false;
    };

    std::map<std::uint64_t, Page> pages;
    std::size_t bytes = 0;
    std::size_t used_bytes = 0;
};

// Reads pages when the collection asks for them. Neighbours are often needed next, except in a
// large hash or set, so it reads blocks for as long as enough of their bytes are used.
//
// Runs on  The fiber.
class PastPages final : public collection::Pages {
public:
    PastPages(
        kv::Kv& kv, async::Fiber& fiber, const Event& put, Revision revision, FetchedPages& fetched)
        : kv_(kv), fiber_(fiber), put_(put), revision_(revision), fetched_(fetched) {}
    virtual ~PastPages() = default;

    std::optional<ByteView> read(collection::PageAddress page, unsigned /*slot*/) override {
        if (!fetched_.pages.contains(page.number) &&
            fetched_.bytes <= kSpareBytes + (4 * fetched_.used_bytes)) {
            fetch(page.id, page.number / kBlockPages * kBlockPages, kBlockPages);
        }
        if (!fetched_.pages.contains(page.number)) {
            fetch(page.id, page.number, 1);
        }
        const auto found = fetched_.pages.find(page.number);
        if (found == fetched_.pages.end()) {
            return std::nullopt;
        }
        fetched_.used_bytes +=
            std::exchange(found->second.is_used, true) ? 0 : found->second.node.size();
        return found->second.node;
    }
    void write(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void add(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void erase(collection::PageAddress /*page*/) override {}
    std::uint64_t random() override { return 0; }

    [[nodiscard]] const Status& failure() const { return failure_; }

private:
    static constexpr std::uint64_t kBlockPages = 64;
    static constexpr std::size_t kSpareBytes = 128U << 10U;

    void fetch(std::uint64_t id, std::uint64_t first, std::uint64_t count) {
        if (!failure_.ok()) {
            return;
        }
        mvcc::ScanRequest request{.limit = count, .bytes_max = kSpareBytes, .as_of = revision_};
        mvcc::make_page_key(put_.key, {.id = id, .number = first}, request.from);
        mvcc::make_page_key(put_.key, {.id = id, .number = first + count - 1}, request.to);
        request.to += '\0';
        Result<mvcc::ScanPage> read =
            fiber_.await(read_hidden_rows(&kv_, put_.shard, std::move(request)));
        if (!read.ok()) {
            failure_ = read.status();
            return;
        }
        for (mvcc::ScanRow& row : read->rows) {
            fetched_.bytes += row.value.size();
            fetched_.pages.try_emplace(mvcc::address_of(row.key).number,
                                       FetchedPages::Page{.node = std::move(row.value)});
        }
    }

    kv::Kv& kv_;
    async::Fiber& fiber_;
    const Event& put_;
    Revision revision_;
    FetchedPages& fetched_;
    Status failure_;
};

// Gives `put` the elements from `*rank` on that fit into one event, and advances `*rank`.
Status fill_piece(Event& put, collection::Pages& pages, std::uint64_t* rank, std::uint64_t now_ms) {
    ChangeList changes(put.record.kind, now_ms);
    if (*rank == 0) {
        changes.add({});
    }
    const bool is_read = collection::visit_elements(
        type_of_kind(put.record.kind), put.record.value, pages, *rank, [&](const auto& change) {
            changes.add(change);
            ++*rank;
            return !changes.is_full();
        });
    put.items = changes.take();
    put.is_incomplete = *rank < collection::length_of(put.record.value);
    return is_read ? Status()
                   : Status(Code::kCorruption,
                            "a page of a collection is missing or damaged; run `kvstore "
                            "verify-data`, and delete or restore the key");
}

async::Task<Status> read_piece(
    kv::Kv* kv, Event* put, Revision revision, std::uint64_t* rank, FetchedPages* fetched) {
    if (mvcc::pages_id_of(put->record) == 0) {
        const mvcc::WholeCollection none;
        WholePages pages(none);
        co_return fill_piece(*put, pages, rank, kv->now_ms());
    }
    Status filled;
    Callback<void(async::Fiber&)> work = [&](async::Fiber& fiber) {
        PastPages pages(*kv, fiber, *put, revision, *fetched);
        filled = fill_piece(*put, pages, rank, kv->now_ms());
        filled = pages.failure().ok() ? filled : pages.failure();
    };
    co_await async::Fiber::run(std::move(work));
    co_return filled;
}

// As a watch of `range` shows them. They view `changes`.
std::vector<kv::WatchEvent> as_watched(std::vector<mvcc::Change>& changes,
                                       ShardId shard,
                                       const security::KeyRange& range) {
    using enum mvcc::Change::Kind;
    std::vector<kv::WatchEvent> events;
    for (mvcc::Change& change : changes) {
        if (change.kind == kTooMany && change.stored_record == mvcc::kPagePrefix) {
            events.push_back({.kind = kStampsOmitted});
            continue;
        }
        const bool is_record = mvcc::is_elements_key(change.key);
        if (change.kind == kPut && (is_record || mvcc::is_stamp_key(change.key))) {
            change.kind = is_record ? kElements : kStamp;
            change.key = mvcc::owner_of(change.key);
        }
        const bool is_wanted = !mvcc::is_page_key(change.key) && change.key >= range.from &&
                               (range.to.empty() || change.key < range.to);
        const std::optional<mvcc::Record> record = mvcc::decode_record(change.stored_record);
        if (record && (is_wanted || change.kind == kClear)) {
            events.push_back({.kind = change.kind,
                              .cause = change.cause,
                              .shard = shard,
                              .key = change.key,
                              .record = *record});
        }
    }
    return events;
}

}  // namespace

collection::Type type_of_kind(mvcc::ValueKind kind) {
    switch (kind) {
        case mvcc::ValueKind::kList: return collection::Type::kList;
        case mvcc::ValueKind::kSortedSet: return collection::Type::kSortedSet;
        case mvcc::ValueKind::kStream: return collection::Type::kStream;
        default: return collection::Type::kTable;
    }
}

async::Task<Result<std::string>> read_items(kv::Kv* kv, const Event* put, Revision revision) {
    const mvcc::Record& record = put->record;
    if (collection::length_of(record.value) > kItemsJsonBytesMax / kItemJsonBytesMin) {
        co_return std::string();
    }
    const KeyState key{.key = Bytes(put->key), .value = Bytes(record.value)};
    KVSTORE_CO_TRY(const std::optional<mvcc::WholeCollection> whole,
                   co_await read_collection(kv, put->shard, revision, &key, kItemsStoredBytesMax));
    if (!whole) {
        co_return std::string();
    }
    WholePages pages(*whole);
    std::string text = "[";
    const std::uint64_t now_ms = kv->now_ms();
    // It fails for a header that its own transaction has replaced, since the pages are newer.
    const bool is_read = collection::visit_elements(
        type_of_kind(record.kind), whole->header, pages, 0, [&](const auto& change) {
            if (change.deadline_ms == 0 || change.deadline_ms > record.version.milliseconds()) {
                text += text.size() > 1 ? "," : "";
                text += boost::json::serialize(added_item(record.kind, change, now_ms));
            }
            return text.size() < kItemsJsonBytesMax;
        });
    co_return is_read&& text.size() < kItemsJsonBytesMax ? text + ']' : std::string();
}

async::Task<Result<std::optional<Bytes>>> expand_states(
    kv::Kv* kv, Revision revision, Delivery* delivery, DeliverySize size, std::uint64_t* rank) {
    std::vector<Event> states = std::exchange(delivery->events, {});
    std::ranges::sort(states, {}, &Event::key);
    delivery->bytes = 0;
    for (const Event& state : states) {
        FetchedPages fetched;
        for (bool is_incomplete = true; is_incomplete;) {
            if (!delivery->events.empty() &&
                (delivery->bytes >= size.bytes || delivery->events.size() >= size.events)) {
                co_return std::optional(Bytes(state.key));
            }
            Event& event = delivery->events.emplace_back(state);
            event.part = kFirstPartOfState + *rank;
            if (event.has_value() && mvcc::is_collection(event.record.kind)) {
                KVSTORE_CO_TRY_OK(co_await read_piece(kv, &event, revision, rank, &fetched));
            }
            delivery->bytes += event.key.size() + event.record.value.size() + event.items.size();
            is_incomplete = event.is_incomplete;
        }
        *rank = 0;
    }
    *rank = 0;
    co_return std::optional<Bytes>();
}

async::Task<Result<std::shared_ptr<const ReplacedCollections>>> read_replaced(
    kv::Kv* kv, kv::ShardHandle shard, const Difference* difference, security::KeyRange range) {
    const kv::Inside inside = kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    const kv::CallContext context =
        kv::internal_call(kv->deadline_after(kCallTimeout), kv::Consistency::kEventual);
    // With the strings of other keys, the revision could be larger than the feed's watch has found it.
    const mvcc::WantedStrings strings{.ranges = {{.from = range.from, .to = range.to}}};
    const kv::ReadChanges request{.after = Revision(difference->revision.value() - 1),
                                  .strings = kv::only_strings(kv->level(), strings)};
    auto changes = co_await kv->shard_client().read(context, std::move(shard), request);
    KVSTORE_CO_TRY_OK(without_move(changes.status()));
    const auto replaced = std::make_shared<ReplacedCollections>();
    replaced->changes = *std::move(changes);
    std::erase_if(replaced->changes, [difference](const mvcc::Change& change) {
        return change.revision != difference->revision;
    });
    if (replaced->changes.empty()) {
        co_return Status(Code::kUnavailable, "this node is behind the feed's position; try again");
    }
    KVSTORE_CO_TRY(
        RevisionEvents read,
        to_element_events(as_watched(replaced->changes, difference->shard, range), kv->now_ms()));
    replaced->events = std::move(read.replaced);
    co_return std::shared_ptr<const ReplacedCollections>(replaced);
}

}  // namespace kvstore::feeds
