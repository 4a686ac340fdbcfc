// One program while it runs: what its handlers use instead of a connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "access/portable_permissions.h"
#include "mvcc/programs/workspace.h"
#include "redis/key_call.h"
#include "redis/program_codec.h"

namespace kvstore::redis {

// Lifetime  One attempt of one program.
// Runs on   The core of the executor. Reads of collections touch only the workspace, on any thread.
// Never     Has an effect outside its workspace and its reply, except for cached scripts and cursors.
class ProgramRun {
public:
    ProgramRun(Executor& executor, mvcc::Workspace& workspace, ByteView program);

    // As kv::ProgramRunner::run().
    void run(Bytes& reply);

    // ---- for handlers ----

    [[nodiscard]] Executor& executor() { return executor_; }
    [[nodiscard]] mvcc::Workspace& workspace() { return workspace_; }
    [[nodiscard]] const ProgramHead& head() const { return reader_.head(); }
    [[nodiscard]] bool is_in_script() const { return is_in_script_; }
    // Runs `task` within this call, or not at all. Returns: false if the program has stopped.
    [[nodiscard]] bool await(async::Task<void> task);

    // If the caller lacks the permission, the command is refused and does nothing more.
    [[nodiscard]] bool permits(security::Verb verb, ByteView key);
    [[nodiscard]] bool permits_range(security::Verb verb, ByteView from, ByteView to);
    // The same for all that an operation needs, and for the limits of size.
    [[nodiscard]] bool admits(const mvcc::Operation& operation);
    // The parts of a range whose keys the command lists. Outside a script, an open range shrinks to
    // the caller's keys, as in Access::scan(). Otherwise it works as permits_range().
    [[nodiscard]] std::vector<security::KeyRange> listable_parts(ByteView from, ByteView to);
    // Refuses the command for lack of a permission on a key or channel, which is audited.
    void deny(security::Verb verb, ByteView key);
    // As permits(), without consequences.
    [[nodiscard]] bool may(security::Verb verb, ByteView key) const;
    // Empty unless the caller has command rules.
    [[nodiscard]] std::span<const security::SelectorPermissions> selectors() const;
    // The command's reply becomes this error. Outside a script, the whole program fails.
    // Requires: the command has not written anything.
    void refuse(const Status& why);
    // The program ends with this error, and keeps none of its writes.
    void fail(std::string error);
    // Fails it, unless a missing page is only the result of a stop.
    void note_damage();
    // Whether the command has to end, with any reply.
    [[nodiscard]] bool is_over() const {
        return is_refused_ || !failure_.empty() || workspace_.has_stopped() ||
               workspace_.is_too_large();
    }

    // As the functions of KeyCall.
    kv::Lookup find(ByteView key, security::Verb verb, mvcc::Record* record);
    void write(const mvcc::Operation& operation, const Finisher& finisher, Answer answer);
    void write(const mvcc::Command& command, const Finisher& finisher, Answer answer);
    [[nodiscard]] mvcc::Command& scratch_command();
    void count_lookup(bool is_hit) { ++(is_hit ? hits_ : misses_); }

    // The client's node publishes it after the commit.
    void publish(bool is_sharded, ByteView channel, ByteView text);
    // Caches a script here and on the client's node. `text` is a part of the program.
    void note_script(std::string_view sha, ByteView text);
    // Returns a text that note_script() has not cached yet.
    [[nodiscard]] std::optional<ByteView> find_uncached_script(std::string_view sha) const;
    // The client waits if the command finds nothing.
    void note_wait() { is_waiting_ = true; }
    // The waiter's later attempts use these arguments.
    void retry_with(Arguments arguments);

    // ---- for scripts ----

    [[nodiscard]] bool is_memory_full();
    void note_missing_script(std::string sha) { missing_scripts_.push_back(std::move(sha)); }
    // Appends the reply of a command that a script calls. Requires: the arity suits.
    void run_for_script(const CommandSpec& spec, Arguments arguments, ReplyWriter reply);

private:
    void run_commands(Bytes& reply);
    void run_handler(const CommandSpec& spec, Arguments arguments, ReplyWriter reply);
    [[nodiscard]] bool use_selector(const CommandSpec& spec, Arguments arguments);
    void apply(const mvcc::Operation& operation,
               std::size_t at,
               const Finisher& finisher,
               Answer& answer);
    void finish_denials();
    void note_use(security::Verb verb, ByteView key);
    void note_call(const CommandSpec& spec, Arguments arguments);
    void track_keys(const CommandSpec& spec, Arguments arguments);

    Executor& executor_;
    mvcc::Workspace& workspace_;
    const ByteView program_;
    ProgramReader reader_;
    std::optional<access::PortablePermissions> permissions_;  // nullopt: all
    mvcc::Command scratch_;

    // ---- of the command that runs ----
    bool is_refused_ = false;
    bool is_waiting_ = false;
    bool is_in_script_ = false;
    Status refusal_;
    std::optional<std::pair<security::Verb, Bytes>> lack_;

    std::string failure_;
    Bytes messages_;  // items of the command that runs
    Bytes notes_;     // items that follow all replies
    std::set<std::pair<security::Verb, Bytes>> audited_;
    std::set<Bytes, std::less<>> tracked_;
    std::vector<std::string> missing_scripts_;
    // A transaction whose WATCH fails in a later attempt must not have loaded a script.
    std::vector<std::pair<std::string, ByteView>> uncached_scripts_;
    std::size_t denial_count_ = 0;
    std::size_t call_bytes_ = 0;  // of the kCall items
    std::uint64_t hits_ = 0;
    std::uint64_t misses_ = 0;
};

// Whether a program can run it.
[[nodiscard]] inline bool runs_in_programs(const CommandSpec& spec) {
    return spec.in_program != nullptr ||
           (spec.kind != CommandKind::kInstant && spec.keys.has_any());
}

inline constexpr std::string_view kOutOfMemory =
    "OOM command not allowed when used memory > 'maxmemory'.";

}  // namespace kvstore::redis
