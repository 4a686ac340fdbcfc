#include "replication/quorum/exchange.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "replication/planted_bugs.h"
#include "replication/quorum/slice.h"

namespace kvstore::replication::slices {
namespace {

// Between two comparisons while a move, a mark or an unfilled partition waits for them.
constexpr Duration kUrgentPause = std::chrono::milliseconds(500);
constexpr Duration kSumsTimeout = std::chrono::seconds(1);
constexpr Duration kPullTimeout = std::chrono::seconds(10);
constexpr std::size_t kNumbersOfSum = 3;

// Shows the rows of the question's ranges from its place `from` and before `to`, up to a page.
// Returns: the place at which to go on; empty: none is left.
template <typename Visit>
Result<Bytes> walk_ranges(const storage::View& view, const Parcel& question, Visit visit) {
    const std::unique_ptr<storage::Cursor> cursor = view.cursor(storage::Table::kCurrent);
    std::size_t rows = 0;
    std::size_t bytes = 0;
    for (const TokenRange range : question.ranges) {
        if (question.from.size() >= quorum::kTokenSize &&
            quorum::token_in(question.from) > range.last) {
            continue;
        }
        for (cursor->seek(std::max(question.from, quorum::place_of(range.first)));
             cursor->valid() && quorum::token_in(cursor->key()) <= range.last;
             cursor->next()) {
            if (!question.to.empty() && cursor->key() >= question.to) {
                return question.to;
            }
            if (++rows > kPageRows || bytes >= kPageBytes) {
                return Bytes(cursor->key());
            }
            bytes += cursor->key().size() + cursor->value().size();
            KVSTORE_TRY_OK(visit(cursor->key(), cursor->value()));
        }
        KVSTORE_TRY_OK(cursor->status());
    }
    return question.to;
}

Status find_missing(const storage::View& view,
                    const Parcel& question,
                    const quorum::Floor& floor,
                    Parcel& reply) {
    const auto add = [&](ByteView place, ByteView stored) -> Status {
        if (std::ranges::binary_search(question.numbers, quorum::row_digest(place, stored))) {
            return {};
        }
        std::optional<Row> row = quorum::decode_row(stored);
        if (!row) {
            return unreadable("a row");
        }
        quorum::trim(*row, floor);
        if (!row->is_absent()) {
            reply.items.push_back({.place = Bytes(place), .row = quorum::encode_row(*row)});
        }
        return {};
    };
    KVSTORE_TRY(reply.from, walk_ranges(view, question, add));
    return {};
}

// Adds up whole leaves from the first of `range` on, about a page of rows, and shortens `range`.
Status sum_leaves(const storage::View& view,
                  unsigned bits,
                  TokenRange& range,
                  quorum::HashTree& tree) {
    const std::unique_ptr<storage::Cursor> cursor = view.cursor(storage::Table::kCurrent);
    std::size_t rows = 0;
    std::size_t bytes = 0;
    for (cursor->seek(quorum::place_of(range.first));
         cursor->valid() && quorum::token_in(cursor->key()) <= range.last;
         cursor->next()) {
        const Token token = quorum::token_in(cursor->key());
        tree.add(token, quorum::row_digest(cursor->key(), cursor->value()));
        bytes += cursor->value().size();
        if (++rows >= kPageRows || bytes >= kPageBytes) {
            range.last = TokenRange::of_piece(quorum::piece_of(token, bits), bits).last;
        }
    }
    return cursor->status();
}

void count_pull(Instruments& instruments, std::size_t hashes, std::size_t row_bytes) {
    instruments.pull_calls.add();
    instruments.pull_bytes.add((hashes * sizeof(std::uint64_t)) + row_bytes);
}

}  // namespace

// Writes go on meanwhile. A leaf gets the difference between its rows and its sum at one moment.
async::Task<Status> Exchange::build_tree() {
    const RingHandle ring = slice_.store.state()->ring();
    const unsigned bits = ring->leaf_bits;
    for (const TokenRange partition : ring->ranges_in(slice_.range())) {
        for (TokenRange some = partition;;
             some = {.first = some.last + 1, .last = partition.last}) {
            KVSTORE_CO_TRY_OK(slice_.check_serves());
            const std::span<const std::uint64_t> now = slice_.store.state()->tree().leaves(some);
            const std::vector<std::uint64_t> before(now.begin(), now.end());
            quorum::HashTree found(some, bits);
            Store::ViewWork work = [bits, &some, &found](storage::View& view) {
                return sum_leaves(view, bits, some, found);
            };
            KVSTORE_CO_TRY_OK(co_await slice_.store.read(std::move(work)));
            const std::span<const std::uint64_t> sums = found.leaves(some);
            for (std::size_t i = 0; i < sums.size(); ++i) {
                const Token leaf = some.first + TokenRange::of_piece(i, bits).first;
                slice_.store.state()->tree().add(leaf, sums[i] - before[i]);
            }
            if (some.last == partition.last) {
                break;
            }
        }
    }
    slice_.store.state()->is_tree_built = true;
    co_return Status();
}

bool Exchange::wants_copy(const quorum::Ring& ring, Token token) const {
    const State::Held& held = slice_.store.state()->held(token);
    const quorum::Partition& partition = ring.partition_of(token);
    return quorum::takes_rows(held.holding) &&
           (held.holding != Holding::kFull ||
            (partition.stage == quorum::Stage::kCopy && held.copied != partition.epoch &&
             partition.next.contains(slice_.shared.self())));
}

void Exchange::accept_loss() {
    accepts_until_ = slice_.now() + (3 * kRequestTimeout);  // a new store first waits for one
}

bool Exchange::accepts_loss() const {
    return slice_.now() < accepts_until_;
}

bool Exchange::is_awaited() const {
    const quorum::Ring& ring = *slice_.store.state()->ring();
    return has_open_repair() || return_count_ != slice_.shared.peers.return_count() ||
           (ring.comparing != Epoch() && ring.comparing != confirmed_) ||
           std::ranges::any_of(ring.ranges_in(slice_.range()),
                               [&](TokenRange range) { return wants_copy(ring, range.first); });
}

async::Task<void> Exchange::run() {
    if (!slice_.store.state()->is_tree_built) {
        static_cast<void>(co_await build_tree());
        co_return;
    }
    const RingHandle ring = slice_.store.state()->ring();
    const MonotonicTime began = slice_.now();
    const bool may_hurry = began - kUrgentPause >= ended_at_ || ring->epoch != compared_;
    if (began - slice_.shared.settings.quorum.compare_interval < ended_at_ &&
        !(may_hurry && is_awaited())) {
        co_return;
    }
    const std::uint64_t asked = asked_count_;
    return_count_ = slice_.shared.peers.return_count();
    began_at_ = began;
    compared_ = ring->epoch;
    Offers offers = co_await ask_for_sums(ring);
    bool is_whole = true;
    for (const TokenRange range : ring->ranges_in(slice_.range())) {
        const Holding holding = slice_.store.holding(range.first);
        bool is_compared = holding == Holding::kNone;
        if (quorum::takes_rows(holding) &&
            (holding != Holding::kFilling || began >= slice_.store.forgetful_until())) {
            is_compared = co_await compare(ring, range, std::move(offers[range.first]));
        }
        is_whole = is_whole && is_compared;
    }
    if (is_whole && slice_.store.state() != nullptr) {
        done_count_ = asked;
        accepts_until_ = MonotonicTime::min();
        co_await slice_.store.remove_set_aside();
        co_await confirm(ring->comparing);
    }
    ended_at_ = slice_.now();
}

// A node that lost its confirmation would empty its partitions, so a log alone is not trusted with it.
async::Task<void> Exchange::confirm(Epoch comparing) {
    if (comparing == Epoch() || comparing == confirmed_) {
        co_return;
    }
    const Entry entry{.kind = Entry::Kind::kConfirmed, .epoch = comparing};
    const bool is_logged = co_await slice_.store.apply(entry);
    if (is_logged) {
        const Status persisted = co_await slice_.store.care(Store::Care::kPersist);
        confirmed_ = persisted.ok() ? comparing : confirmed_;
    }
}

async::Task<Exchange::Offers> Exchange::ask_for_sums(RingHandle ring) {
    Offers offers;
    async::Gate asking(slice_.shared.env.scheduler);
    for (const quorum::Member& member : ring->members) {
        if (member.id != slice_.shared.self()) {
            asking.spawn(ask_node(ring, member.id, &offers));
        }
    }
    co_await asking.close();
    co_return offers;
}

async::Task<void> Exchange::ask_node(RingHandle ring, NodeId node, Offers* offers) {
    Parcel question{.kind = Parcel::Kind::kSums, .ranges = ring->ranges_in(slice_.range())};
    std::erase_if(question.ranges, [&](TokenRange range) {
        const quorum::Partition& partition = ring->partition_of(range.first);
        return !partition.is_on(slice_.shared.self()) || !partition.readers().contains(node);
    });
    if (question.ranges.empty()) {
        co_return;
    }
    const Result<Parcel> reply =
        co_await slice_.ask(node, question, slice_.shared.in(kSumsTimeout));
    if (!reply.ok() || reply->numbers.size() != question.ranges.size() * kNumbersOfSum) {
        co_return;
    }
    for (std::size_t i = 0; i < question.ranges.size(); ++i) {
        const Token first = question.ranges[i].first;
        const auto told = std::span(reply->numbers).subspan(i * kNumbersOfSum);
        const auto holding = static_cast<Holding>(told[1]);
        if (quorum::gives_copy(Epoch(told[0]), ring->partition_of(first).epoch) &&
            holding != Holding::kNone && holding <= Holding::kFull) {
            (*offers)[first].push_back(
                {.source = {.node = node, .holding = holding}, .sum = told[2]});
        }
    }
}

// Returns: whether the partition is full, and has the rows of every replica that marks wait for.
async::Task<bool> Exchange::compare(RingHandle ring, TokenRange range, std::vector<Offer> offers) {
    const quorum::Partition& partition = ring->partition_of(range.first);
    const State::Held own = slice_.store.state()->held(range.first);
    std::vector<quorum::Source> sources{{.node = slice_.shared.self(), .holding = own.holding}};
    for (Offer& offer : offers) {
        if (!quorum::takes_rows(offer.source.holding)) {
            continue;
        }
        if (own.holding == Holding::kFull && offer.source.holding == Holding::kFilling) {
            continue;  // most leaves would differ, to no purpose
        }
        Status pulled = slice_.store.health();
        if (pulled.ok() && slice_.store.state()->tree().sum(range) != offer.sum) {
            pulled = co_await pull(partition.epoch, range, &offer.source);
        }
        if (pulled.ok()) {
            sources.push_back(offer.source);
        }
    }
    if (slice_.store.state() != nullptr && wants_copy(*ring, range.first) &&
        (quorum::is_filled(*ring, partition, sources) ||
         (began_at_ < accepts_until_ && quorum::are_all_left(*ring, partition, sources)))) {
        const bool keeps_life =
            own.holding == Holding::kFull || planted_bug(bugs::kQuorumReusesCounterLife);
        const std::uint64_t life = keeps_life ? own.life : slice_.shared.env.entropy.next();
        co_await slice_.set_holding(partition.epoch, range.first, Holding::kFull, life);
    }
    const auto is_covered = [&](NodeId node) {
        const quorum::Member* const member = ring->find_member(node);
        return member == nullptr || member->is_stale ||
               std::ranges::find(sources, node, &quorum::Source::node) != sources.end();
    };
    co_return slice_.store.holding(range.first) ==
        Holding::kFull&& std::ranges::all_of(partition.readers().nodes, is_covered);
}

// Lowers the holding of `source` if that has forgotten something meanwhile.
async::Task<Status> Exchange::pull(Epoch epoch, TokenRange range, quorum::Source* source) {
    Parcel question{.kind = Parcel::Kind::kLeaves, .epoch = epoch, .ranges = {range}};
    KVSTORE_CO_TRY(const Parcel leaves,
                   co_await slice_.ask(source->node, question, slice_.shared.in(kPullTimeout)));
    KVSTORE_CO_TRY_OK(slice_.store.health());
    source->holding = std::min(source->holding, leaves.holding);
    count_pull(slice_.shared.instruments, leaves.numbers.size(), 0);
    question.kind = Parcel::Kind::kRows;
    question.ranges = slice_.store.state()->tree().differences(range, leaves.numbers);
    for (bool has_more = !question.ranges.empty(); has_more; has_more = !question.from.empty()) {
        KVSTORE_CO_TRY_OK(co_await pull_page(&question, source));
    }
    co_return Status();
}

async::Task<Status> Exchange::pull_page(Parcel* question, quorum::Source* source) {
    const MonotonicTime began = slice_.now();
    question->to.clear();
    question->numbers.clear();
    Store::ViewWork list_own = [question](storage::View& view) -> Status {
        const auto add = [question](ByteView place, ByteView stored) {
            question->numbers.push_back(quorum::row_digest(place, stored));
            return Status();
        };
        KVSTORE_TRY(question->to, walk_ranges(view, *question, add));
        std::ranges::sort(question->numbers);
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await slice_.store.read(std::move(list_own)));
    KVSTORE_CO_TRY(const Parcel reply,
                   co_await slice_.ask(source->node, *question, slice_.shared.in(kPullTimeout)));
    source->holding = std::min(source->holding, reply.holding);
    std::vector<Bytes> entries;
    std::size_t bytes = 0;
    for (const Item& item : reply.items) {
        entries.push_back(encode_entry({.kind = Entry::Kind::kPulled,
                                        .epoch = question->epoch,
                                        .place = item.place,
                                        .row = item.row}));
        bytes += entries.back().size();
    }
    count_pull(slice_.shared.instruments, question->numbers.size(), bytes);
    const bool is_taken = co_await slice_.store.apply_all(std::move(entries));
    if (!is_taken || (!reply.from.empty() && reply.from <= question->from)) {
        co_return Status(Code::kUnavailable, "the rows could not be stored");
    }
    question->from = reply.from;
    co_await slice_.pace(began, bytes);
    co_return Status();
}

async::Task<Result<Parcel>> Exchange::answer(const Parcel* question) {
    State* const state = slice_.store.state();
    if (state == nullptr || !state->is_tree_built || question->ranges.empty()) {
        co_return not_ready_status();
    }
    Parcel reply;
    const RingHandle ring = state->ring();
    if (question->kind == Parcel::Kind::kSums) {
        for (const TokenRange range : question->ranges) {
            const auto holding = static_cast<std::uint64_t>(state->held(range.first).holding);
            reply.numbers.insert(
                reply.numbers.end(),
                {ring->epoch_of(range).value(), holding, state->tree().sum(range)});
        }
        co_return reply;
    }
    const TokenRange first = question->ranges.front();
    reply.holding = state->held(first.first).holding;
    if (!quorum::gives_copy(ring->epoch_of(first), question->epoch) ||
        !quorum::takes_rows(reply.holding)) {
        co_return not_ready_status();
    }
    if (question->kind == Parcel::Kind::kLeaves) {
        const std::span<const std::uint64_t> leaves = state->tree().leaves(first);
        reply.numbers.assign(leaves.begin(), leaves.end());
        co_return reply;
    }
    Store::ViewWork work = [question, &ring, &reply](storage::View& view) {
        return find_missing(view, *question, ring->floor, reply);
    };
    KVSTORE_CO_TRY_OK(co_await slice_.store.read(std::move(work)));
    co_return reply;
}

}  // namespace kvstore::replication::slices
