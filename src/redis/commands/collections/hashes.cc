// Commands on hashes.
#include <cmath>
#include <cstdint>
#include <string>

#include "base/parse.h"
#include "mvcc/float_text.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/programs/collection_call.h"
#include "redis/programs/collection_reads.h"

namespace kvstore::redis {
namespace {

using collection::Element;
using collection::Event;

// ---- read ----

void reply_field(CollectionCall& call, OpenTable hash, ByteView field) {
    const std::optional<ByteView> value = hash->find(field);
    value ? call.reply().bulk(*value) : call.reply().null();
}

void hget(CollectionCall& call) {
    reply_field(call, call.open_hash_fields(2), call[2]);
}

void hmget(CollectionCall& call) {
    const OpenTable hash = call.open_hash_fields(2);
    call.reply().array(call.size() - 2);
    for (std::size_t i = 2; i < call.size() && call.keep_running(); ++i) {
        reply_field(call, hash, call[i]);
    }
}

void hexists(CollectionCall& call) {
    call.integer(call.open_hash_fields(2)->find(call[2]) ? 1 : 0);
}

void hstrlen(CollectionCall& call) {
    call.integer(call.open_hash_fields(2)->find(call[2]).value_or(ByteView()).size());
}

template <bool WithNames, bool WithValues>
void list_fields(CollectionCall& call) {
    const OpenTable hash = call.open_hash(call[1], Use::kRead);
    WithNames&& WithValues ? call.reply().map(hash->size()) : call.reply().array(hash->size());
    hash->visit([&call](Element field) {
        if (WithNames) {
            call.reply().bulk(field.name);
        }
        if (WithValues) {
            call.reply().bulk(field.value);
        }
        return call.keep_running();
    });
}

void hrandfield(CollectionCall& call) {
    const auto write = [&call](OpenKey& hash, std::uint64_t rank, bool with_value) {
        const Element field = OpenTable(hash)->at(rank);
        call.reply().bulk(field.name);
        if (with_value) {
            call.reply().bulk(field.value);
        }
    };
    reply_random(call, mvcc::ValueKind::kHash, "withvalues", write);
}

// ---- write ----

// Returns: how many fields are new.
std::uint64_t set_fields(CollectionCall& call) {
    if (call.size() % 2 != 0) {
        call.fail(wrong_arity_text(call.name()));
        return 0;
    }
    for (std::size_t i = 2; i < call.size(); i += 2) {
        if (!call.check_size(call[i], call[i + 1])) {
            return 0;
        }
    }
    const OpenTable hash = call.open_hash(call[1], Use::kWrite);
    std::uint64_t added = 0;
    for (std::size_t i = 2; i < call.size() && call.keep_running(); i += 2) {
        added += hash->put(call[i], call[i + 1]) ? 1U : 0U;
    }
    call.store(hash, Event::kHset);
    return added;
}

void hset(CollectionCall& call) {
    call.integer(set_fields(call));
}

void hmset(CollectionCall& call) {
    set_fields(call);
    call.reply().ok();
}

// Keeps the field's deadline. Returns: false if it is too large.
bool set_field(CollectionCall& call, OpenTable hash, ByteView value, Event event) {
    if (!call.check_size(call[2], value) || !call.keep_running()) {
        return false;
    }
    hash->put(call[2], value, hash->deadline_of(call[2]));
    call.store(hash, event);
    return true;
}

void hsetnx(CollectionCall& call) {
    const OpenTable hash = call.open_hash(call[1], Use::kWrite);
    call.integer(!hash->find(call[2]) && set_field(call, hash, call[3], Event::kHset) ? 1 : 0);
}

void hdel(CollectionCall& call) {
    call.erase_named(call.open_hash(call[1], Use::kWrite), Event::kHdel);
}

void hincrby(CollectionCall& call) {
    const std::optional<std::int64_t> delta = call.integer_at(3);
    if (!delta) {
        return;
    }
    const OpenTable hash = call.open_hash(call[1], Use::kReadWrite);
    const std::optional<std::int64_t> before = parse_int64(hash->find(call[2]).value_or("0"));
    std::int64_t sum = 0;
    if (!before) {
        call.fail("ERR hash value is not an integer");
    } else if (__builtin_add_overflow(*before, *delta, &sum)) {
        call.fail("ERR increment or decrement would overflow");
    } else if (set_field(call, hash, std::to_string(sum), Event::kHincrby)) {
        call.reply().integer(sum);
    }
}

void hincrbyfloat(CollectionCall& call) {
    const std::optional<long double> delta = mvcc::parse_float(call[3]);
    if (!delta || std::isinf(*delta)) {
        call.fail(delta ? "ERR value is NaN or Infinity" : "ERR value is not a valid float");
        return;
    }
    const OpenTable hash = call.open_hash(call[1], Use::kReadWrite);
    const std::optional<long double> before = mvcc::parse_float(hash->find(call[2]).value_or("0"));
    if (!before || !std::isfinite(*before + *delta)) {
        call.fail(before ? "ERR increment would produce NaN or Infinity"
                         : "ERR hash value is not a float");
        return;
    }
    mvcc::FloatText room;
    const ByteView sum = mvcc::format_float(*before + *delta, room);
    if (set_field(call, hash, sum, Event::kHincrbyfloat)) {
        call.reply().bulk(sum);
    }
}

}  // namespace

CommandRows hash_commands() {
    // clang-format off
    return {
        {"hdel", -3, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<hdel>,
         "2.0.0", "Deletes fields of a hash and counts those that existed"},
        {"hexists", 3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<hexists>,
         "2.0.0", "Tells whether a hash has a field"},
        {"hget", 3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<hget>,
         "2.0.0", "Reads one field of a hash"},
        {"hgetall", 2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<list_fields<true, true>>,
         "2.0.0", "Reads a whole hash"},
        {"hincrby", 4, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<hincrby>,
         "2.0.0", "Adds an integer to a field"},
        {"hincrbyfloat", 4, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<hincrbyfloat>,
         "2.6.0", "Adds a decimal number to a field"},
        {"hkeys", 2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<list_fields<true, false>>,
         "2.0.0", "Lists the field names of a hash"},
        {"hlen", 2, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<count_elements<mvcc::ValueKind::kHash>>,
         "2.0.0", "Counts the fields of a hash"},
        {"hmget", -3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<hmget>,
         "2.0.0", "Reads several fields of a hash"},
        {"hmset", -4, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<hmset>,
         "2.0.0", "As HSET, but replies OK"},
        {"hrandfield", -2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<hrandfield>,
         "6.2.0", "Picks fields of a hash at random"},
        {"hscan", -3, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<scan_elements<mvcc::ValueKind::kHash>>,
         "2.8.0", "Reads a hash a page at a time; the cursor is valid on every node"},
        {"hset", -4, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<hset>,
         "2.0.0", "Writes fields of a hash and counts the new ones"},
        {"hsetnx", 4, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<hsetnx>,
         "2.0.0", "Creates a field unless it exists"},
        {"hstrlen", 3, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<hstrlen>,
         "3.2.0", "Returns the size of a field's value in bytes"},
        {"hvals", 2, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<list_fields<false, true>>,
         "2.0.0", "Lists the values of a hash"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
