// Keeps clients from reading the pages of collections by their keys.
#pragma once

#include <algorithm>

#include "access/access.h"
#include "base/status.h"
#include "mvcc/page_key.h"

namespace kvstore::access {

// Errors: kInvalidArgument: one of the keys is that of a page.
template <typename Keys>
Status check_not_reserved(const Access& access, const Keys& keys) {
    const auto page = std::ranges::find_if(keys, mvcc::is_page_key);
    return page != keys.end() ? access.check_limits({.key = *page}) : Status();
}

}  // namespace kvstore::access
