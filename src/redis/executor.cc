#include "redis/executor.h"

#include "base/hash.h"
#include "env/on_core.h"
#include "redis/program_run.h"

namespace kvstore::redis {
namespace {

constexpr cluster::Subject kScriptSubject = cluster::Subject::kRedisScripts;
constexpr Duration kScriptRequestTimeout = std::chrono::seconds(1);

async::Task<Bytes> answer_script_request(Executor* executor, ByteView request) {
    co_return executor->scripts().answer(request);
}

}  // namespace

Executor::Executor(const Parts& parts, const Executor* main)
    : access_(parts.access),
      all_nodes_(parts.all_nodes),
      commands_(parts.commands),
      settings_(parts.settings),
      shared_(main != nullptr ? main->shared_
                              : std::make_shared<Shared>(turn_ms(), env().cores.count())),
      random_state_(env().entropy.next()) {
    shared_->executors[env().cores.self().value()] = this;
    access_.set_program_runner(this);
    if (main == nullptr) {
        all_nodes_.serve(kScriptSubject, [this](NodeId /*from*/, ByteView request) {
            return answer_on_all_cores(&env(), [this, request](env::CoreId core) {
                return answer_script_request(shared_->executors[core.value()], request);
            });
        });
    }
}

async::Task<void> Executor::stop() {
    access_.set_program_runner(/*runner=*/nullptr);
    co_await programs_.close();
    if (access_.is_home()) {
        co_await all_nodes_.stop_serving(kScriptSubject);
    }
}

void Executor::run(ByteView program, mvcc::Workspace& workspace, Bytes& reply) {
    if (!program.empty()) {  // see kv::ProgramCall::is_withdrawn
        ProgramRun(*this, workspace, program).run(reply);
    }
}

ByteView Executor::likely_key(ByteView program) const {
    return ProgramReader(program).likely_key();
}

std::uint64_t Executor::random() {
    random_state_ += 0x9e3779b97f4a7c15ULL;
    return mix64(random_state_);
}

mvcc::Command& Executor::scratch_command() {
    scratch_command_.conditions.clear();
    scratch_command_.operations.clear();
    scratch_command_.else_operations.clear();
    return scratch_command_;
}

async::Task<BroadcastResult> Executor::ask_all_scripts(Bytes request) {
    return ask_all_cores(
        &all_nodes_, &env(), kScriptSubject, std::move(request), kScriptRequestTimeout);
}

async::Task<std::uint64_t> Executor::save_cursor(Bytes place) {
    const auto add = [this, &place, number = random()] {
        return shared_->cursors.add(std::move(place), number);
    };
    co_return co_await env::call_on_core(&env(), env::kHomeCore, add);
}

async::Task<std::optional<Bytes>> Executor::load_cursor(std::uint64_t cursor) {
    const auto find = [this, cursor] {
        return cursors().find(cursor);
    };
    std::optional<Bytes> found = co_await env::call_on_core(&env(), env::kHomeCore, find);
    if (!found) {
        found = co_await scripts_.fetch_cursor(cursor);
    }
    co_return found;
}

}  // namespace kvstore::redis
