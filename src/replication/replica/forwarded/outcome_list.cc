#include "replication/replica/forwarded/outcome_list.h"

#include <array>

#include "wire/status.h"

namespace kvstore::replication {
namespace {

constexpr std::size_t kListedHeadSize = sizeof(std::uint64_t) + 1;
constexpr std::size_t kListedPutSize = 2 * sizeof(std::uint64_t);

void add_listed(std::uint64_t sequence, ListedOutcome::Kind kind, ByteView body, Bytes& list) {
    put_fixed(list, sequence);
    put_fixed(list, kind);
    put_length_prefixed(list, body);
}

}  // namespace

void OutcomeListWriter::add_operation(std::size_t at,
                                      const mvcc::OperationResult& result,
                                      std::size_t bytes_max) {
    (results_ ? *results_ : results_.emplace(bytes_max)).on_operation(at, result);
}

bool OutcomeListWriter::add_command(std::uint64_t sequence,
                                    const mvcc::CommandResult& result,
                                    Bytes& list) {
    mvcc::OutcomeWriter& results = results_ ? *results_ : results_.emplace();
    results.on_command(result);
    const bool is_whole = results.is_whole();
    if (is_whole) {
        add_listed(sequence, ListedOutcome::Kind::kResults, results.bytes(), list);
    }
    results_.reset();
    return is_whole;
}

void OutcomeListWriter::add_failure(std::uint64_t sequence, const Status& why, Bytes& list) {
    results_.reset();
    Bytes encoded;
    wire::encode_status(why, encoded);
    add_listed(sequence, ListedOutcome::Kind::kFailure, encoded, list);
}

void add_put_outcome(std::uint64_t sequence,
                     const mvcc::CommandResult& result,
                     bool had_previous,
                     Bytes& list) {
    std::array<char, kListedHeadSize + kListedPutSize> item{};
    store_fixed(item.data(), sequence);
    store_fixed(&item[sizeof(sequence)],
                had_previous ? ListedOutcome::Kind::kReplaced : ListedOutcome::Kind::kCreated);
    store_fixed(&item[kListedHeadSize], result.revision.value());
    store_fixed(&item[kListedHeadSize + sizeof(std::uint64_t)], result.stamp.raw());
    list.append(item.data(), item.size());
}

Status ListedOutcome::failure() const {
    Status why;
    const Status decoded = wire::decode_status(body, why);
    return decoded.ok() ? why : decoded.with_unknown_effect();
}

Status ListedOutcome::replay(mvcc::ApplySink* sink) const {
    if (kind == Kind::kResults) {
        return mvcc::replay_outcome(body, sink);
    }
    if (sink != nullptr) {
        Decoder from(body);
        sink->on_put({.revision = Revision(from.fixed<std::uint64_t>()),
                      .stamp = Version(from.fixed<std::uint64_t>()),
                      .changed = true},
                     kind == Kind::kReplaced);
    }
    return {};
}

std::optional<ListedOutcome> take_outcome(Decoder& list) {
    using Kind = ListedOutcome::Kind;
    ListedOutcome outcome;
    outcome.sequence = list.fixed<std::uint64_t>();
    outcome.kind = list.fixed<Kind>();
    outcome.body =
        outcome.kind < Kind::kResults ? list.bytes(kListedPutSize) : list.length_prefixed();
    const bool is_known = outcome.kind >= Kind::kCreated && outcome.kind <= Kind::kFailure;
    return list.ok() && is_known ? std::optional(outcome) : std::nullopt;
}

}  // namespace kvstore::replication
