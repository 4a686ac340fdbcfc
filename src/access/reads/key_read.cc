#include "access/reads/key_read.h"

#include <cstddef>
#include <optional>
#include <utility>

#include "env/client_budget.h"

namespace kvstore::access {
namespace {

// Reads that have waited reply together, however slowly their client reads. Those that exceed the
// budget must fail alone, or it would close their connection with all its other calls.
Status make_room_for_value(const env::ReadLoan& loan, std::size_t bytes) {
    if (bytes <= env::ClientBudget::kExemptBytes || loan.account() == nullptr || loan.has_ended()) {
        return {};
    }
    return loan.account()->make_room(bytes);
}

}  // namespace

KeyRead::KeyRead(Access& access,
                 kv::CallContext context,
                 kv::KeyspaceHandle keyspace,
                 Bytes key,
                 env::ClientAccount* account)
    : access_(access),
      loan_(account),
      context_(std::move(context)),
      keyspace_(std::move(keyspace)),
      key_(std::move(key)),
      began_(access.env().clock.now()) {
    context_.loan = &loan_;
}

void KeyRead::start(trace::Context parent) {
    context_.trace = parent;
    access_.begin_reads(batch_, context_, keyspace_);
    const ByteView only = key_;
    if (batch_.add_each({&only, 1}) == 0) {
        if (const Status added = batch_.add_together({&only, 1}); !added.ok()) {
            on_error(added);
            return;
        }
    }
    access_.count_read(context_, *keyspace_, key_);
    try_finish(/*has_waited=*/false);
}

void KeyRead::on_reads_ready() {
    try_finish(/*has_waited=*/true);
}

void KeyRead::try_finish(bool has_waited) {
    const kv::ReadResults results = batch_.peek(this);
    if (results.must_wait()) {
        return;
    }
    if (access_.activity().is_slow(began_)) {
        TimedCall(context_, keyspace_, "get", key_).end(access_.activity(), began_);
    }
    if (results.error != nullptr) {
        on_error(*results.error);
        return;
    }
    const std::optional<mvcc::Record>& record = results.records.front();
    if (record && has_waited) {
        if (const Status room = make_room_for_value(loan_, record->value.size()); !room.ok()) {
            on_error(room);
            return;
        }
    }
    if (record) {
        access_.note_cache_read(keyspace(), key_);
    }
    on_record(record ? &*record : nullptr);
}

}  // namespace kvstore::access
