#include "kv/data/hash_puts.h"

#include <map>
#include <optional>
#include <span>
#include <utility>

#include "collection/flat_table.h"
#include "kv/txn/internal/divided_read.h"
#include "mvcc/edit.h"
#include "mvcc/table/row_reader.h"

namespace kvstore::kv {
namespace {

// Returns: the header of a hash that the table reads as the same object, apart from null members.
//          Nullopt: there is none, or the schema refuses the object or the hash.
std::optional<Bytes> hash_of_object(const mvcc::TableDefinition& table, ByteView json) {
    mvcc::RowReader reader;
    mvcc::Record record;
    const auto matches_schema = [&] {
        return !table.schema || reader.check_value(table, record).ok();
    };
    record.value = json;
    // An escape in JSON takes up to six bytes for one.
    if (json.size() > 6 * mvcc::kTableHashBytesMax || !matches_schema()) {
        return std::nullopt;
    }
    const std::optional<query::Json> object = reader.object_of(record, table.numeric);
    if (!object) {
        return std::nullopt;
    }
    std::map<ByteView, Bytes> fields;
    for (const auto& [name, value] : query::distinct_members(*object)) {
        const bool is_numeric = std::ranges::binary_search(table.numeric, name);
        const bool is_boolean =
            std::ranges::binary_search(table.numeric, query::boolean_entry(name));
        if ((is_numeric && value.is_number()) ||
            (is_boolean && value.is(query::Json::Type::kBool))) {
            query::append_json(fields[name], value);
        } else if (!is_numeric && !is_boolean && value.is(query::Json::Type::kString)) {
            fields[name] = value.as_string();
        } else if (!value.is(query::Json::Type::kNull)) {
            return std::nullopt;
        }
    }
    if (fields.empty()) {
        return std::nullopt;
    }
    Bytes header = collection::flat_table_header(fields);
    record.kind = mvcc::ValueKind::kHash;
    record.value = header;
    if (header.size() > mvcc::kTableHashBytesMax || !matches_schema()) {
        return std::nullopt;
    }
    return header;
}

// Returns: the puts whose keys hold hashes. It reads fewer keys at a time if their values are large.
async::Task<Result<std::vector<mvcc::Operation*>>> find_puts_on_hashes(
    ShardClient* reader,
    KeyspaceHandle keyspace,
    std::vector<mvcc::Operation*> candidates,
    async::Deadline deadline) {
    const CallContext context{.deadline = deadline};
    std::vector<mvcc::Operation*> found;
    std::size_t count = candidates.size();
    for (std::size_t first = 0; first < candidates.size();) {
        count = std::min(count, candidates.size() - first);
        std::vector<Bytes> keys;
        keys.reserve(count);
        for (const mvcc::Operation* const put : std::span(candidates).subspan(first, count)) {
            keys.emplace_back(put->key);
        }
        auto looks = co_await look_at_keys(reader, &context, keyspace, &keys, mvcc::kValueBytesMax);
        if (looks.status().code() == Code::kTooLarge && count > 1) {
            count /= 2;
            continue;
        }
        KVSTORE_CO_TRY_OK(looks.status());
        for (const std::optional<OwnedRecord>& old : take_records(*looks, count)) {
            if (old && old->record.kind == mvcc::ValueKind::kHash) {
                found.push_back(candidates[first]);
            }
            ++first;
        }
    }
    co_return found;
}

}  // namespace

async::Task<Status> resolve_hash_puts(ShardClient* reader,
                                      KeyspaceHandle keyspace,
                                      mvcc::Command* command,
                                      std::forward_list<Bytes>* headers,
                                      async::Deadline deadline) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    // Admission does not check edits.
    KVSTORE_CO_TRY_OK(reader->proposer().admission().check_limits(*command));
    const TablesHandle tables = reader->core().tables_of(*keyspace);
    std::vector<mvcc::Operation*> candidates;
    for (auto* const operations : {&command->operations, &command->else_operations}) {
        for (mvcc::Operation& operation : *operations) {
            if (!keeps_hash(operation)) {
                continue;
            }
            operation.delta = 0;
            if (tables->find_by_key(operation.key) != nullptr) {
                candidates.push_back(&operation);
            }
        }
    }
    KVSTORE_CO_TRY(const std::vector<mvcc::Operation*> on_hashes,
                   co_await find_puts_on_hashes(reader, keyspace, std::move(candidates), deadline));
    for (mvcc::Operation* const put : on_hashes) {
        if (auto header = hash_of_object(*tables->find_by_key(put->key), put->argument)) {
            KVSTORE_CO_TRY_OK(reader->proposer().admission().check_room(*keyspace));
            put->kind = mvcc::OperationKind::kEdit;
            put->delta = mvcc::Edit{.kind = mvcc::ValueKind::kHash}.pack();
            put->argument = headers->emplace_front(*std::move(header));
        }
    }
    co_return Status();
}

}  // namespace kvstore::kv
