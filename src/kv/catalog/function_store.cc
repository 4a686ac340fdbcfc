#include "kv/catalog/function_store.h"

#include <memory>
#include <utility>

#include "base/upgrade/feature.h"

namespace kvstore::kv {
namespace {

Bytes function_version_in(const cluster::ClusterView& view) {
    return view.rows.find(kFunctionVersionKey).value_or(Bytes());
}

// The version row is among the writes, so they fail after any other change.
Status plan_function_changes(const cluster::ClusterView& view,
                             FunctionsEdit& edit,
                             metadata::Transaction& transaction) {
    KVSTORE_TRY(FunctionLibraries libraries, FunctionLibraries::of_rows(view.rows.rows));
    KVSTORE_TRY_OK(edit(libraries));
    if (libraries.version() == function_version_in(view)) {
        return {};
    }
    KVSTORE_TRY_OK(check_feature(features::kFunctions, view.level()));
    transaction.replace_all(view.rows.with_prefix(kFunctionVersionKey), libraries.rows());
    return {};
}

}  // namespace

Result<FunctionsHandle> functions_of(const cluster::ClusterView& view, FunctionsHandle known) {
    if (known != nullptr && known->version() == function_version_in(view)) {
        return known;
    }
    KVSTORE_TRY(FunctionLibraries libraries, FunctionLibraries::of_rows(view.rows.rows));
    return std::make_shared<const FunctionLibraries>(std::move(libraries));
}

async::Task<Result<FunctionsHandle>> load_functions(CoreContext* core, FunctionsHandle known) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY(const std::optional<Bytes> version,
                   co_await core->metadata().load_row(Bytes(kFunctionVersionKey)));
    if (version.value_or(Bytes()) != function_version_in(*core->view())) {
        KVSTORE_CO_TRY_OK(co_await core->metadata().refresh());
    }
    co_return functions_of(*core->view(), std::move(known));
}

async::Task<Status> change_functions(CoreContext* core, FunctionsEdit edit) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    metadata::Edit of_rows = [core, &edit](metadata::Transaction& transaction) {
        return plan_function_changes(*core->view(), edit, transaction);
    };
    co_return co_await core->metadata().update(std::move(of_rows));
}

}  // namespace kvstore::kv
