#include "replication/quorum/hints.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "replication/planted_bugs.h"
#include "replication/quorum/slice.h"

namespace kvstore::replication::slices {
namespace {

using storage::Table;

constexpr Duration kOfferTimeout = std::chrono::seconds(5);

struct Note {
    Item item;
    std::uint64_t digest = 0;
    std::vector<NodeId> owed_to{};
    std::uint32_t lacking = 0;  // how many of those have yet to confirm it
};

// Lifetime  In the frame of deliver_hints().
class Delivery {
public:
    // Node 0 stands for the rows that this node keeps as a stand-in.
    Delivery(Slice& slice, NodeId node)
        : slice_(slice), node_(node), from_(note_key(node.value())) {
        put_varint(named_, node.value());
    }

    // `counted`: how many notes the state knows of.
    async::Task<Status> run(std::uint64_t counted) {
        for (bool is_first = true; !from_.empty(); is_first = false) {
            KVSTORE_CO_TRY_OK(slice_.check_serves());
            Store::ViewWork work = [this](storage::View& view) {
                return read_page(view);
            };
            KVSTORE_CO_TRY_OK(co_await slice_.store.read(std::move(work)));
            if (is_first && notes_.empty()) {
                const Entry gone{
                    .kind = Entry::Kind::kHintsGone, .number = counted, .nodes = named_};
                co_await slice_.store.apply(gone);
            }
            const bool is_any_taken = co_await deliver_page();
            if (!is_any_taken) {
                skip_partition();
            }
        }
        co_return Status();
    }

private:
    Status read_page(storage::View& view) {
        notes_.clear();
        const Bytes prefix = note_key(node_.value());
        const std::unique_ptr<storage::Cursor> cursor = view.cursor(Table::kLog);
        std::size_t bytes = 0;
        for (cursor->seek(std::exchange(from_, {}));
             cursor->valid() && cursor->key().starts_with(prefix);
             cursor->next()) {
            if (notes_.size() == kPageRows || bytes >= kPageBytes) {
                from_ = cursor->key();
                break;
            }
            Item item{.place = Bytes(cursor->key().substr(prefix.size())),
                      .row = Bytes(cursor->value())};
            if (node_ != NodeId()) {
                ByteView stored;
                KVSTORE_TRY(const bool is_found, view.find(Table::kCurrent, item.place, &stored));
                item.row = is_found ? stored : ByteView();
            }
            bytes += item.place.size() + item.row.size();
            const std::uint64_t digest = quorum::row_digest(item.place, item.row);
            notes_.push_back({.item = std::move(item), .digest = digest});
        }
        return cursor->status();
    }

    // So that a million notes for a node that takes none are not read again and again.
    void skip_partition() {
        if (from_.empty()) {
            return;
        }
        const unsigned bits = slice_.ring()->partition_bits();
        const std::size_t partition =
            quorum::piece_of(quorum::token_in(notes_.back().item.place), bits);
        const Token next = TokenRange::of_piece(partition, bits).last + 1;
        from_ = next == 0 ? Bytes() : note_key(node_.value(), quorum::place_of(next));
    }

    void address(const quorum::Ring& ring, Note& note) const {
        const quorum::Partition& partition = ring.partition_of(quorum::token_in(note.item.place));
        const quorum::Member* const member = ring.find_member(node_);
        if (node_ == NodeId()) {
            note.owed_to = partition.readers().nodes;
            note.lacking = partition.readers().w;
        } else if (member != nullptr && !member->is_stale && partition.is_on(node_) &&
                   !note.item.row.empty()) {
            note.owed_to = {node_};
            note.lacking = planted_bug(bugs::kQuorumForgetsHintEarly) ? 0 : 1;
        }
    }

    async::Task<bool> deliver_page() {
        std::map<NodeId, std::vector<Note*>> by_receiver;
        for (Note& note : notes_) {
            address(*slice_.ring(), note);
            for (const NodeId receiver : note.owed_to) {
                by_receiver[receiver].push_back(&note);
            }
        }
        for (const auto& [receiver, notes] : by_receiver) {
            if (!slice_.shared.peers.is_silent(receiver, Rounds::kAway)) {
                static_cast<void>(co_await offer(receiver, notes));
            }
        }
        std::vector<Bytes> entries;
        for (const Note& note : notes_) {
            if (note.lacking == 0) {
                entries.push_back(encode_entry({.kind = Entry::Kind::kForget,
                                                .number = note.owed_to.empty() ? 0 : note.digest,
                                                .nodes = named_,
                                                .place = note.item.place}));
            }
        }
        const bool is_any_taken = !entries.empty();
        const bool is_logged = co_await slice_.store.apply_all(std::move(entries));
        co_return is_any_taken&& is_logged;
    }

    // Counts the notes that the receiver has. Returns: those that it asks for.
    static std::vector<Note*> take_verdicts(const Parcel& reply, std::span<Note* const> notes) {
        std::vector<Note*> wanted;
        for (std::size_t i = 0; i < std::min(notes.size(), reply.numbers.size()); ++i) {
            if (reply.numbers[i] == static_cast<std::uint64_t>(Verdict::kDone)) {
                notes[i]->lacking -= std::min(notes[i]->lacking, 1U);
            } else if (reply.numbers[i] == static_cast<std::uint64_t>(Verdict::kWanted)) {
                wanted.push_back(notes[i]);
            }
        }
        return wanted;
    }

    async::Task<Status> offer(NodeId receiver, std::vector<Note*> notes) {
        const MonotonicTime began = slice_.now();
        Parcel question{.kind = Parcel::Kind::kOffer};
        for (const Note* const note : notes) {
            question.items.push_back({.place = note->item.place});
            question.numbers.push_back(note->digest);
        }
        const async::Deadline deadline = slice_.shared.in(kOfferTimeout);
        KVSTORE_CO_TRY(Parcel reply, co_await slice_.ask(receiver, std::move(question), deadline));
        notes = take_verdicts(reply, notes);
        Parcel copies{.kind = Parcel::Kind::kCopies};
        std::size_t bytes = 0;
        for (const Note* const note : notes) {
            copies.items.push_back(note->item);
            bytes += note->item.place.size() + note->item.row.size();
        }
        if (!notes.empty()) {
            KVSTORE_CO_TRY(reply, co_await slice_.ask(receiver, std::move(copies), deadline));
            take_verdicts(reply, notes);
            co_await slice_.pace(began, bytes);
        }
        co_return Status();
    }

    Slice& slice_;
    NodeId node_;
    Bytes named_;
    Bytes from_;  // the key of the next page; empty: none
    std::vector<Note> notes_;
};

}  // namespace

async::Task<void> deliver_hints(Slice* slice) {
    std::map<NodeId, std::uint64_t> counts = slice->store.state()->hints();
    if (slice->store.state()->facts().stand_in_rows > 0) {
        counts[NodeId()] = 0;
    }
    for (const auto& [node, count] : counts) {
        const quorum::Member* const member = slice->ring()->find_member(node);
        if (member == nullptr || member->is_stale ||
            !slice->shared.peers.is_silent(node, Rounds::kAway)) {
            Delivery delivery(*slice, node);
            static_cast<void>(co_await delivery.run(count));
        }
    }
}

async::Task<Result<Parcel>> answer_offer(Slice* slice, const Parcel* question) {
    if (question->numbers.size() != question->items.size()) {
        co_return malformed_question();
    }
    constexpr auto kWanted = static_cast<std::uint64_t>(Verdict::kWanted);
    Parcel reply;
    for (const Item& item : question->items) {
        const bool takes = quorum::takes_rows(slice->store.holding(quorum::token_in(item.place)));
        reply.numbers.push_back(takes ? kWanted : static_cast<std::uint64_t>(Verdict::kNotReady));
    }
    Store::ViewWork work = [question, &reply](storage::View& view) -> Status {
        for (std::size_t i = 0; i < reply.numbers.size(); ++i) {
            const ByteView place = question->items[i].place;
            ByteView stored;
            KVSTORE_TRY(const bool is_found, view.find(Table::kCurrent, place, &stored));
            if (is_found && reply.numbers[i] == kWanted &&
                quorum::row_digest(place, stored) == question->numbers[i]) {
                reply.numbers[i] = static_cast<std::uint64_t>(Verdict::kDone);
            }
        }
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await slice->store.read(std::move(work)));
    co_return reply;
}

async::Task<Result<Parcel>> answer_copies(Slice* slice, const Parcel* question) {
    std::vector<Bytes> entries;
    entries.reserve(question->items.size());
    for (const Item& item : question->items) {
        entries.push_back(
            encode_entry({.kind = Entry::Kind::kCopy, .place = item.place, .row = item.row}));
    }
    const std::vector<Verdict> verdicts = co_await slice->store.propose_all(std::move(entries));
    Parcel reply;
    for (const Verdict verdict : verdicts) {
        reply.numbers.push_back(static_cast<std::uint64_t>(verdict));
    }
    co_return reply;
}

}  // namespace kvstore::replication::slices
