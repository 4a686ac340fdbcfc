#include "replication/quorum/state.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "quorum/tally.h"
#include "replication/quorum/slice_id.h"

namespace kvstore::replication::slices {
namespace {

using storage::Table;

constexpr ByteView kFactsKey = "slice";
constexpr ByteView kCountsKey = "counts";
constexpr ByteView kHeldKey = "parts";
constexpr ByteView kRingKey = "ring";
constexpr std::size_t kScratchBytesMax = 1U << 20U;

static_assert(sizeof(State::Facts) == 80, "the facts are stored as they stand in memory");

State::Counts counts_of(const Row& row) {
    return {.deleted = !row.has_value && row.shares.empty() && !row.is_absent() ? 1U : 0U,
            .expiring = quorum::latest_of(row).end.at_ms != 0 ? 1U : 0U};
}

// Whether a reset at `time` removes additions that were made after it.
bool has_additions_across(const Row& row, Version time) {
    return std::ranges::any_of(row.shares, [time](const quorum::Share& share) {
        return share.born <= time && time < share.last;
    });
}

}  // namespace

std::size_t State::index_of(Token token) const {
    KVSTORE_ASSERT(range_.contains(token));
    return quorum::piece_of(token - range_.first, ring_->partition_bits());
}

void State::take_first_ring(RingHandle ring) {
    ring_ = std::move(ring);
    range_ = TokenRange::of_piece(number_of(parts_.id), ring_->slice_bits());
    tree_ = quorum::HashTree(range_, ring_->leaf_bits);
    held_.resize(ring_->partitions.size() / ring_->settings.slices);
    is_tree_built = facts_.rows == 0;
}

Result<bool> State::load() {
    const auto find_meta = [this](ByteView key) {
        ByteView value;
        const bool is_found =
            parts_.engine.find(Table::kMeta, key, &value) == storage::Lookup::kFound;
        return is_found ? value : ByteView();
    };
    if (parts_.engine.applied_index() == Index()) {
        return false;
    }
    counts_ = saved_counts_ = Decoder(find_meta(kCountsKey)).fixed<Counts>();
    Decoder facts(find_meta(kFactsKey));
    facts_ = facts.fixed<Facts>();
    while (facts.ok() && !facts.at_end()) {
        const NodeId node(facts.varint());
        hints_[node] = facts.varint();
    }
    KVSTORE_TRY(RingHandle ring, quorum::decode_ring(find_meta(kRingKey)));
    if (!facts.ok() || facts_.layout != Facts().layout ||
        ring->keyspace != keyspace_of(parts_.id)) {
        return unreadable("the state");
    }
    take_first_ring(std::move(ring));
    Decoder from(find_meta(kHeldKey));
    for (Held& held : held_) {
        held = {.holding = from.fixed<Holding>(),
                .copied = Epoch(from.varint()),
                .life = from.fixed<std::uint64_t>()};
    }
    if (!from.at_end()) {
        return unreadable("the list of partitions");
    }
    return true;
}

void State::begin(RingHandle ring, Holding holding, std::uint64_t random) {
    constexpr std::uint64_t kTerms = (1U << 28U) - 1;
    facts_ = {.term = Term((random % kTerms) + 1),
              .swept = ring->floor.flush,
              .confirmed_ms = ring->floor.gc_watermark_ms};
    take_first_ring(std::move(ring));
    for (const TokenRange range : ring_->ranges_in(range_)) {
        const quorum::Partition& partition = ring_->partition_of(range.first);
        const Holding other = partition.is_on(parts_.self) ? Holding::kFilling : Holding::kNone;
        held_[index_of(range.first)] = {
            .holding = partition.replicas.contains(parts_.self) ? holding : other, .life = random};
    }
    parts_.engine.put(Table::kMeta, kRingKey, quorum::encode_ring(*ring_));
    has_held_changed_ = true;
}

void State::doubt(Holding most) {
    for (Held& held : held_) {
        held.holding = std::min(held.holding, most);
    }
    has_held_changed_ = true;
}

void State::save() {
    if (scratch_.capacity() > kScratchBytesMax) {
        Bytes().swap(scratch_);
    }
    scratch_.clear();
    put_fixed(scratch_, facts_);
    for (const auto& [node, count] : hints_) {
        put_varint(scratch_, node.value());
        put_varint(scratch_, count);
    }
    parts_.engine.put(Table::kMeta, kFactsKey, scratch_);
    if (std::exchange(saved_counts_, counts_) != counts_) {
        scratch_.clear();
        put_fixed(scratch_, counts_);
        parts_.engine.put(Table::kMeta, kCountsKey, scratch_);
    }
    if (std::exchange(has_held_changed_, false)) {
        scratch_.clear();
        for (const Held& held : held_) {
            put_fixed(scratch_, held.holding);
            put_varint(scratch_, held.copied.value());
            put_fixed(scratch_, held.life);
        }
        parts_.engine.put(Table::kMeta, kHeldKey, scratch_);
    }
}

Result<Verdict> State::apply(const Entry& entry) {
    using enum Entry::Kind;
    if (!entry.place.empty() && !range_.contains(quorum::token_in(entry.place))) {
        return Verdict::kNotReady;
    }
    Status done;
    switch (entry.kind) {
        case kWrite:
        case kCopy:
        case kPulled:
        case kStandIn: return take_row(entry);
        case kHolding: return set_holding(entry);
        case kTrim: done = trim(entry.place); break;
        case kForget: done = forget(entry); break;
        case kRing: done = follow_ring(entry.row); break;
        case kSwept: facts_.swept = Version(entry.number); break;
        case kCeiling: facts_.ceiling = Version(entry.number); break;
        case kHintsGone: uncount_hints(NodeId(Decoder(entry.nodes).varint()), entry.number); break;
        case kConfirmed:
            if (entry.epoch != ring_->comparing) {
                return Verdict::kOlderRing;
            }
            facts_.confirmed = entry.epoch;
            facts_.confirmed_ms = ring_->fence_ms;
            break;
    }
    return done.ok() ? Result<Verdict>(Verdict::kDone) : done;
}

// ---- partitions ----

Status State::follow_ring(ByteView encoded) {
    KVSTORE_TRY(RingHandle ring, quorum::decode_ring(encoded));
    if (ring->epoch <= ring_->epoch) {
        return {};
    }
    std::vector<Held> next;
    for (const TokenRange range : ring->ranges_in(range_)) {
        Held& partition = next.emplace_back(held(range.first));
        partition.holding = quorum::follow(partition.holding,
                                           *ring,
                                           ring->partition_of(range.first),
                                           parts_.self,
                                           facts_.confirmed_ms);
    }
    facts_.confirmed_ms = std::max(facts_.confirmed_ms, ring->floor.gc_watermark_ms);
    ring_ = std::move(ring);
    held_ = std::move(next);
    has_held_changed_ = true;
    parts_.engine.put(Table::kMeta, kRingKey, encoded);
    return {};
}

Result<Verdict> State::set_holding(const Entry& entry) {
    const Token token = quorum::token_in(entry.place);
    if (entry.epoch != ring_->partition_of(token).epoch) {
        return Verdict::kOlderRing;
    }
    const auto holding = Decoder(entry.row).fixed<Holding>();
    if (entry.row.size() != 1 || holding > Holding::kFull) {
        return unreadable("an entry");
    }
    held_[index_of(token)] = {.holding = holding,
                              .copied = holding == Holding::kFull ? entry.epoch : Epoch(),
                              .life = entry.number};
    has_held_changed_ = true;
    return Verdict::kDone;
}

// ---- rows ----

// The views last until the next call of the engine.
Result<State::Stored> State::find(Table table, ByteView key) {
    ByteView bytes;
    KVSTORE_TRY(const bool is_found, parts_.engine.find_blocking(table, key, &bytes));
    if (!is_found) {
        return Stored();
    }
    std::optional<Row> row = quorum::decode_row(bytes);
    if (!row) {
        return unreadable("a row");
    }
    return Stored{.bytes = bytes, .row = *std::move(row)};
}

Result<Verdict> State::take_row(const Entry& entry) {
    std::optional<Row> row = quorum::decode_row(entry.row);
    if (!row) {
        return Verdict::kNotReady;  // a peer's fault, which must not end this replica
    }
    facts_.highest = std::max(facts_.highest, row->highest());
    if (entry.kind == Entry::Kind::kStandIn) {
        const quorum::Member* const self = ring_->find_member(parts_.self);
        if (self == nullptr || self->is_leaving || ring_->is_closed ||
            Version(entry.number).milliseconds() <= ring_->fence_ms) {
            return Verdict::kNotReady;
        }
        KVSTORE_TRY_OK(keep_for_others(entry.place, *row));
        return Verdict::kDone;
    }
    const Token token = quorum::token_in(entry.place);
    const quorum::Partition& partition = ring_->partition_of(token);
    if (entry.kind != Entry::Kind::kCopy && !quorum::serves(partition.epoch, entry.epoch)) {
        return partition.epoch > entry.epoch ? Verdict::kOlderRing : Verdict::kNewerRing;
    }
    const Holding holding = held(token).holding;
    if (!quorum::takes_rows(holding)) {
        return Verdict::kNotReady;
    }
    // A partition that is not full may drop such pieces as late, before its copy brings older ones.
    Row young = holding == Holding::kFull ? Row() : *row;
    quorum::drop_late_pieces(young, Row(), ring_->floor.gc_watermark_ms);
    const bool is_certain = holding == Holding::kFull || young == *row;
    KVSTORE_TRY(const bool has_changed, merge(entry, *std::move(row)));
    if (!is_certain && entry.kind != Entry::Kind::kPulled) {
        return Verdict::kUnknown;
    }
    if (entry.kind != Entry::Kind::kWrite) {
        repaired_rows_ += has_changed ? 1 : 0;
        parts_.instruments.repaired_rows.add(has_changed ? 1 : 0);
        return Verdict::kDone;
    }
    KVSTORE_TRY_OK(note_hints(entry));
    return quorum::counts_for_writes(partition, parts_.self, holding) ? Verdict::kDone
                                                                      : Verdict::kUncounted;
}

Result<bool> State::merge(const Entry& entry, Row copy) {
    KVSTORE_TRY(const Stored before, find(Table::kCurrent, entry.place));
    const quorum::Floor& floor = ring_->floor;
    Row row = before.row;
    quorum::trim(row, floor);
    if (entry.kind != Entry::Kind::kPulled) {
        quorum::drop_late_pieces(copy, row, floor.gc_watermark_ms);
    } else if (row.is_absent() && copy.highest().milliseconds() <= floor.gc_watermark_ms &&
               held(quorum::token_in(entry.place)).holding == Holding::kFull) {
        parts_.instruments.lost_rows.add();
    }
    if (copy.stamp == row.stamp) {
        parts_.instruments.equal_stamps.add(copy.value != row.value ? 1 : 0);
    } else if (entry.kind == Entry::Kind::kWrite && row.stamp.time > Version(entry.number) &&
               copy.stamp.time > Version(entry.number)) {
        parts_.instruments.unseen_overwrites.add();
    }
    if (!quorum::merge(row, copy)) {
        return false;
    }
    quorum::trim(row, floor);
    replace(entry.place, before, row);
    return true;
}

void State::replace(ByteView place, const Stored& before, const Row& row) {
    const Token token = quorum::token_in(place);
    if (has_additions_across(before.row, std::max(row.stamp.time, ring_->floor.flush))) {
        parts_.instruments.unseen_overwrites.add();
    }
    if (!before.bytes.empty()) {
        tree_.remove(token, quorum::row_digest(place, before.bytes));
        --facts_.rows;
    }
    if (!row.is_absent()) {
        // A copy, since the value may view the engine's memory.
        scratch_.clear();
        quorum::put_head(scratch_, row);
        scratch_.append(row.value);
        tree_.add(token, quorum::row_digest(place, scratch_));
        parts_.engine.put(Table::kCurrent, place, scratch_);
        ++facts_.rows;
    } else if (!before.bytes.empty()) {
        parts_.engine.erase(Table::kCurrent, place);
    }
    const std::uint64_t due_before = quorum::due_ms(before.row);
    const std::uint64_t due = quorum::due_ms(row);
    if (due_before != 0 || due != 0) {
        const Counts gone = counts_of(before.row);
        const Counts come = counts_of(row);
        counts_.deleted += come.deleted - std::min(counts_.deleted, gone.deleted);
        counts_.expiring += come.expiring - std::min(counts_.expiring, gone.expiring);
    }
    if (due_before != 0 && due != due_before) {
        parts_.engine.erase(Table::kExpiry, note_key(due_before, place));
        --facts_.mortal_rows;
    }
    if (due != 0 && due != due_before) {
        parts_.engine.put(Table::kExpiry, note_key(due, place), {});
        ++facts_.mortal_rows;
    }
}

Status State::keep_for_others(ByteView place, const Row& row) {
    const Bytes key = note_key(0, place);
    KVSTORE_TRY(Stored kept, find(Table::kLog, key));
    if (quorum::merge(kept.row, row)) {
        facts_.stand_in_rows += kept.bytes.empty() ? 1U : 0U;
        parts_.engine.put(Table::kLog, key, quorum::encode_row(kept.row));
    }
    return {};
}

// A row from above the mark may be the only copy of a write at `one`, so it is never just dropped.
Status State::trim(ByteView place) {
    KVSTORE_TRY(const Stored before, find(Table::kCurrent, place));
    const Token token = quorum::token_in(place);
    Row row = before.row;
    quorum::trim(row, ring_->floor);
    Row stays = row;
    if (held(token).holding == Holding::kEmptying) {
        quorum::drop_late_pieces(stays, Row(), ring_->floor.gc_watermark_ms);
        stays = ring_->partition_of(token).is_on(parts_.self) ? stays : Row();
    }
    const bool is_handed_over =
        stays != row && row.highest().milliseconds() > ring_->floor.gc_watermark_ms;
    const Bytes value(is_handed_over ? row.value : ByteView());
    row.value = value;
    if (stays != before.row) {
        replace(place, before, stays);
    }
    return is_handed_over ? keep_for_others(place, row) : Status();
}

// ---- hints ----

Status State::note_hints(const Entry& entry) {
    const std::uint64_t most = parts_.hints_max / ring_->settings.slices;
    for (Decoder nodes(entry.nodes); nodes.ok() && !nodes.at_end();) {
        const NodeId node(nodes.varint());
        const quorum::Member* const member = ring_->find_member(node);
        if (member == nullptr || member->is_stale || node == parts_.self) {
            continue;
        }
        const Bytes key = note_key(node.value(), entry.place);
        ByteView nothing;
        KVSTORE_TRY(const bool has_hint, parts_.engine.find_blocking(Table::kLog, key, &nothing));
        if (has_hint) {
            continue;
        }
        if ((hints_.contains(node) ? hints_[node] : 0) >= most) {
            parts_.instruments.dropped_hints.add();
            continue;
        }
        parts_.engine.put(Table::kLog, key, {});
        ++hints_[node];
    }
    return {};
}

// A row that has changed since it was sent keeps its note.
Status State::forget(const Entry& entry) {
    const NodeId node(Decoder(entry.nodes).varint());
    const Bytes key = note_key(node.value(), entry.place);
    const bool is_hint = node != NodeId();
    KVSTORE_TRY(const Stored now,
                is_hint ? find(Table::kCurrent, entry.place) : find(Table::kLog, key));
    if (entry.number != 0 && entry.number != quorum::row_digest(entry.place, now.bytes)) {
        return {};
    }
    parts_.engine.erase(Table::kLog, key);
    if (is_hint) {
        uncount_hints(node, 1);
    } else if (!now.bytes.empty()) {
        --facts_.stand_in_rows;
    }
    return {};
}

void State::uncount_hints(NodeId node, std::uint64_t count) {
    std::uint64_t& left = hints_[node];
    left -= std::min(left, count);
    if (left == 0) {
        hints_.erase(node);
    }
}

Result<std::uint64_t> State::verify(storage::View& view) {
    ByteView stored;
    KVSTORE_TRY(const bool has_facts, view.find(Table::kMeta, kFactsKey, &stored));
    const Facts facts = has_facts ? Decoder(stored).fixed<Facts>() : Facts();
    Facts found;
    const std::unique_ptr<storage::Cursor> cursor = view.cursor(Table::kCurrent);
    for (cursor->seek({}); cursor->valid(); cursor->next()) {
        const ByteView place = cursor->key();
        const std::optional<Row> row = quorum::decode_row(cursor->value());
        if (!row || place.size() < quorum::kTokenSize ||
            quorum::token_in(place) != quorum::token_of(place.substr(quorum::kTokenSize))) {
            return unreadable("a row");
        }
        ++found.rows;
        found.mortal_rows += quorum::due_ms(*row) != 0 ? 1U : 0U;
    }
    KVSTORE_TRY_OK(cursor->status());
    if (found.rows != facts.rows || found.mortal_rows != facts.mortal_rows) {
        return Status(Code::kCorruption,
                      "the quorum replica has " + std::to_string(found.rows) +
                          " rows, which does not match its stored count");
    }
    return found.rows;
}

}  // namespace kvstore::replication::slices
