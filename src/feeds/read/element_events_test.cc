#include "feeds/read/element_events.h"

#include <deque>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/coding.h"
#include "collection/element_log.h"
#include "collection/list.h"
#include "feeds/read/key_states.h"
#include "mvcc/programs/element_records.h"

namespace kvstore::feeds {
namespace {

// The changes of one revision to the list "k".
class ElementEvents : public testing::Test {
protected:
    using Kind = mvcc::Change::Kind;
    using Lines = std::vector<std::string>;

    // Appends `element` to the list, and logs that unless `is_recorded` is false.
    void push(ByteView element, bool is_recorded = true) {
        const mvcc::WholeCollection none;
        WholePages pages(none);
        collection::List list(header_, pages);
        list.begin_log();
        list.insert(list.size(), element);
        if (is_recorded) {
            mvcc::ElementRecords records;
            records.add(0, mvcc::ValueKind::kList, list.log()->bytes());
            add(Kind::kElements, texts_.emplace_back(records.by_write(1).front()));
        }
        header_ =
            texts_.emplace_back(list.finish(collection::Event::kRpush, /*keeps_events=*/false));
    }
    void put(std::uint64_t version_count, mvcc::Change::Cause cause = {}) {
        add(Kind::kPut, header_);
        changes_.back().cause = cause;
        changes_.back().record.kind = mvcc::ValueKind::kList;
        changes_.back().record.version_count = version_count;
    }
    void add(Kind kind, ByteView value = {}) {
        changes_.push_back({.kind = kind, .key = "k"});
        changes_.back().record.value = value;
    }
    Lines events() {
        const Result<RevisionEvents> made = to_element_events(changes_, 0);
        Lines lines;
        for (const Event& event : made->events) {
            EXPECT_EQ(event.part, lines.size());
            lines.push_back(event.has_value() ? event.items : "gone");
        }
        return lines;
    }

    static constexpr const char* kOnlyA =
        R"([{"op":"reset"},{"op":"insert","index":0,"items":[{"value":"a"}]}])";
    static constexpr const char* kBoth =
        R"([{"op":"reset"},{"op":"insert","index":0,"items":[{"value":"a"},{"value":"b"}]}])";

    std::deque<Bytes> texts_;
    ByteView header_;
    std::vector<kv::WatchEvent> changes_;
};

TEST_F(ElementEvents, RecordsThatShareAPutMakeOneEvent) {
    push("a");
    push("b");
    put(1);
    EXPECT_EQ(events(), Lines{kBoth});
}

TEST_F(ElementEvents, APutWithoutARecordHasAllElements) {
    push("a", /*is_recorded=*/false);
    push("b", /*is_recorded=*/false);
    put(2);
    EXPECT_EQ(events(), Lines{kBoth});
}

TEST_F(ElementEvents, ANewExpiryChangesNoElement) {
    push("a", /*is_recorded=*/false);
    put(2, mvcc::Change::Cause::kSetExpiry);
    EXPECT_EQ(events(), Lines{"[]"});
}

TEST_F(ElementEvents, ANewExpiryDoesNotHideAnUnknownChange) {
    push("a", /*is_recorded=*/false);
    add(Kind::kElements, mvcc::kUnknownElements);
    put(2, mvcc::Change::Cause::kSetExpiry);
    EXPECT_EQ(events(), Lines{kOnlyA});
}

TEST_F(ElementEvents, ANewExpiryIsNotTrustedIfRecordsWereLeftOut) {
    add(Kind::kStampsOmitted);
    push("a", /*is_recorded=*/false);
    put(2, mvcc::Change::Cause::kSetExpiry);
    EXPECT_EQ(events(), Lines{kOnlyA});
}

TEST_F(ElementEvents, ACollectionThatLeftNoWriteIsDeliveredAndDeleted) {
    push("a");
    EXPECT_EQ(events(), (Lines{kOnlyA, "gone"}));
}

TEST_F(ElementEvents, AKeyThatExpiredBeforeItsCommitIsDeliveredWhole) {
    push("a", /*is_recorded=*/false);
    push("b");
    add(Kind::kExpire);
    put(1);
    EXPECT_EQ(events(), (Lines{"gone", kBoth}));
}

}  // namespace
}  // namespace kvstore::feeds
