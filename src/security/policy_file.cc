#include "security/policy_file.h"

#include <string>

#include "base/coding.h"
#include "base/crc32c.h"
#include "env/twin_file.h"

namespace kvstore::security {
namespace {

constexpr std::string_view kPolicyFile = "policy";

Result<std::uint64_t> judge_policy_copy(ByteView content) {
    KVSTORE_TRY(const Policy policy, decode_policy_file(content));
    return policy.version;
}

}  // namespace

Bytes encode_policy_file(const Policy& policy) {
    Bytes bytes;
    put_varint(bytes, 1);
    for (const auto& [key, value] : policy.rows()) {
        put_length_prefixed(bytes, key);
        put_length_prefixed(bytes, value);
    }
    put_fixed<std::uint32_t>(bytes, crc32c(bytes));
    return bytes;
}

Result<Policy> decode_policy_file(ByteView bytes) {
    const Status damaged(Code::kCorruption, "the access rules are damaged");
    if (bytes.size() <= sizeof(std::uint32_t)) {
        return damaged;
    }
    const ByteView sealed = bytes.substr(0, bytes.size() - sizeof(std::uint32_t));
    Decoder decoder(sealed);
    if (crc32c(sealed) != load_fixed<std::uint32_t>(sealed.data() + sealed.size()) ||
        decoder.varint() != 1) {
        return damaged;
    }
    Rows rows;
    while (decoder.ok() && !decoder.at_end()) {
        const ByteView key = decoder.length_prefixed();
        rows.emplace_back(key, decoder.length_prefixed());
    }
    return decoder.ok() ? Policy::of_rows(rows) : damaged;
}

async::Task<Status> write_policy_file(env::Disk* disk, const Policy* policy) {
    const bool is_secured =
        policy->stage.stage == Stage::kRequired && policy->stage.try_expires_at_ms == 0;
    const std::string mark(kSecuredFile);
    KVSTORE_CO_TRY(const bool is_marked, co_await disk->exists(mark));
    if (is_marked && !is_secured) {
        KVSTORE_CO_TRY_OK(co_await disk->remove(mark));
        KVSTORE_CO_TRY_OK(co_await disk->sync_directory(""));
    }
    KVSTORE_CO_TRY_OK(
        co_await env::write_twin_file(disk, std::string(kPolicyFile), encode_policy_file(*policy)));
    if (is_secured && !is_marked) {
        co_return co_await env::write_file_atomically(disk, mark, Bytes());
    }
    co_return Status();
}

async::Task<Result<Policy>> read_policy_file(env::Disk* disk) {
    KVSTORE_CO_TRY(const auto file,
                   co_await env::read_twin_file(
                       disk, std::string(kPolicyFile), 2 * kPolicyBytesMax, judge_policy_copy));
    co_return file ? decode_policy_file(file->content) : Policy();
}

}  // namespace kvstore::security
