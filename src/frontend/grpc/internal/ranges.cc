// Scan and DeleteRange.
#include <algorithm>
#include <utility>
#include <vector>

#include <kvstore/v1/kv.pb.h>

#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/record_encoding.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

// Far below the 4 MiB that gRPC clients take by default.
constexpr std::size_t kPageBytes = 512U << 10U;
constexpr std::size_t kPageRows = 1000;

// Sends the first page of `rest`, and takes it off. Returns: the page, without its rows.
async::Task<Result<mvcc::ScanPage>> send_page(access::Access* access,
                                              http::Exchange* exchange,
                                              Target target,
                                              mvcc::ScanRequest* rest) {
    env::ReadLoan loan(exchange->head().account);
    target.context.loan = &loan;
    KVSTORE_CO_TRY(mvcc::ScanPage page,
                   co_await access->scan(target.context, target.keyspace, *rest));
    v1::ScanResponse reply;
    reply.set_count(page.count);
    reply.set_revision(page.revision.value());
    reply.set_session(target.session());
    if (page.has_more) {
        if (page.cursor == 0) {
            (rest->reverse ? rest->to : rest->from) = page.next;
        }
        rest->cursor = page.cursor;
        reply.mutable_rest()->set_cursor(page.cursor);
        reply.mutable_rest()->set_start(rest->from);
        reply.mutable_rest()->set_end(rest->to);
    }
    const std::vector<mvcc::ScanRow> rows = std::exchange(page.rows, {});
    const ScanEncoder encoder(rows, reply);
    KVSTORE_CO_TRY_OK(ReplyRoom(exchange->head()).take(encoder.size()));
    exchange->write_encoded(encoder);
    co_return page;
}

}  // namespace

async::Task<Status> erase_range(Shared* shared, http::Exchange* exchange) {
    v1::DeleteRangeRequest request;
    KVSTORE_CO_TRY_OK(co_await read_only_request(exchange, &request));
    const mvcc::ScanRequest bounds = bounds_of(request.range());
    if (bounds.from.empty() && bounds.to.empty() && !request.all()) {
        co_return Status(Code::kInvalidArgument,
                         "the range has no bound; set `all` to delete every key of the keyspace");
    }
    KVSTORE_CO_TRY(const Target target,
                   co_await target_of(&shared->access, &request.call(), exchange, nullptr));
    v1::DeleteRangeResponse reply;
    if (bounds.to.empty() || bounds.from < bounds.to) {
        const kv::DeleteMode mode =
            request.in_steps() ? kv::DeleteMode::kInSteps : kv::DeleteMode::kWholeShards;
        KVSTORE_CO_TRY(const kv::RangeDeletion deletion,
                       co_await shared->access.delete_range(
                           target.context, target.keyspace, bounds.from, bounds.to, mode));
        reply.set_deleted(deletion.count);
    }
    reply.set_session(target.session());
    shared->writes.add();
    exchange->write(reply.SerializeAsString());
    co_return Status();
}

async::Task<Status> scan(Shared* shared, http::Exchange* exchange) {
    v1::ScanRequest request;
    KVSTORE_CO_TRY(Target target, co_await begin_call(&shared->access, exchange, &request));
    kv::Position position;
    KVSTORE_CO_TRY_OK(read_at(request.position(), request.revision(), &position, target));
    mvcc::ScanRequest rest = bounds_of(request.range());
    rest.reverse = request.reverse();
    rest.keys_only = request.keys_only();
    rest.count_only = request.count_only();
    rest.bytes_max = kPageBytes;
    rest.as_of = Revision(request.revision());
    for (std::uint64_t left = request.limit() != 0 ? request.limit() : UINT64_MAX;;) {
        rest.limit = std::min({left, kPageRows, shared->access.limits().scan_rows_max});
        KVSTORE_CO_TRY(const mvcc::ScanPage page,
                       co_await send_page(&shared->access, exchange, target, &rest));
        left -= std::min(left, page.count);
        if (!page.has_more || left == 0) {
            co_return Status();
        }
        co_await async::next_turn(shared->access.env().scheduler);
        KVSTORE_CO_TRY_OK(co_await exchange->wait_for_room());
    }
}

}  // namespace kvstore::grpc
