#include "access/access.h"

#include <algorithm>
#include <utility>

#include "access/kv_handle.h"
#include "access/reserved_keys.h"
#include "kv/data/read_only_command.h"
#include "kv/programs/element_programs.h"

namespace kvstore::access {

using kv::CallContext;
using kv::Keyspace;
using kv::KeyspaceHandle;

namespace {

// An error as a task, for functions that return another's task without a frame of their own.
template <typename T>
async::Task<Result<T>> refused(Status why) {
    co_return why;
}

template <typename T>
async::Task<T> timed(Access* access, TimedCall call, async::Task<T> task) {
    const MonotonicTime began = access->env().clock.now();
    T result = co_await std::move(task);
    call.end(access->activity(), began);
    co_return result;
}

TimedCall timed_write(const CallContext& context,
                      const KeyspaceHandle& keyspace,
                      std::span<const mvcc::Operation> operations,
                      std::string_view name_of_several) {
    if (operations.size() != 1) {
        const ByteView first = operations.empty() ? ByteView() : operations.front().key;
        return {context, keyspace, name_of_several, first};
    }
    const mvcc::Operation& only = operations.front();
    switch (only.kind) {
        case mvcc::OperationKind::kGet: return {context, keyspace, "get", only.key};
        case mvcc::OperationKind::kPut: return {context, keyspace, "put", only.key};
        case mvcc::OperationKind::kDelete: return {context, keyspace, "delete", only.key};
        case mvcc::OperationKind::kIncrement: return {context, keyspace, "increment", only.key};
        default: return {context, keyspace, "write", only.key};
    }
}

// One page of `parts`, which are in the order of the scan.
async::Task<Result<mvcc::ScanPage>> scan_parts(kv::Kv* kv,
                                               CallContext context,
                                               KeyspaceHandle keyspace,
                                               mvcc::ScanRequest request,
                                               std::vector<security::KeyRange> parts) {
    const std::size_t limit = kv->limits().page_rows(request.limit);
    const std::size_t bytes_max = request.bytes_max;
    mvcc::ScanPage all;
    std::size_t bytes = 0;
    for (security::KeyRange& part : parts) {
        if (!all.rows.empty() && (all.rows.size() >= limit || bytes >= bytes_max)) {
            all.has_more = true;
            all.next = request.reverse ? part.to : part.from;
            break;
        }
        request.from = std::move(part.from);
        request.to = std::move(part.to);
        request.limit = limit - all.rows.size();
        request.bytes_max = bytes_max - bytes;
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await kv->reads().scan(context, keyspace, request));
        for (mvcc::ScanRow& row : page.rows) {
            bytes += row.key.size() + row.value.size();
            all.rows.push_back(std::move(row));
        }
        // Like a page of several shards, a page of several moments has no revision.
        all.revision =
            &part == parts.data() || page.revision == all.revision ? page.revision : Revision();
        all.count += page.count;
        if (page.has_more) {
            all.has_more = true;
            all.next = std::move(page.next);
            break;
        }
    }
    co_return all;
}

// A watch that ends when its caller loses the permission to read its range.
// A change of the rules wakes it, so that its client learns of its end at once.
//
// Lifetime  open() succeeds before any other call. The Access outlives it.
class AuthorizedWatch final : public kv::Watch, private RulesListener {
public:
    AuthorizedWatch(Access& access, security::KeyRange range, Callback<void()> on_ready)
        : access_(access),
          range_(std::move(range)),
          on_ready_(std::move(on_ready)),
          listening_(access.authenticator().add_listener(this)) {}
    AuthorizedWatch(const AuthorizedWatch&) = delete;
    AuthorizedWatch& operator=(const AuthorizedWatch&) = delete;
    ~AuthorizedWatch() override { access_.authenticator().remove_listener(listening_); }

    async::Task<Status> open(kv::Watches* watches,
                             kv::CallContext context,
                             kv::KeyspaceHandle keyspace,
                             kv::WatchRequest request) {
        context_.caller = context.caller;
        keyspace_ = keyspace->info().name;
        Callback<void()> wake = [this] {
            on_ready_();
        };
        KVSTORE_CO_TRY(
            inner_,
            co_await watches->open(
                std::move(context), std::move(keyspace), std::move(request), std::move(wake)));
        co_return Status();
    }

    Result<bool> take(kv::WatchBatch& batch) override {
        KVSTORE_TRY_OK(access_.authorizer().check_range(context_, keyspace_, Verb::kRead, range_));
        return inner_->take(batch);
    }
    [[nodiscard]] kv::Position position() const override { return inner_->position(); }
    void add_mark(kv::Position goal, std::uint64_t number) override {
        inner_->add_mark(std::move(goal), number);
    }

private:
    void on_rules_changed() override {
        if (inner_ != nullptr) {
            on_ready_();
        }
    }

    Access& access_;
    kv::CallContext context_;
    std::string keyspace_;
    const security::KeyRange range_;
    Callback<void()> on_ready_;
    const std::uint64_t listening_;
    std::unique_ptr<kv::Watch> inner_;
};

}  // namespace

// ---- activity ----

void Access::add_sample(const CallContext& context, const Keyspace& keyspace, const KeyUse& use) {
    const Verb verb = use.is_write ? Verb::kWrite : Verb::kRead;
    if (!is_guarded() || authorizer_.may(context, verb, keyspace.info().name, use.key)) {
        activity_.add_sample(keyspace, use);
    }
}

void Access::count_operations(const CallContext& context,
                              const Keyspace& keyspace,
                              std::span<const mvcc::Operation> operations) {
    activity_.count_requests(context.is_monitored ? operations.size() : 0, [&](std::size_t at) {
        const mvcc::Operation& operation = operations[at];
        const bool is_write = mvcc::traits_of(operation.kind).writes();
        const std::size_t bytes = operation.key.size() + operation.argument.size();
        if (!operation.key.empty()) {
            add_sample(context,
                       keyspace,
                       {.key = operation.key,
                        .is_write = is_write,
                        .written_bytes = is_write ? bytes : 0});
        }
    });
}

void Access::count_read(const CallContext& context, const Keyspace& keyspace, ByteView key) {
    if (context.is_monitored && !key.empty()) {
        activity_.count_requests(
            1, [&](std::size_t /*at*/) { add_sample(context, keyspace, {.key = key}); });
    }
}

// ---- for services ----

Result<KvHandle> Access::authorize_kv(const CallContext& context,
                                      const Keyspace& keyspace,
                                      Verb verb) {
    KVSTORE_TRY_OK(authorizer_.check_any(context, keyspace.info().name, verb));
    return unchecked_kv();
}

Result<KvHandle> Access::authorize_kv(const CallContext& context,
                                      const Keyspace& keyspace,
                                      Verb verb,
                                      const security::KeyRange& range) {
    KVSTORE_TRY_OK(authorizer_.authorize(context, keyspace, verb, range));
    return unchecked_kv();
}

Result<KvHandle> Access::authorize_kv(const CallContext& context,
                                      Verb verb,
                                      std::string_view action) {
    KVSTORE_TRY_OK(authorizer_.authorize_action(context, verb, action));
    return unchecked_kv();
}

KvHandle Access::unchecked_kv() {
    return {&kv_};
}

// ---- keyspaces ----

async::Task<Result<KeyspaceHandle>> Access::find_newest_keyspace(CallContext context,
                                                                 std::string name) {
    if (!authorizer_.may_know(context, name)) {
        KVSTORE_CO_TRY_OK(authorizer_.check_any(context, name, Verb::kList));
    }
    co_return co_await kv_.keyspaces().find_newest(context, std::move(name));
}

async::Task<Result<KeyspaceHandle>> Access::ensure_keyspace(CallContext context,
                                                            std::string name,
                                                            Verb wanted) {
    KVSTORE_CO_TRY_OK(authorizer_.check_keyspace(context, name, wanted));
    co_return co_await kv_.keyspaces().ensure(std::move(name));
}

// ---- plain calls ----

bool Access::send_read(const CallContext& context,
                       const Keyspace& keyspace,
                       std::span<const ByteView> keys,
                       kv::KeysRead* read) {
    const auto is_readable = [&](ByteView key) {
        return authorizer_.may_read_unaudited(context, Verb::kRead, keyspace, key);
    };
    return (!is_guarded() || std::ranges::all_of(keys, is_readable)) &&
           std::ranges::none_of(keys, mvcc::is_page_key) && reads_.send_read(keyspace, keys, read);
}

std::optional<std::uint64_t> Access::find_key_count(const CallContext& context,
                                                    const Keyspace& keyspace,
                                                    Counter counter) {
    return authorizer_.may_all(context, Verb::kList, keyspace.info().name)
               ? kv::Reads::find_key_count(keyspace, counter)
               : std::nullopt;
}

void Access::submit_slowly(CallContext context,
                           KeyspaceHandle keyspace,
                           const mvcc::Command& command,
                           kv::Proposal* proposal) {
    if (const Status allowed =
            is_guarded() ? authorizer_.authorize(context, *keyspace, command) : Status();
        !allowed.ok()) {
        proposal->on_failed(allowed);
        return;
    }
    writes_.submit_slowly(std::move(context), std::move(keyspace), command, proposal);
}

// ---- reads ----

async::Task<Result<std::optional<kv::OwnedRecord>>> Access::get(
    CallContext context, KeyspaceHandle keyspace, Bytes key, Revision as_of, CacheUse use) {
    KVSTORE_CO_TRY_OK(authorizer_.authorize(context, *keyspace, Verb::kRead, std::span(&key, 1)));
    if (mvcc::is_page_key(key)) [[unlikely]] {
        co_return check_limits({.key = key});
    }
    count_read(context, *keyspace, key);
    const TimedCall call(context, keyspace, "get", key);
    const MonotonicTime began = env().clock.now();
    const bool counts = use == CacheUse::kCount && keyspace->has_cache_policy();
    const Bytes counted = counts ? key : Bytes();
    auto found = co_await reads_.get(std::move(context), keyspace, std::move(key), as_of);
    call.end(activity_, began);
    if (counts && found.ok() && found->has_value()) {
        note_cache_read(*keyspace, counted);
    }
    co_return found;
}

async::Task<Result<Access::Records>> Access::get_many(CallContext context,
                                                      KeyspaceHandle keyspace,
                                                      std::vector<Bytes> keys,
                                                      std::size_t values_bytes_max,
                                                      Verb verb,
                                                      CacheUse use) {
    KVSTORE_CO_TRY_OK(authorizer_.authorize(context, *keyspace, verb, keys));
    KVSTORE_CO_TRY_OK(check_not_reserved(*this, keys));
    std::optional<TimedCall> call;
    if (context.is_monitored && !keys.empty()) {
        activity_.count_requests(keys.size(), [&](std::size_t at) {
            add_sample(context, *keyspace, {.key = keys[at]});
        });
        call.emplace(context, keyspace, keys.size() == 1 ? "get" : "batch get", keys.front());
    }
    const MonotonicTime began = env().clock.now();
    const bool counts = use == CacheUse::kCount && keyspace->has_cache_policy();
    const std::vector<Bytes> counted = counts ? keys : std::vector<Bytes>();
    Result<Records> records =
        co_await reads_.get_many(std::move(context), keyspace, std::move(keys), values_bytes_max);
    if (call) {
        call->end(activity_, began);
    }
    KVSTORE_CO_TRY_OK(records.status());
    for (const Bytes& key : counted) {
        note_cache_read(*keyspace, key);
    }
    for (std::optional<kv::OwnedRecord>& record : *records) {
        if (record && verb == Verb::kList) {
            record->value.clear();
        }
    }
    co_return records;
}

async::Task<Result<Access::Records>> Access::get_keys_of(CallContext context,
                                                         KeyspaceHandle keyspace,
                                                         const mvcc::Command* command,
                                                         std::size_t values_bytes_max) {
    if (is_guarded()) {
        KVSTORE_CO_TRY_OK(authorizer_.authorize(context, *keyspace, *command));
    }
    std::vector<Bytes> keys = kv::keys_of_read_only(*command);
    KVSTORE_CO_TRY_OK(check_not_reserved(*this, keys));
    co_return co_await reads_.get_many(
        std::move(context), std::move(keyspace), std::move(keys), values_bytes_max);
}

async::Task<Result<Access::Records>> Access::poll(KeyspaceHandle keyspace,
                                                  std::vector<Bytes> keys,
                                                  std::size_t values_bytes_max,
                                                  async::Deadline deadline) {
    return reads_.get_many(
        {.deadline = deadline}, std::move(keyspace), std::move(keys), values_bytes_max);
}

async::Task<Result<mvcc::ScanPage>> Access::scan(CallContext context,
                                                 KeyspaceHandle keyspace,
                                                 mvcc::ScanRequest request) {
    count_read(context, *keyspace, request.from);
    TimedCall call(context, keyspace, "scan", request.from);
    return timed(this,
                 std::move(call),
                 scan_untimed(std::move(context), std::move(keyspace), std::move(request)));
}

async::Task<Result<mvcc::ScanPage>> Access::scan_untimed(CallContext context,
                                                         KeyspaceHandle keyspace,
                                                         mvcc::ScanRequest request) {
    if (!is_guarded()) {
        return reads_.scan(std::move(context), std::move(keyspace), std::move(request));
    }
    const Verb verb = request.keys_only || request.count_only ? Verb::kList : Verb::kRead;
    const security::KeyPermissions* const permissions =
        authorizer_.find_permissions(context, keyspace->info().name);
    const bool is_open = request.reverse ? request.from.empty() : request.to.empty();
    if (permissions != nullptr && is_open && keyspace->has(kv::Capability::kKeyOrder) &&
        !permissions->of(verb).empty() && !permissions->of(verb).covers(request.from, request.to)) {
        std::vector<security::KeyRange> parts =
            permissions->of(verb).inside(request.from, request.to);
        if (request.reverse) {
            std::ranges::reverse(parts);
        }
        authorizer_.audit_use(context, *keyspace, verb, request.from);
        return scan_parts(
            &kv_, std::move(context), std::move(keyspace), std::move(request), std::move(parts));
    }
    const security::KeyRange range{.from = request.from, .to = request.to};
    if (Status allowed = authorizer_.authorize(context, *keyspace, verb, range); !allowed.ok()) {
        return refused<mvcc::ScanPage>(std::move(allowed));
    }
    return reads_.scan(std::move(context), std::move(keyspace), std::move(request));
}

async::Task<Result<std::uint64_t>> Access::count_keys(CallContext context,
                                                      KeyspaceHandle keyspace) {
    KVSTORE_CO_TRY_OK(authorizer_.authorize(context, *keyspace, Verb::kList, security::KeyRange()));
    co_return co_await reads_.count_keys(std::move(context), std::move(keyspace));
}

async::Task<Result<std::optional<kv::ElementPage>>> Access::scan_elements(
    CallContext context, KeyspaceHandle keyspace, const kv::ElementScan* scan) {
    KVSTORE_CO_TRY_OK(
        authorizer_.authorize(context, *keyspace, Verb::kRead, std::span(&scan->key, 1)));
    KVSTORE_CO_TRY_OK(check_programs(*keyspace, "a collection"));
    KVSTORE_CO_TRY_OK(check_limits({.key = scan->key}));
    note_cache_read(*keyspace, scan->key);
    co_return co_await kv::scan_elements(
        &kv_.shard_client(), &reads_, &writes_, std::move(context), std::move(keyspace), scan);
}

// ---- writes ----

async::Task<Result<bool>> Access::write_elements(CallContext context,
                                                 KeyspaceHandle keyspace,
                                                 const kv::ElementWrite* write) {
    KVSTORE_CO_TRY_OK(
        authorizer_.authorize(context, *keyspace, Verb::kWrite, std::span(&write->key, 1)));
    KVSTORE_CO_TRY_OK(check_programs(*keyspace, "a collection"));
    KVSTORE_CO_TRY_OK(check_limits({.key = write->key}));
    co_return co_await kv::write_elements(
        &kv_.shard_client(), &reads_, &writes_, std::move(context), std::move(keyspace), write);
}

async::Task<Result<bool>> Access::transfer_key(CallContext context,
                                               const kv::KeyTransfer* transfer) {
    const bool is_move = transfer->mode == kv::KeyTransfer::Mode::kMove;
    const Keyspace& from = *transfer->source_keyspace;
    const Keyspace& to = *transfer->target_keyspace;
    const std::span source(&transfer->source_key, 1);
    KVSTORE_CO_TRY_OK(authorizer_.authorize(context, from, Verb::kRead, source));
    KVSTORE_CO_TRY_OK(is_move ? authorizer_.authorize(context, from, Verb::kWrite, source)
                              : Status());
    KVSTORE_CO_TRY_OK(
        authorizer_.authorize(context, to, Verb::kWrite, std::span(&transfer->target_key, 1)));
    for (const Keyspace* const keyspace : {&from, &to}) {
        KVSTORE_CO_TRY_OK(check_programs(*keyspace, is_move ? "MOVE" : "a collection"));
    }
    KVSTORE_CO_TRY_OK(check_limits({.key = transfer->source_key}));
    KVSTORE_CO_TRY_OK(check_limits({.key = transfer->target_key}));
    co_return co_await kv::transfer_key(
        &kv_.shard_client(), &writes_, std::move(context), transfer);
}

async::Task<Result<kv::CommandOutcome>> Access::execute(CallContext context,
                                                        KeyspaceHandle keyspace,
                                                        const mvcc::Command* command) {
    // Admission permits conditions on pages, because programs need them.
    for (const mvcc::KeyCondition& condition : command->conditions) {
        if (mvcc::is_page_key(condition.key)) [[unlikely]] {
            return refused<kv::CommandOutcome>(check_limits({.key = condition.key}));
        }
    }
    count_operations(context, *keyspace, command->operations);
    TimedCall call = timed_write(context, keyspace, command->operations, "transaction");
    return timed(this,
                 std::move(call),
                 is_guarded() ? execute_guarded(std::move(context), std::move(keyspace), command)
                              : writes_.execute(std::move(context), std::move(keyspace), command));
}

async::Task<Result<kv::CommandOutcome>> Access::execute_guarded(CallContext context,
                                                                KeyspaceHandle keyspace,
                                                                const mvcc::Command* command) {
    KVSTORE_CO_TRY_OK(co_await leases_.authorize(&context, keyspace, command));
    KVSTORE_CO_TRY(kv::CommandOutcome outcome,
                   co_await writes_.execute(context, keyspace, command));
    const auto& done = outcome.conditions_held ? command->operations : command->else_operations;
    for (std::size_t i = 0; i < std::min(done.size(), outcome.operations.size()); ++i) {
        hide_unreadable(context, *keyspace, done[i], outcome.operations[i]);
    }
    co_return outcome;
}

async::Task<Result<kv::BatchOutcome>> Access::execute_batch(
    CallContext context, KeyspaceHandle keyspace, const std::vector<mvcc::Operation>* operations) {
    count_operations(context, *keyspace, *operations);
    TimedCall call = timed_write(context, keyspace, *operations, "batch write");
    return timed(this,
                 std::move(call),
                 is_guarded()
                     ? execute_batch_guarded(std::move(context), std::move(keyspace), operations)
                     : writes_.execute_batch(std::move(context), std::move(keyspace), operations));
}

async::Task<Result<kv::BatchOutcome>> Access::execute_batch_guarded(
    CallContext context, KeyspaceHandle keyspace, const std::vector<mvcc::Operation>* operations) {
    const mvcc::Command all{.operations = *operations};
    KVSTORE_CO_TRY_OK(co_await leases_.authorize(&context, keyspace, &all));
    KVSTORE_CO_TRY(kv::BatchOutcome batch,
                   co_await writes_.execute_batch(context, keyspace, operations));
    for (std::size_t i = 0; i < batch.operations.size(); ++i) {
        if (batch.operations[i].ok()) {
            hide_unreadable(context, *keyspace, all.operations[i], *batch.operations[i]);
        }
    }
    co_return batch;
}

// A failed condition returns the record unasked. One that was asked for has been authorized.
void Access::hide_unreadable(const CallContext& context,
                             const Keyspace& keyspace,
                             const mvcc::Operation& operation,
                             kv::OperationOutcome& outcome) {
    const bool has_destination = mvcc::traits_of(operation.kind).target == mvcc::Target::kTwoKeys;
    const ByteView key = has_destination ? operation.argument : operation.key;
    if (outcome.previous && !operation.wants_previous &&
        operation.kind != mvcc::OperationKind::kGet &&
        !authorizer_.may(context, Verb::kRead, keyspace.info().name, key)) {
        outcome.previous.reset();
        outcome.had_previous = true;
    }
}

async::Task<Result<kv::RangeDeletion>> Access::delete_range(
    CallContext context, KeyspaceHandle keyspace, Bytes from, Bytes to, kv::DeleteMode mode) {
    const security::KeyRange range{.from = from, .to = to};
    KVSTORE_CO_TRY_OK(authorizer_.check_range(context, keyspace->info().name, Verb::kWrite, range));
    // Without the action, the record would look like a write of the key `from`.
    authorizer_.audit_use(context, *keyspace, Verb::kWrite, from, "delete range");
    co_return co_await writes_.delete_range(
        std::move(context), std::move(keyspace), std::move(from), std::move(to), mode);
}

// ---- snapshots and watches ----

async::Task<Result<kv::Position>> Access::take_snapshot(CallContext context,
                                                        KeyspaceHandle keyspace,
                                                        Bytes from,
                                                        Bytes to) {
    // A position shows no key, and each read at it is authorized.
    KVSTORE_CO_TRY_OK(authorizer_.check_any(context, keyspace->info().name, Verb::kList));
    co_return co_await kv_.snapshots().take(
        std::move(context), std::move(keyspace), std::move(from), std::move(to));
}

async::Task<Result<std::unique_ptr<kv::Watch>>> Access::open_watch(CallContext context,
                                                                   KeyspaceHandle keyspace,
                                                                   kv::WatchRequest request,
                                                                   Callback<void()> on_ready) {
    security::KeyRange range{.from = request.from, .to = request.to};
    KVSTORE_CO_TRY_OK(authorizer_.authorize(context, *keyspace, Verb::kRead, range));
    auto watch = std::make_unique<AuthorizedWatch>(*this, std::move(range), std::move(on_ready));
    KVSTORE_CO_TRY_OK(co_await watch->open(
        &kv_.watches(), std::move(context), std::move(keyspace), std::move(request)));
    co_return std::unique_ptr<kv::Watch>(std::move(watch));
}

}  // namespace kvstore::access
