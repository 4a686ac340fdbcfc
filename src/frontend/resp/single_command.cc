#include "frontend/resp/single_command.h"

#include <memory>
#include <string>
#include <utility>

#include "async/sync.h"
#include "frontend/resp/internal/hub.h"
#include "redis/command_rows.h"
#include "redis/databases.h"

namespace kvstore::resp {
namespace {

// Holds one request, and collects its reply.
class MemoryConnection final : public env::Connection {
public:
    MemoryConnection(async::Scheduler& scheduler, Bytes request, env::Address peer)
        : request_(std::move(request)), peer_(std::move(peer)), closed_(scheduler) {}

    [[nodiscard]] async::Event& closed() { return closed_; }
    [[nodiscard]] bool is_aborted() const { return is_aborted_; }

    [[nodiscard]] ByteView input() const override { return ByteView(request_).substr(consumed_); }
    void consume(std::size_t size) override { consumed_ += size; }
    void expect_input(std::size_t /*size*/) override {}
    [[nodiscard]] Bytes& output() override { return reply_; }
    // The output is never backed up.
    [[nodiscard]] std::size_t output_size() const override { return 0; }
    void flush_later() override {}
    void pause_input() override {}
    void resume_input() override {}
    void close(CloseMode mode) override {
        is_aborted_ = is_aborted_ || (mode == CloseMode::kNow && !closed_.is_set());
        closed_.set();
    }
    [[nodiscard]] std::unique_ptr<env::DetachedConnection> detach() override { return nullptr; }
    [[nodiscard]] const env::Address& peer() const override { return peer_; }
    [[nodiscard]] const env::Address& local() const override { return peer_; }

private:
    Bytes request_;
    std::size_t consumed_ = 0;
    Bytes reply_;
    env::Address peer_;
    async::Event closed_;
    bool is_aborted_ = false;
};

Status check_may_run_alone(const CommandSpec& spec) {
    const auto refuse = [&spec](std::string_view why) {
        return Status(
            Code::kInvalidArgument,
            redis::upper_case(spec.name) + " " + std::string(why) + "; use a Redis client");
    };
    if (spec.has(kFlagBlocks)) {
        return refuse("can block");
    }
    if (spec.has(kFlagAdmin)) {
        return refuse("administers the node");
    }
    return spec.has(kFlagConnection | kFlagAtOnce | kFlagSelects | kFlagNoAuth)
               ? refuse("needs a connection of its own")
               : Status();
}

Bytes encode_request(const std::vector<Bytes>& arguments) {
    Bytes request;
    ReplyWriter writer(request, redis::Protocol::kResp2, /*errors=*/nullptr);
    redis::reply_texts(writer, arguments);
    return request;
}

}  // namespace

async::Task<Result<Bytes>> run_single_command(Hub* hub, admin::RedisCommand command) {
    KVSTORE_ASSERT(!command.arguments.empty());
    const CommandSpec* const spec = hub->commands().find(command.arguments.front());
    KVSTORE_CO_TRY_OK(spec != nullptr ? check_may_run_alone(*spec) : Status());
    if (!redis::is_usable_database(hub->executor(), command.database)) {
        co_return Status(Code::kInvalidArgument,
                         "the database must be below " + std::to_string(hub->options().databases) +
                             ", or that of an existing keyspace");
    }
    kv::KeyspaceHandle keyspace = hub->access().default_keyspace();
    if (command.database != 0) {
        const kv::CallContext context{.caller = command.context.caller};
        const security::Verb verb = spec != nullptr ? spec->key_verb() : security::Verb::kRead;
        KVSTORE_CO_TRY(
            keyspace,
            co_await redis::ensure_database(&hub->executor(), context, command.database, verb));
    }
    MemoryConnection connection(
        hub->env().scheduler, encode_request(command.arguments), std::move(command.peer));
    KVSTORE_CO_TRY(const std::unique_ptr<Session> session, hub->open_session(connection));
    session->use_caller(std::move(command.context.caller));
    session->select(command.database, std::move(keyspace));
    session->set_next_sampled(command.context.is_monitored);
    session->use_request(command.context.request);
    session->on_input_end(connection);
    co_await connection.closed();
    session->on_closed(connection, Status());
    if (connection.is_aborted() || connection.output().empty()) {
        co_return Status(Code::kUnavailable,
                         Effect::kUnknown,
                         "the command was interrupted before its reply; it may have run");
    }
    co_return std::move(connection.output());
}

}  // namespace kvstore::resp
