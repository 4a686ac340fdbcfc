// Commands on the deadlines of hash fields, and the others that name their fields after FIELDS.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {
namespace {

using collection::Event;

// Replies for one field.
constexpr std::int64_t kFieldIsAbsent = -2;
constexpr std::int64_t kFieldHasNoDeadline = -1;
constexpr std::int64_t kFieldIsSkipped = 0;
constexpr std::int64_t kFieldIsChanged = 1;
constexpr std::int64_t kFieldIsDeleted = 2;

// ---- arguments ----
// After a wrong one, the error is the reply, and the results have no meaning.

// Positions among the arguments.
struct FieldList {
    std::size_t first = 0;  // 0: FIELDS is missing
    std::size_t end = 0;
    std::size_t step = 1;  // 2 if each has a value
};

// The list is all that follows the key.
FieldList take_only_fields(CollectionCall& call) {
    const std::int64_t count = parse_int64(call[3]).value_or(0);
    if (!equals_ignoring_case(call[2], "fields")) {
        call.fail("ERR Mandatory argument FIELDS is missing or not at the right position");
    } else if (count < 1) {
        call.fail("ERR Number of fields must be a positive integer");
    } else if (static_cast<std::size_t>(count) != call.size() - 4) {
        call.fail("ERR The `numfields` parameter must match the number of arguments");
    }
    return {.first = 4, .end = call.size()};
}

// `at` is the position of FIELDS, and moves to the last argument of the list.
void take_field_list(CollectionCall& call,
                     std::size_t& at,
                     std::string_view wrong_count,
                     FieldList& list) {
    const std::int64_t count = at + 1 < call.size() ? parse_int64(call[at + 1]).value_or(0) : 0;
    if (list.first != 0) {
        call.fail("ERR FIELDS keyword specified multiple times");
    } else if (count < 1 || count > std::numeric_limits<std::int32_t>::max()) {
        call.fail(wrong_count);
    } else if (const std::size_t end = at + 2 + (static_cast<std::size_t>(count) * list.step);
               end > call.size()) {
        call.fail("ERR wrong number of arguments");
    } else {
        list.first = at + 2;
        list.end = end;
        at = end - 1;
    }
}

void refuse_unknown_argument(CollectionCall& call, ByteView word) {
    constexpr std::size_t kQuotedBytesMax = 128;
    call.fail("ERR unknown argument: " + std::string(word.substr(0, kQuotedBytesMax)));
}

constexpr std::uint64_t unit_ms_of(TimeForm form) {
    return form == TimeForm::kSeconds || form == TimeForm::kAtSeconds ? 1000 : 1;
}

// The date from which times of this form count.
std::uint64_t origin_ms_of(TimeForm form, std::uint64_t now_ms) {
    return form == TimeForm::kSeconds || form == TimeForm::kMilliseconds ? now_ms : 0;
}

std::uint64_t take_deadline(CollectionCall& call, std::size_t at, TimeForm form) {
    const std::int64_t time = call.integer_at(at).value_or(0);
    const std::uint64_t origin_ms = origin_ms_of(form, call.now_ms());
    const std::uint64_t room_ms =
        std::max(collection::Table::kDeadlineMsMax, origin_ms) - origin_ms;
    if (time < 0) {
        call.fail("ERR invalid expire time, must be >= 0");
    } else if (static_cast<std::uint64_t>(time) > room_ms / unit_ms_of(form)) {
        call.fail("ERR invalid expire time in '" + std::string(call.name()) + "' command");
    }
    return origin_ms + (static_cast<std::uint64_t>(time) * unit_ms_of(form));
}

void check_expiring_names(CollectionCall& call, const FieldList& list) {
    constexpr std::size_t kBytesMax = collection::Table::kExpiringNameBytesMax;
    for (std::size_t at = list.first; at < list.end && call.is_ok(); at += list.step) {
        if (call[at].size() > kBytesMax) {
            call.fail("ERR the name of a field with a TTL has at most " +
                      std::to_string(kBytesMax) + " bytes; use a shorter name");
        }
    }
}

// The arguments of HEXPIRE and its relatives after the time.
struct ExpireFieldsOptions {
    enum class Condition : std::uint8_t { kAlways, kIfNone, kIfSome, kIfLater, kIfEarlier };

    static ExpireFieldsOptions take(CollectionCall& call) {
        ExpireFieldsOptions options;
        bool has_conflict = false;
        for (std::size_t at = 3; at < call.size() && call.is_ok(); ++at) {
            if (const std::optional<Condition> condition = condition_of(call[at])) {
                has_conflict = has_conflict || (options.condition != Condition::kAlways &&
                                                options.condition != *condition);
                options.condition = *condition;
            } else if (!equals_ignoring_case(call[at], "fields")) {
                refuse_unknown_argument(call, call[at]);
            } else if (options.fields.first == 0 && at + 2 >= call.size()) {
                call.fail("ERR FIELDS requires at least numfields and one field argument");
            } else {
                take_field_list(
                    call, at, "ERR Parameter `numFields` should be greater than 0", options.fields);
            }
        }
        if (options.fields.first == 0) {
            call.fail("ERR missing FIELDS argument");
        } else if (has_conflict) {
            call.fail("ERR Multiple condition flags specified");
        }
        return options;
    }

    static std::optional<Condition> condition_of(ByteView word) {
        using enum Condition;
        return find_word<Condition>(
            word, {{"nx", kIfNone}, {"xx", kIfSome}, {"gt", kIfLater}, {"lt", kIfEarlier}});
    }

    // `old_ms` is 0 for a field that never expires.
    [[nodiscard]] bool allows(std::uint64_t old_ms, std::uint64_t new_ms) const {
        switch (condition) {
            case Condition::kAlways: break;
            case Condition::kIfNone: return old_ms == 0;
            case Condition::kIfSome: return old_ms != 0;
            case Condition::kIfLater: return old_ms != 0 && new_ms > old_ms;
            case Condition::kIfEarlier: return old_ms == 0 || new_ms < old_ms;
        }
        return true;
    }

    Condition condition = Condition::kAlways;
    FieldList fields;
};

// The arguments of HGETEX and HSETEX after the key.
struct FieldAccessOptions {
    static FieldAccessOptions take(CollectionCall& call, bool sets) {
        const std::string timeless = sets ? "keepttl" : "persist";
        FieldAccessOptions options{.fields = {.step = sets ? 2U : 1U}};
        for (std::size_t at = 2; at < call.size() && call.is_ok(); ++at) {
            const std::optional<TimeForm> form = form_of(call[at]);
            const bool says_timeless = call.is_option(at, timeless);
            if (call.is_option(at, "fields")) {
                take_field_list(call, at, "ERR invalid number of fields", options.fields);
            } else if ((form || says_timeless) && (options.deadline_ms || options.is_timeless)) {
                call.fail("ERR Only one of EX, PX, EXAT, PXAT or " + upper_case(timeless) +
                          " arguments can be specified");
            } else if (form && at + 1 == call.size()) {
                call.fail("ERR missing expire time");
            } else if (form) {
                options.deadline_ms = take_deadline(call, ++at, *form);
            } else if (says_timeless) {
                options.is_timeless = true;
            } else if (!sets || (!call.is_option(at, "fnx") && !call.is_option(at, "fxx"))) {
                refuse_unknown_argument(call, call[at]);
            } else if (options.must_exist) {
                call.fail("ERR Only one of FXX or FNX arguments can be specified");
            } else {
                options.must_exist = call.is_option(at, "fxx");
            }
        }
        if (options.fields.first == 0) {
            call.fail("ERR missing FIELDS argument");
        } else if (options.deadline_ms) {
            check_expiring_names(call, options.fields);
        }
        return options;
    }

    static std::optional<TimeForm> form_of(ByteView word) {
        using enum TimeForm;
        return find_word<TimeForm>(word,
                                   {{"ex", kSeconds},
                                    {"px", kMilliseconds},
                                    {"exat", kAtSeconds},
                                    {"pxat", kAtMilliseconds}});
    }

    FieldList fields;
    std::optional<std::uint64_t> deadline_ms{};
    bool is_timeless = false;          // PERSIST or KEEPTTL
    std::optional<bool> must_exist{};  // FXX or FNX
};

// ---- changes ----

// Changes existing fields in one way, and stores the hash if it has changed any.
class FieldChanger {
public:
    FieldChanger(CollectionCall& call, OpenTable hash) : call_(&call), hash_(hash) {}

    // Deletes the field if that time has come. Returns: the reply of HEXPIRE.
    std::int64_t expire(ByteView name, std::uint64_t deadline_ms) {
        if (deadline_ms <= call_->now_ms()) {
            erase(name);
            return kFieldIsDeleted;
        }
        hash_->set_deadline(name, deadline_ms);
        event_ = Event::kHexpire;
        return kFieldIsChanged;
    }
    // Returns: the reply of HPERSIST.
    std::int64_t persist(ByteView name) {
        if (hash_->deadline_of(name) == 0) {
            return kFieldHasNoDeadline;
        }
        hash_->set_deadline(name, 0);
        event_ = Event::kHpersist;
        return kFieldIsChanged;
    }
    void erase(ByteView name) {
        hash_->erase(name);
        event_ = Event::kHdel;
    }

    void store() {
        if (event_ != Event::kNone) {
            call_->store(hash_, event_);
        }
    }

private:
    CollectionCall* call_;
    OpenTable hash_;
    Event event_ = Event::kNone;
};

// Replies with a number for each field. `number_of` gets the names of those that exist.
template <typename NumberOf>
void reply_for_fields(CollectionCall& call, OpenTable hash, FieldList list, NumberOf number_of) {
    call.reply().array(list.end - list.first);
    for (std::size_t at = list.first; at < list.end && call.keep_running(); ++at) {
        call.reply().integer(hash->find(call[at]) ? number_of(call[at]) : kFieldIsAbsent);
    }
}

// Replies with the value of each field, and then calls `change` if it exists.
template <typename Change>
void reply_and_change_fields(CollectionCall& call, OpenTable hash, FieldList list, Change change) {
    call.reply().array(list.end - list.first);
    for (std::size_t at = list.first; at < list.end && call.keep_running(); ++at) {
        if (const std::optional<ByteView> value = hash->find(call[at])) {
            call.reply().bulk(*value);
            change(call[at]);
        } else {
            call.reply().null();
        }
    }
}

// ---- commands ----

template <TimeForm Form>
void httl(CollectionCall& call) {
    const OpenTable hash = call.open_hash_fields(4);
    const FieldList fields = take_only_fields(call);
    const std::uint64_t age_ms = call.read_age_ms();
    reply_for_fields(call, hash, fields, [&](ByteView name) {
        const std::uint64_t deadline_ms = hash->deadline_of(name);
        const std::uint64_t left_ms = deadline_ms - origin_ms_of(Form, hash->now_ms() - age_ms);
        return deadline_ms == 0
                   ? kFieldHasNoDeadline
                   : static_cast<std::int64_t>((left_ms + unit_ms_of(Form) - 1) / unit_ms_of(Form));
    });
}

template <TimeForm Form>
void hexpire(CollectionCall& call) {
    const OpenTable hash = call.open_hash(call[1], Use::kWrite);
    const std::uint64_t deadline_ms = take_deadline(call, 2, Form);
    const ExpireFieldsOptions options = ExpireFieldsOptions::take(call);
    check_expiring_names(call, options.fields);
    FieldChanger changer(call, hash);
    reply_for_fields(call, hash, options.fields, [&](ByteView name) {
        return options.allows(hash->deadline_of(name), deadline_ms)
                   ? changer.expire(name, deadline_ms)
                   : kFieldIsSkipped;
    });
    changer.store();
}

void hpersist(CollectionCall& call) {
    const OpenTable hash = call.open_hash(call[1], Use::kWrite);
    FieldChanger changer(call, hash);
    reply_for_fields(
        call, hash, take_only_fields(call), [&](ByteView name) { return changer.persist(name); });
    changer.store();
}

void hgetdel(CollectionCall& call) {
    const OpenTable hash = call.open_hash(call[1], Use::kReadWrite);
    FieldChanger changer(call, hash);
    reply_and_change_fields(
        call, hash, take_only_fields(call), [&](ByteView name) { changer.erase(name); });
    changer.store();
}

void hgetex(CollectionCall& call) {
    const OpenTable hash = call.open_hash(call[1], Use::kReadWrite);
    const auto options = FieldAccessOptions::take(call, /*sets=*/false);
    FieldChanger changer(call, hash);
    reply_and_change_fields(call, hash, options.fields, [&](ByteView name) {
        if (options.deadline_ms) {
            changer.expire(name, *options.deadline_ms);
        } else if (options.is_timeless) {
            changer.persist(name);
        }
    });
    changer.store();
}

void hsetex(CollectionCall& call) {
    const auto options = FieldAccessOptions::take(call, /*sets=*/true);
    const FieldList fields = options.fields;
    const auto holds_for_all = [&](auto holds) {
        std::size_t at = fields.first;
        while (at < fields.end && call.keep_running() && holds(call[at], call[at + 1])) {
            at += 2;
        }
        return at == fields.end && call.is_ok();
    };
    if (!holds_for_all(
            [&](ByteView name, ByteView value) { return call.check_size(name, value); })) {
        return;
    }
    const OpenTable hash = call.open_hash(call[1], Use::kWrite);
    if (options.must_exist && !holds_for_all([&](ByteView name, ByteView /*value*/) {
            return hash->find(name).has_value() == *options.must_exist;
        })) {
        call.integer(0);
        return;
    }
    const bool is_past = options.deadline_ms && *options.deadline_ms <= call.now_ms();
    const std::uint64_t deadline_ms = is_past ? 0 : options.deadline_ms.value_or(0);
    holds_for_all([&](ByteView name, ByteView value) {
        hash->put(name, value, options.is_timeless ? hash->deadline_of(name) : deadline_ms);
        return true;
    });
    call.store(hash, Event::kHset);
    // Subscribers get a second event, and a store has only one.
    if (options.deadline_ms) {
        const OpenTable stored = call.open_hash(call[1], Use::kWrite);
        for (std::size_t at = fields.first; is_past && at < fields.end && call.keep_running();
             at += 2) {
            stored->erase(call[at]);
        }
        call.store(stored, is_past ? Event::kHdel : Event::kHexpire);
    }
    call.integer(1);
}

}  // namespace

CommandRows hash_deadline_commands() {
    using enum TimeForm;
    // clang-format off
    return {
        {"hexpire", -6, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<hexpire<kSeconds>>,
         "7.4.0", "Sets the TTL of hash fields in seconds"},
        {"hexpireat", -6, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<hexpire<kAtSeconds>>,
         "7.4.0", "Makes hash fields expire at a Unix time in seconds"},
        {"hexpiretime", -5, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<httl<kAtSeconds>>,
         "7.4.0", "Returns the Unix times in seconds at which hash fields expire"},
        {"hgetdel", -5, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<hgetdel>,
         "8.0.0", "Reads hash fields and deletes them"},
        {"hgetex", -5, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<hgetex>,
         "8.0.0", "Reads hash fields, and optionally sets or removes their TTL"},
        {"hpersist", -5, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<hpersist>,
         "7.4.0", "Removes the TTL of hash fields"},
        {"hpexpire", -6, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<hexpire<kMilliseconds>>,
         "7.4.0", "As HEXPIRE, in milliseconds"},
        {"hpexpireat", -6, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<hexpire<kAtMilliseconds>>,
         "7.4.0", "As HEXPIREAT, in milliseconds"},
        {"hpexpiretime", -5, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<httl<kAtMilliseconds>>,
         "7.4.0", "As HEXPIRETIME, in milliseconds"},
        {"hpttl", -5, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<httl<kMilliseconds>>,
         "7.4.0", "As HTTL, in milliseconds"},
        {"hsetex", -6, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<hsetex>,
         "8.0.0", "Writes hash fields with a TTL, optionally only if all or none of them exist"},
        {"httl", -5, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<httl<kSeconds>>,
         "7.4.0", "Returns the seconds until hash fields expire"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
