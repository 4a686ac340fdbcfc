#include "feeds/link/two_way_check.h"

#include <string>
#include <utility>

#include "feeds/link/link_rows.h"
#include "feeds/link/sender.h"

namespace kvstore::feeds {

async::Task<Result<std::optional<Bytes>>> check_strings_from(Shared* shared,
                                                             LinkDefinition link,
                                                             Bytes from) {
    constexpr Duration kSearchTime = std::chrono::seconds(3);
    if (link.direction != Direction::kBoth) {
        co_return std::optional<Bytes>();
    }
    kv::Kv& kv = shared->kv;
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(&kv, link.keyspace));
    // A remote caller is authorized only for the prefix.
    mvcc::ScanRequest request{.from = from.starts_with(link.prefix) ? from : link.prefix,
                              .to = link.range().to,
                              .keys_only = true};
    const async::Deadline until = kv.deadline_after(kSearchTime);
    do {
        const kv::CallContext context{.deadline = kv.deadline_after(kCallTimeout)};
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await kv.reads().scan(context, keyspace, request));
        for (const mvcc::ScanRow& row : page.rows) {
            if (mvcc::is_collection(row.record.kind)) {
                co_return cannot_cross(
                    Code::kWrongType,
                    row.key,
                    "of site '" + load_site(shared->rows.known()).name + "' holds a " +
                        std::string(mvcc::kind_name(row.record.kind)) +
                        ", and a two-way link copies only strings; choose a --prefix without "
                        "collections, or use a one-way link");
            }
        }
        if (!page.has_more) {
            co_return std::optional<Bytes>();
        }
        request.from = std::move(page.next);
        co_await async::next_turn(shared->env().scheduler);
    } while (!until.has_passed(shared->env().clock.now()));
    co_return std::optional(std::move(request.from));
}

async::Task<Status> check_local_strings(Shared* shared, LinkDefinition link, env::Worker* stop) {
    for (std::optional<Bytes> next = link.prefix; next;) {
        KVSTORE_CO_TRY_OK(stop->is_stopping() ? kv::stopping_status() : Status());
        KVSTORE_CO_TRY(next, co_await check_strings_from(shared, link, *next));
    }
    co_return Status();
}

async::Task<Result<Reply>> check_remote_site(RemoteSite* remote) {
    for (Request request = remote->request(Request::Kind::kCheck);;) {
        KVSTORE_CO_TRY(Reply reply, co_await remote->call(&request));
        if (!reply.next) {
            co_return reply;
        }
        request.chunk.from = *std::move(reply.next);
    }
}

}  // namespace kvstore::feeds
