// The calls that have one request and one reply.
#include "kvstore/client.h"

#include "batch.h"
#include "link.h"

namespace kvstore {
namespace {

using detail::Ending;
using detail::Method;

template <class Given>
CallOptions call_part(const Given& options) {
    return {.consistency = options.consistency,
            .request_id = options.request_id,
            .timeout = options.timeout,
            .stop = options.stop};
}

OpOptions op_part(const WriteOptions& options) {
    return {.ttl = options.ttl,
            .lease = options.lease,
            .if_absent = options.if_absent,
            .if_revision = options.if_revision,
            .previous = options.previous};
}

Status check_ops(std::span<const Op> ops) {
    for (std::size_t i = 0; i < ops.size(); ++i) {
        if (const Status status = detail::check_op(ops[i].kind, ops[i].key, ops[i].options);
            !status.ok()) {
            return detail::invalid("operation " + std::to_string(i) + ": " +
                                   status.error().message);
        }
    }
    return {};
}

Status check_prefix(std::string_view prefix, const RemovePrefixOptions& options) {
    if (prefix.empty()) {
        return detail::invalid(
            "the prefix is empty; to delete every key, use the Redis command FLUSHDB, or drop the "
            "keyspace");
    }
    if (options.dry_run && !options.request_id.empty()) {
        return detail::invalid("a dry run writes nothing, so it takes no request id");
    }
    return {};
}

bool has_write(std::span<const Op> ops) {
    return std::ranges::any_of(ops, [](const Op& op) { return op.kind != Op::Kind::kGet; });
}

// A call without `ops` is not routed.
detail::RoutingKeys keys_of(std::span<const Op> ops,
                            const Ops& otherwise = {},
                            const Conditions& conditions = {}) {
    detail::RoutingKeys keys;
    const auto add = [&keys](const auto& items) {
        for (const auto& item : items) {
            keys.add(item.key);
        }
    };
    if (!ops.empty()) {
        add(ops);
        add(otherwise);
        add(conditions);
    }
    return keys;
}

// Gives the error of `status` to `done`. Returns: whether there was one. An empty `done` becomes callable.
template <class T>
bool refuse(const Status& status, Callback<T>& done) {
    if (!done) {
        done = [](const Result<T>&) {
        };
    }
    if (!status.ok()) {
        done(status.error());
    }
    return !status.ok();
}

template <class T, class Convert>
detail::OnEnd deliver(Callback<T> done, Convert convert) {
    return [done = std::move(done), convert](auto&& ending) {
        done(ending.reply.ok() ? Result<T>(convert(ending)) : ending.reply.error());
    };
}

template <class Change>
Change change_of(Ending& ending) {
    return {ending.reply->revision, ending.reply->took_effect, std::move(ending.reply->record)};
}

Outcome outcome_of(Ending& ending) {
    Outcome outcome{.held = ending.reply->took_effect};
    for (detail::OpReply& op : ending.reply->outcomes) {
        outcome.results.push_back(detail::result_of(std::move(op), ending.context));
    }
    return outcome;
}

struct Plan {
    Method method;
    const Conditions& conditions;
    const Ops& then;
    const Ops& otherwise;
};

void start_execute(detail::Link& link,
                   const Plan& plan,
                   const CallOptions& options,
                   Callback<Outcome> done) {
    for (const Condition& condition : plan.conditions) {
        if (refuse(detail::check_op(Op::Kind::kGet, condition.key), done)) {
            return;
        }
    }
    if (!refuse(check_ops(plan.then), done) && !refuse(check_ops(plan.otherwise), done)) {
        const auto judge = [if_held = plan.then.size(),
                            if_not = plan.otherwise.size()](const detail::Reply& reply) {
            const bool is_whole = reply.outcomes.size() == (reply.took_effect ? if_held : if_not);
            return is_whole ? std::nullopt : std::optional(detail::garbage_fault());
        };
        link.start({.method = plan.method,
                    .body = detail::execute_body(plan.conditions, plan.then, plan.otherwise),
                    .is_write = has_write(plan.then) || has_write(plan.otherwise),
                    .keys = keys_of(plan.then, plan.otherwise, plan.conditions),
                    .judge = judge},
                   options,
                   deliver(std::move(done), outcome_of));
    }
}

}  // namespace

Result<Client> Client::connect(Options options) {
    auto settings = detail::Settings::load(std::move(options));
    KVSTORE_CHECK(settings);
    return detail::Link::open(*std::move(settings));
}

Result<Client> Client::connect(std::string_view url) {
    auto options = Options::from_url(url);
    KVSTORE_CHECK(options);
    return connect(*std::move(options));
}

Client Client::session(std::string_view token) const {
    return Client(
        std::make_shared<detail::Link>(link_->engine(), std::make_shared<detail::Session>(token)));
}

std::string Client::token() const {
    return link_->session() != nullptr ? link_->session()->text() : "";
}

void Client::close() const {
    link_->close();
}

void Client::async_get(std::string_view key,
                       const CallOptions& options,
                       Callback<std::optional<Bytes>> done) const {
    if (!refuse(detail::check_op(Op::Kind::kGet, key), done)) {
        const auto convert = [](Ending& ending) {
            std::optional<Record>& record = ending.reply->record;
            return record ? std::optional(std::move(record->value)) : std::nullopt;
        };
        link_->start({.body = detail::get_body(key), .keys = {.first = Bytes(key)}},
                     options,
                     deliver(std::move(done), convert));
    }
}

void Client::async_get_record(std::string_view key,
                              const CallOptions& options,
                              Callback<std::optional<Record>> done) const {
    if (!refuse(detail::check_op(Op::Kind::kGet, key), done)) {
        const auto convert = [](Ending& ending) {
            return std::move(ending.reply->record);
        };
        link_->start({.body = detail::get_body(key), .keys = {.first = Bytes(key)}},
                     options,
                     deliver(std::move(done), convert));
    }
}

void Client::async_put(std::string_view key,
                       std::string_view value,
                       const WriteOptions& options,
                       Callback<Written> done) const {
    if (!refuse(detail::check_op(Op::Kind::kPut, key, op_part(options)), done)) {
        link_->start({.method = Method::kPut,
                      .body = detail::put_body(key, value, op_part(options)),
                      .is_write = true,
                      .keys = {.first = Bytes(key)}},
                     call_part(options),
                     deliver(std::move(done), change_of<Written>));
    }
}

void Client::async_remove(std::string_view key,
                          const WriteOptions& options,
                          Callback<Removed> done) const {
    if (!refuse(detail::check_op(Op::Kind::kRemove, key, op_part(options)), done)) {
        link_->start({.method = Method::kDelete,
                      .body = detail::delete_body(key, op_part(options)),
                      .is_write = true,
                      .keys = {.first = Bytes(key)}},
                     call_part(options),
                     deliver(std::move(done), change_of<Removed>));
    }
}

void Client::async_remove_prefix(std::string_view prefix,
                                 const RemovePrefixOptions& options,
                                 Callback<std::uint64_t> done) const {
    if (!refuse(check_prefix(prefix, options), done)) {
        const Bytes range = detail::encode_range({.prefix = Bytes(prefix)});
        const auto convert = [](const Ending& ending) {
            return ending.reply->count;
        };
        link_->start(
            {.method = options.dry_run ? Method::kScan : Method::kDeleteRange,
             .body = options.dry_run ? detail::count_body(range) : detail::delete_range_body(range),
             .is_write = !options.dry_run},
            call_part(options),
            deliver(std::move(done), convert));
    }
}

void Client::async_increment(std::string_view key,
                             std::int64_t by,
                             const WriteOptions& options,
                             Callback<std::int64_t> done) const {
    const Op op = Op::increment(Bytes(key), by, op_part(options));
    if (!refuse(detail::check_op(op.kind, key, op.options), done)) {
        const auto judge = [](const detail::Reply& reply) {
            return reply.outcomes.size() == 1 ? reply.outcomes[0].fault : detail::garbage_fault();
        };
        const auto convert = [](const Ending& ending) {
            return ending.reply->outcomes[0].value.number;
        };
        link_->start({.method = Method::kBatch,
                      .body = detail::batch_body({&op, 1}),
                      .is_write = true,
                      .keys = {.first = Bytes(key)},
                      .judge = judge},
                     call_part(options),
                     deliver(std::move(done), convert));
    }
}

void Client::async_batch(std::span<const Op> ops,
                         const CallOptions& options,
                         Callback<std::vector<OpResult>> done) const {
    if (!refuse(check_ops(ops), done)) {
        const auto batch = std::make_shared<detail::Batch>(ops, options);
        const auto judge = [batch](detail::Reply& reply) {
            return batch->judge(reply);
        };
        link_->start({.method = Method::kBatch,
                      .body = detail::batch_body(ops),
                      .is_write = has_write(ops),
                      .keys = keys_of(ops),
                      .judge = judge},
                     options,
                     [batch, done = std::move(done)](const Ending& ending) {
                         done(batch->take_results(ending));
                     });
    }
}

void Client::async_execute(const Conditions& conditions,
                           const Ops& then,
                           const Ops& otherwise,
                           const CallOptions& options,
                           Callback<Outcome> done) const {
    start_execute(*link_,
                  {.method = Method::kExecute,
                   .conditions = conditions,
                   .then = then,
                   .otherwise = otherwise},
                  options,
                  std::move(done));
}

void Client::async_execute_all_or_nothing(const Conditions& conditions,
                                          const Ops& then,
                                          const Ops& otherwise,
                                          const CallOptions& options,
                                          Callback<Outcome> done) const {
    start_execute(*link_,
                  {.method = Method::kExecuteAtomic,
                   .conditions = conditions,
                   .then = then,
                   .otherwise = otherwise},
                  options,
                  std::move(done));
}

Result<std::optional<Bytes>> Client::get(std::string_view key, const CallOptions& options) const {
    return link_->wait<Result<std::optional<Bytes>>>(
        [&](auto done) { async_get(key, options, std::move(done)); });
}

Result<std::optional<Record>> Client::get_record(std::string_view key,
                                                 const CallOptions& options) const {
    return link_->wait<Result<std::optional<Record>>>(
        [&](auto done) { async_get_record(key, options, std::move(done)); });
}

Result<Written> Client::put(std::string_view key,
                            std::string_view value,
                            const WriteOptions& options) const {
    return link_->wait<Result<Written>>(
        [&](auto done) { async_put(key, value, options, std::move(done)); });
}

Result<Removed> Client::remove(std::string_view key, const WriteOptions& options) const {
    return link_->wait<Result<Removed>>(
        [&](auto done) { async_remove(key, options, std::move(done)); });
}

Result<std::uint64_t> Client::remove_prefix(std::string_view prefix,
                                            const RemovePrefixOptions& options) const {
    return link_->wait<Result<std::uint64_t>>(
        [&](auto done) { async_remove_prefix(prefix, options, std::move(done)); });
}

Result<std::int64_t> Client::increment(std::string_view key,
                                       std::int64_t by,
                                       const WriteOptions& options) const {
    return link_->wait<Result<std::int64_t>>(
        [&](auto done) { async_increment(key, by, options, std::move(done)); });
}

Result<std::vector<OpResult>> Client::batch(std::span<const Op> ops,
                                            const CallOptions& options) const {
    return link_->wait<Result<std::vector<OpResult>>>(
        [&](auto done) { async_batch(ops, options, std::move(done)); });
}

Result<Outcome> Client::execute(const Conditions& conditions,
                                const Ops& then,
                                const Ops& otherwise,
                                const CallOptions& options) const {
    return link_->wait<Result<Outcome>>(
        [&](auto done) { async_execute(conditions, then, otherwise, options, std::move(done)); });
}

Result<Outcome> Client::execute_all_or_nothing(const Conditions& conditions,
                                               const Ops& then,
                                               const Ops& otherwise,
                                               const CallOptions& options) const {
    return link_->wait<Result<Outcome>>([&](auto done) {
        async_execute_all_or_nothing(conditions, then, otherwise, options, std::move(done));
    });
}

}  // namespace kvstore
