#include "access/reads/read_batch.h"

#include <algorithm>

#include "access/reserved_keys.h"
#include "mvcc/page_key.h"

namespace kvstore::access {
namespace {

kv::ReadValues values_for(Verb verb) {
    return verb == Verb::kList ? kv::ReadValues::kOmit : kv::ReadValues::kInclude;
}

}  // namespace

std::size_t ReadBatch::add_each(std::span<const ByteView> keys, Verb verb) {
    if (access_->is_guarded()) {
        keys =
            keys.first(access_->authorizer().count_unaudited(*context_, verb, *keyspace(), keys));
    }
    keys = {keys.begin(), std::ranges::find_if(keys, mvcc::is_page_key)};
    kv::ReadBatch::add_each(keys, values_for(verb));
    return keys.size();
}

Status ReadBatch::add_together(std::span<const ByteView> keys, Verb verb) {
    if (access_->is_guarded()) {
        KVSTORE_TRY_OK(access_->authorizer().authorize(*context_, *keyspace(), verb, keys));
    }
    KVSTORE_TRY_OK(check_not_reserved(*access_, keys));
    kv::ReadBatch::add_together(keys, values_for(verb));
    return {};
}

}  // namespace kvstore::access
