#include "simulation/internal/etcd/watcher.h"

#include <chrono>
#include <utility>

namespace kvstore::simulation::internal::etcd {
namespace {

constexpr ByteView kAllKeys("\0", 1);
constexpr Duration kPauseMax = std::chrono::milliseconds(600);

}  // namespace

async::Task<void> Watcher::run() {
    while (!shared_.caller.is_stopping()) {
        co_await run_once();
    }
}

async::Task<void> Watcher::catch_up(std::int64_t revision) {
    while (compared_ < revision) {
        co_await run_once();
    }
}

async::Task<void> Watcher::run_once() {
    co_await shared_.caller.sleep(shared_.caller.some(Duration(1), kPauseMax));
    // Before that, a node may add a revision that has no event.
    if (!shared_.has_write) {
        co_return;
    }
    if (copy_.revision != 0) {
        co_await follow();
    }
    std::optional<Copy> listed = co_await list(copy_.revision);
    if (listed && copy_.revision == 0) {
        copy_ = *std::move(listed);
    } else if (listed && listed->records != copy_.records) {
        fail("has other records than a list at that revision");
    } else if (listed) {
        compared_ = copy_.revision;
    }
}

async::Task<std::optional<Watcher::Copy>> Watcher::list(std::int64_t revision) {
    Copy listed{.revision = revision, .records = {}};
    pb::RangeRequest request;
    request.set_key(Bytes(kAllKeys));
    request.set_range_end(Bytes(kAllKeys));
    request.set_limit(static_cast<std::int64_t>(shared_.caller.random().between(4, 30)));
    for (std::optional<std::int64_t> left;;) {
        request.set_revision(listed.revision);
        pb::RangeResponse page;
        const history::Call call = co_await client_.call(kRangePath, &request, &page);
        if (!call.is_ok()) {
            co_return std::nullopt;
        }
        for (const mvccpb::KeyValue& record : page.kvs()) {
            listed.records[record.key()] = record.SerializeAsString();
        }
        listed.revision = listed.revision != 0 ? listed.revision : page.header().revision();
        if (page.count() != left.value_or(page.count()) ||
            page.more() != (page.count() > page.kvs_size())) {
            fail("got a page with the wrong count " + std::to_string(page.count()));
            co_return std::nullopt;
        }
        if (!page.more()) {
            co_return listed;
        }
        left = page.count() - page.kvs_size();
        request.set_key(page.kvs().rbegin()->key() + '\0');
    }
}

async::Task<void> Watcher::follow() {
    pb::WatchRequest create;
    create.mutable_create_request()->set_key(Bytes(kAllKeys));
    create.mutable_create_request()->set_range_end(Bytes(kAllKeys));
    create.mutable_create_request()->set_start_revision(copy_.revision + 1);
    create.mutable_create_request()->set_prev_kv(true);
    pb::WatchRequest progress;
    progress.mutable_progress_request();
    http::CallRequest request{
        .path = "/etcdserverpb.Watch/Watch", .message = create.SerializeAsString(), .deadline = {}};
    request.later_messages.assign(shared_.caller.random().below(4), progress.SerializeAsString());
    request.is_last = [this, minimum = shared_.newest](ByteView reply) {
        pb::WatchResponse response;
        if (!response.ParseFromString(Bytes(reply))) {
            fail("got no valid response");
            return true;
        }
        check_response(response, minimum);
        return response.canceled() || shared_.caller.random().chance(1, 20);
    };
    static_cast<void>(co_await client_.send(std::move(request)));
}

void Watcher::check_response(const pb::WatchResponse& response, std::int64_t minimum) {
    const std::int64_t revision = response.header().revision();
    if (response.canceled()) {
        if (response.compact_revision() <= copy_.revision + 1) {
            fail("was cancelled, but not as compacted: " + response.cancel_reason());
        }
        copy_ = {};
    } else if (response.events().empty() && !response.created()) {
        if (revision != copy_.revision || revision < minimum) {
            fail("got progress to revision " + std::to_string(revision) +
                 ", which it asked for at revision " + std::to_string(minimum));
        }
    }
    const std::int64_t before = copy_.revision;
    for (const mvccpb::Event& event : response.events()) {
        const std::int64_t changed = event.kv().mod_revision();
        if (changed == before || changed < copy_.revision || changed > copy_.revision + 1) {
            fail("got an event of revision " + std::to_string(changed));
        }
        apply(event);
    }
}

void Watcher::apply(const mvccpb::Event& event) {
    const Bytes& key = event.kv().key();
    const auto previous = copy_.records.extract(key);
    // As in etcd, the events of a compacted revision have none.
    const bool may_omit_previous = shared_.compactions.contains(event.kv().mod_revision());
    if ((event.has_prev_kv() || !may_omit_previous) &&
        (previous ? previous.mapped() : Bytes()) != event.prev_kv().SerializeAsString()) {
        fail("got " + std::string(event.has_prev_kv() ? "a wrong" : "no") +
             " previous record of '" + key + "' in revision " +
             std::to_string(event.kv().mod_revision()));
    }
    if (!event.kv().value().empty() && event.kv().value() == event.prev_kv().value()) {
        fail("saw one write of '" + key + "' twice");
    }
    if (event.type() == mvccpb::Event::PUT) {
        copy_.records[key] = event.kv().SerializeAsString();
    }
    copy_.revision = event.kv().mod_revision();
}

void Watcher::fail(const std::string& what) {
    shared_.caller.fail("an etcd watcher at revision " + std::to_string(copy_.revision) + " " +
                        what);
}

}  // namespace kvstore::simulation::internal::etcd
