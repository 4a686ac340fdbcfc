#include "frontend/resp/programs/table_call.h"

#include <algorithm>
#include <string>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/programs/program_run.h"

namespace kvstore::resp {
namespace {

constexpr std::uint64_t kElementSteps = 20;
// A reply asks for memory in such steps.
constexpr std::size_t kReplyStepBytes = 256U << 10U;
// A node holds one such element and a little more, and must fit into a record.
constexpr std::size_t kElementBytesMax = 16U << 20U;
constexpr std::size_t kFieldBesideValueBytesMax = 64U << 10U;

}  // namespace

// ---- one key ----

OpenTable::OpenTable(Call& call, ByteView key, Use use, ByteView header)
    : key_(key), use_(use), header_(header), table_(header_, make_pages(call)) {}

collection::Pages& OpenTable::make_pages(Call& call) {
    if (call.program() != nullptr) {
        return workspace_pages_.emplace(call.program()->workspace(), key_);
    }
    return shard_pages_.emplace(call, key_);
}

std::optional<ByteView> OpenTable::ShardPages::read(collection::PageAddress page, unsigned height) {
    const std::optional<ByteView> node = call_.access().find_page(*call_.keyspace(), owner_, page);
    return node ? std::optional(copies_.keep(height, *node)) : std::nullopt;
}

// ---- a command ----

void TableCall::fail(std::string_view error) {
    if (is_ok()) {
        error_ = error;
    }
}

std::uint64_t TableCall::random() {
    return call_.program() != nullptr ? call_.program()->workspace().random()
                                      : call_.hub().random();
}

ByteView TableCall::find_header(ByteView key, Use use) {
    mvcc::Record record;
    storage::Lookup found = storage::Lookup::kAbsent;
    if (use == Use::kRead) {
        found = call_.find(open_count_, key, &record);
    } else {
        ProgramRun& program = *call_.program();
        if (const Status within =
                call_.access().check_limits(operation_on(mvcc::OperationKind::kDelete, key));
            !within.ok()) {
            program.refuse(within);
        } else if (key.size() > mvcc::kCollectionKeyBytesMax) {
            program.refuse(long_collection_key_status());
        } else if (use != Use::kReadWrite || program.permits(security::Verb::kRead, key)) {
            found = program.find(key, security::Verb::kWrite, &record);
        }
    }
    must_wait_ = found == storage::Lookup::kMustWait;
    if (found != storage::Lookup::kFound || use == Use::kReplace) {
        return {};
    }
    if (record.kind != kind_) {
        error_ = kWrongType;
        return {};
    }
    return record.value;
}

OpenTable& TableCall::open(ByteView key, Use use) {
    const bool may_look = !must_wait_ && error_.empty();
    const ByteView header = may_look ? find_header(key, use) : ByteView();
    return ++open_count_ == 1 ? first_.emplace(call_, key, use, header)
                              : others_.emplace_front(call_, key, use, header);
}

bool TableCall::check_size(ByteView name, ByteView value) {
    const std::size_t limit = std::min(call_.access().limits().value_bytes_max, kElementBytesMax);
    const auto [small, large] = std::minmax({name.size(), value.size()});
    if (large <= limit && small + large <= limit + kFieldBesideValueBytesMax) {
        return true;
    }
    call_.program()->refuse({Code::kTooLarge,
                             "the element has " + std::to_string(small + large) +
                                 " bytes, at most " + std::to_string(limit) +
                                 " are allowed (limits.value_bytes_max, up to 16 MiB)"});
    return false;
}

bool TableCall::is_ok() const {
    const auto has_failed = [](const OpenTable& table) {
        return table.table_.has_failed();
    };
    return !must_wait_ && error_.empty() && !(first_ && has_failed(*first_)) &&
           std::ranges::none_of(others_, has_failed) &&
           (call_.program() == nullptr || !call_.program()->is_over());
}

void TableCall::store(OpenTable& table, collection::Event event) {
    if (!is_ok()) {
        return;
    }
    using Header = mvcc::Workspace::Header;
    mvcc::Workspace& workspace = call_.program()->workspace();
    const bool is_empty = table->size() == 0;
    // An emptied collection is stored first, so that subscribers get its event before `del`.
    if (!is_empty || table.use_ != Use::kReplace) {
        Header how = workspace.can_extend(table.key_, event) ? Header::kExtends : Header::kUpdates;
        how = table.use_ == Use::kReplace ? Header::kReplaces : how;
        Bytes header = table->finish(event, how == Header::kExtends);
        if (table->has_failed()) {
            return;
        }
        workspace.put_header(table.key_, kind_, std::move(header), how);
    }
    if (is_empty) {
        erase(table);
    }
}

void TableCall::erase(OpenTable& table) {
    if (is_ok()) {
        call_.program()->workspace().apply(operation_on(mvcc::OperationKind::kDelete, table.key_));
    }
}

bool TableCall::keep_running(std::size_t other_bytes) {
    ProgramRun* const program = call_.program();
    const std::size_t bytes = reply().bytes().size() - mark_ + other_bytes;
    if (bytes > allowed_bytes_ + kReplyStepBytes) {
        allowed_bytes_ = bytes;
        const Status room = program != nullptr ? program->workspace().source().make_room(bytes)
                                               : call_.session().account()->make_room(bytes);
        if (!room.ok() && program != nullptr) {
            program->fail(error_text(room));
        } else if (!room.ok()) {
            fail(error_text(room));
        }
    }
    if (program != nullptr) {
        return program->workspace().keep_running(kElementSteps) && !program->is_over();
    }
    return error_.empty() && !must_wait_;
}

Outcome TableCall::end() {
    if (is_ok()) {
        return Outcome::kReplied;
    }
    reply().bytes().resize(mark_);
    if (!error_.empty()) {
        return call_.fail(error_);
    }
    // Outside a program, the page is on the disk or on another core.
    if (ProgramRun* const program = call_.program(); program != nullptr && !program->is_over()) {
        program->note_damage();
    }
    return Outcome::kMustWait;
}

Outcome run_on_tables(Call& call, mvcc::ValueKind kind, TableHandler handler) {
    if (call.program() == nullptr) {
        if (call.spec().kind == CommandKind::kWrite) {
            return call.run_as_program();
        }
        if (const Status supported = call.check_programs(); !supported.ok()) {
            return call.fail(error_text(supported));
        }
        if (call.must_load_together()) {
            return Outcome::kMustWait;
        }
    }
    TableCall tables(call, kind);
    handler(tables);
    return tables.end();
}

}  // namespace kvstore::resp
