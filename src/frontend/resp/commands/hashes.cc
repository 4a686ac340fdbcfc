// Commands on hashes.
#include <cmath>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>

#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/arguments.h"
#include "frontend/resp/programs/table_call.h"
#include "frontend/resp/programs/table_reads.h"
#include "mvcc/programs/float_text.h"

namespace kvstore::resp {
namespace {

using collection::Element;
using collection::Event;

// ---- read ----

void reply_field(TableCall& call, OpenTable& hash, ByteView field) {
    if (const std::optional<ByteView> value = hash->find(field)) {
        call.reply().bulk(*value);
    } else {
        call.reply().null();
    }
}

void hget(TableCall& call) {
    reply_field(call, call.open(call[1], Use::kRead), call[2]);
}

void hmget(TableCall& call) {
    OpenTable& hash = call.open(call[1], Use::kRead);
    call.reply().array(call.size() - 2);
    for (std::size_t i = 2; i < call.size() && call.keep_running(); ++i) {
        reply_field(call, hash, call[i]);
    }
}

void hexists(TableCall& call) {
    call.integer(call.open(call[1], Use::kRead)->find(call[2]) ? 1 : 0);
}

void hstrlen(TableCall& call) {
    call.integer(call.open(call[1], Use::kRead)->find(call[2]).value_or(ByteView()).size());
}

void hlen(TableCall& call) {
    call.integer(call.open(call[1], Use::kRead)->size());
}

template <bool WithNames, bool WithValues>
void list_fields(TableCall& call) {
    OpenTable& hash = call.open(call[1], Use::kRead);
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

void hscan(TableCall& call) {
    scan_table(call, /*has_values=*/true);
}

void hrandfield(TableCall& call) {
    if (call.size() == 2) {
        OpenTable& hash = call.open(call[1], Use::kRead);
        hash->size() == 0 ? call.reply().null()
                          : call.reply().bulk(hash->at(call.random() % hash->size()).name);
        return;
    }
    const std::optional<std::int64_t> count = parse_pick_count(call, call[2]);
    const bool with_values = call.size() == 4 && equals_ignoring_case(call[3], "withvalues");
    if (!count || (call.size() > 3 && !with_values)) {
        call.fail(kSyntaxError);
        return;
    }
    if (with_values && std::abs(*count) > std::numeric_limits<std::int64_t>::max() / 2) {
        call.fail("ERR value is out of range");
        return;
    }
    const bool has_pairs = with_values && call.reply().protocol() == Protocol::kResp3;
    pick_randomly(
        call,
        call.open(call[1], Use::kRead),
        *count,
        [&](std::size_t picked) {
            call.reply().array(picked * (with_values && !has_pairs ? 2 : 1));
        },
        [&](Element field) {
            if (has_pairs) {
                call.reply().array(2);
            }
            call.reply().bulk(field.name);
            if (with_values) {
                call.reply().bulk(field.value);
            }
        });
}

// ---- write ----

// Returns: how many fields are new.
std::uint64_t set_fields(TableCall& call) {
    if (call.size() % 2 != 0) {
        call.fail(wrong_arity_text(call.name()));
        return 0;
    }
    for (std::size_t i = 2; i < call.size(); i += 2) {
        if (!call.check_size(call[i], call[i + 1])) {
            return 0;
        }
    }
    OpenTable& hash = call.open(call[1], Use::kWrite);
    std::uint64_t added = 0;
    for (std::size_t i = 2; i < call.size() && call.keep_running(); i += 2) {
        added += hash->put(call[i], call[i + 1]) ? 1U : 0U;
    }
    call.store(hash, Event::kHset);
    return added;
}

void hset(TableCall& call) {
    call.integer(set_fields(call));
}

void hmset(TableCall& call) {
    set_fields(call);
    call.reply().ok();
}

// Returns: false if it is too large.
bool set_field(TableCall& call, OpenTable& hash, ByteView value, Event event) {
    if (!call.check_size(call[2], value) || !call.keep_running()) {
        return false;
    }
    hash->put(call[2], value);
    call.store(hash, event);
    return true;
}

void hsetnx(TableCall& call) {
    OpenTable& hash = call.open(call[1], Use::kWrite);
    call.integer(!hash->find(call[2]) && set_field(call, hash, call[3], Event::kHset) ? 1 : 0);
}

void hdel(TableCall& call) {
    OpenTable& hash = call.open(call[1], Use::kWrite);
    std::uint64_t deleted = 0;
    for (std::size_t i = 2; i < call.size() && call.keep_running(); ++i) {
        deleted += hash->erase(call[i]) ? 1U : 0U;
    }
    if (deleted > 0) {
        call.store(hash, Event::kHdel);
    }
    call.integer(deleted);
}

void hincrby(TableCall& call) {
    const std::optional<std::int64_t> delta = parse_int64(call[3]);
    if (!delta) {
        call.fail(kNotAnInteger);
        return;
    }
    OpenTable& hash = call.open(call[1], Use::kReadWrite);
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

void hincrbyfloat(TableCall& call) {
    const std::optional<long double> delta = mvcc::parse_float(call[3]);
    if (!delta || std::isinf(*delta)) {
        call.fail(delta ? "ERR value is NaN or Infinity" : "ERR value is not a valid float");
        return;
    }
    OpenTable& hash = call.open(call[1], Use::kReadWrite);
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
    constexpr CommandFlags kReadsOne = kReadsFast | kFlagProgram;
    constexpr CommandFlags kReadsMany = kFlagReadonly | kFlagProgram;
    constexpr CommandFlags kAdds = kGrowsFast | kFlagProgram;
    // clang-format off
    return {
        {"hdel", -3, kWrite, kWritesFast | kFlagProgram, kOneKey, Permission::kKeys, on_hashes<hdel>,
         "2.0.0", "Deletes fields of a hash and counts those that existed"},
        {"hexists", 3, kRead, kReadsOne, kOneKey, Permission::kKeys, on_hashes<hexists>,
         "2.0.0", "Tells whether a hash has a field"},
        {"hget", 3, kRead, kReadsOne, kOneKey, Permission::kKeys, on_hashes<hget>,
         "2.0.0", "Reads one field of a hash"},
        {"hgetall", 2, kRead, kReadsMany, kOneKey, Permission::kKeys, on_hashes<list_fields<true, true>>,
         "2.0.0", "Reads a whole hash"},
        {"hincrby", 4, kWrite, kAdds, kOneKey, Permission::kKeys, on_hashes<hincrby>,
         "2.0.0", "Adds an integer to a field"},
        {"hincrbyfloat", 4, kWrite, kAdds, kOneKey, Permission::kKeys, on_hashes<hincrbyfloat>,
         "2.6.0", "Adds a decimal number to a field"},
        {"hkeys", 2, kRead, kReadsMany, kOneKey, Permission::kKeys, on_hashes<list_fields<true, false>>,
         "2.0.0", "Lists the field names of a hash"},
        {"hlen", 2, kRead, kReadsOne, kOneKey, Permission::kKeys, on_hashes<hlen>,
         "2.0.0", "Counts the fields of a hash"},
        {"hmget", -3, kRead, kReadsOne, kOneKey, Permission::kKeys, on_hashes<hmget>,
         "2.0.0", "Reads several fields of a hash"},
        {"hmset", -4, kWrite, kAdds, kOneKey, Permission::kKeys, on_hashes<hmset>,
         "2.0.0", "As HSET, but replies OK"},
        {"hrandfield", -2, kRead, kReadsMany, kOneKey, Permission::kKeys, on_hashes<hrandfield>,
         "6.2.0", "Picks fields of a hash at random"},
        {"hscan", -3, kRead, kReadsMany, kOneKey, Permission::kKeys, on_hashes<hscan>,
         "2.8.0", "Reads a hash a page at a time; the cursor is valid on every node"},
        {"hset", -4, kWrite, kAdds, kOneKey, Permission::kKeys, on_hashes<hset>,
         "2.0.0", "Writes fields of a hash and counts the new ones"},
        {"hsetnx", 4, kWrite, kAdds, kOneKey, Permission::kKeys, on_hashes<hsetnx>,
         "2.0.0", "Creates a field unless it exists"},
        {"hstrlen", 3, kRead, kReadsOne, kOneKey, Permission::kKeys, on_hashes<hstrlen>,
         "3.2.0", "Returns the size of a field's value in bytes"},
        {"hvals", 2, kRead, kReadsMany, kOneKey, Permission::kKeys, on_hashes<list_fields<false, true>>,
         "2.0.0", "Lists the values of a hash"},
    };
    // clang-format on
}

}  // namespace kvstore::resp
