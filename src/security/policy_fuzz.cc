// Any bytes as a row, an anchor, audit lines or an Authorization header are refused or taken whole.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "security/audit_chain.h"
#include "security/caller.h"
#include "security/policy_file.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace security = kvstore::security;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    for (const char* const key :
         {"security/user/a", "security/role/a", "security/key/a", "security/stage"}) {
        security::Policy base;
        base.version = 1;
        base.stage.stage = security::Stage::kEnabled;
        base.secret.assign(32, 's');
        security::Rows rows = base.rows();
        rows.emplace_back(key, text);
        if (const auto policy = security::Policy::of_rows(rows); policy.ok()) {
            KVSTORE_ASSERT(*security::decode_policy_file(encode_policy_file(*policy)) == *policy);
            static_cast<void>(check_policy(*policy));
        }
    }
    security::AuditMark end;
    KVSTORE_ASSERT(text.ends_with(follow_audit_lines(text, UINT64_MAX, end)));
    static_cast<void>(security::decode_anchor(text));
    static_cast<void>(security::decode_policy_file(text));
    static_cast<void>(security::parse_authorization(text));
    return 0;
}
