#include "kv/catalog/function_store.h"

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/upgrade/feature.h"
#include "env/retry.h"

namespace kvstore::kv {
namespace {

Bytes function_version_in(const cluster::ClusterView& view) {
    return view.rows.find(kFunctionVersionKey).value_or(Bytes());
}

// Returns: the writes, none if nothing changes. The version is among them, so they fail after any
//          other change.
Result<std::vector<cluster::MetadataChange>> plan_function_changes(const cluster::ClusterView& view,
                                                                   FunctionsEdit& edit) {
    KVSTORE_TRY(FunctionLibraries libraries, FunctionLibraries::of_rows(view.rows.rows));
    KVSTORE_TRY_OK(edit(libraries));
    std::vector<cluster::MetadataChange> changes;
    if (libraries.version() == function_version_in(view)) {
        return changes;
    }
    KVSTORE_TRY_OK(check_feature(features::kFunctions, view.level()));
    std::map<Bytes, cluster::MetadataChange> by_key;
    for (const auto& [key, value] : view.rows.rows) {
        if (key.starts_with(kFunctionVersionKey)) {
            by_key[key].expected = value;
        }
    }
    for (auto& [key, value] : libraries.rows()) {
        by_key[key].value = std::move(value);
    }
    for (auto& [key, change] : by_key) {
        if (change.value != change.expected) {
            change.key = key;
            changes.push_back(std::move(change));
        }
    }
    return changes;
}

async::Task<Status> change_functions_once(CoreContext* core,
                                          SystemStore* store,
                                          FunctionsEdit* edit) {
    KVSTORE_CO_TRY_OK(co_await store->refresh());
    KVSTORE_CO_TRY(auto changes, plan_function_changes(*core->view(), *edit));
    if (changes.empty()) {
        co_return Status();
    }
    co_return co_await store->write_rows(std::move(changes));
}

}  // namespace

Result<FunctionsHandle> functions_of(const cluster::ClusterView& view, FunctionsHandle known) {
    if (known != nullptr && known->version() == function_version_in(view)) {
        return known;
    }
    KVSTORE_TRY(FunctionLibraries libraries, FunctionLibraries::of_rows(view.rows.rows));
    return std::make_shared<const FunctionLibraries>(std::move(libraries));
}

async::Task<Result<FunctionsHandle>> load_functions(CoreContext* core,
                                                    SystemStore* store,
                                                    FunctionsHandle known) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY(const std::optional<Bytes> version,
                   co_await store->load_row(Bytes(kFunctionVersionKey)));
    if (version.value_or(Bytes()) != function_version_in(*core->view())) {
        KVSTORE_CO_TRY_OK(co_await store->refresh());
    }
    co_return functions_of(*core->view(), std::move(known));
}

async::Task<Status> change_functions(CoreContext* core, SystemStore* store, FunctionsEdit edit) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    env::Retry retry(core->env(),
                     {.pause_first = std::chrono::milliseconds(5),
                      .pause_max = std::chrono::milliseconds(200),
                      .deadline = store->deadline()});
    for (;;) {
        const Status changed = co_await change_functions_once(core, store, &edit);
        const bool tries_again = co_await retry.wait_if(changed.code() == Code::kConflict);
        if (!tries_again) {
            co_return changed;
        }
    }
}

}  // namespace kvstore::kv
