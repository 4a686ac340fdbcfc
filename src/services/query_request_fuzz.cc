// The body of a query, and what nodes send each other for one, is refused or understood.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/fields.h"
#include "kv/shard/shard_query.h"
#include "services/query_request.h"

namespace kvstore {
namespace {

void read_as_everything(const Bytes& bytes) {
    if (const auto request = services::QueryRequest::parse(bytes, 1'000'000'000'000);
        request.ok()) {
        const kv::QueryRequest question{.task = {.query = request->query}};
        const auto again = decode_fields<kv::QueryRequest>(encode_fields(question), "a query");
        KVSTORE_ASSERT(again.ok() && again->task.query == request->query);
        static_cast<void>(query::PageRequest::of(request->query, request->cursor));
    }
    if (const auto question = decode_fields<kv::QueryRequest>(bytes, "a query"); question.ok()) {
        static_cast<void>(query::check_query(question->task.query));
    }
    static_cast<void>(decode_fields<kv::QueryResponse>(bytes, "a response"));
    static_cast<void>(mvcc::TableDefinitions::decode(bytes));
    static_cast<void>(mvcc::IndexStates::decode(bytes));
}

}  // namespace
}  // namespace kvstore

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    kvstore::read_as_everything(kvstore::Bytes(data, data + size));
    return 0;
}
