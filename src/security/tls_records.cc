#include "security/tls_records.h"

#include <optional>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/parse.h"
#include "crypto/digest.h"

namespace kvstore::security {
namespace {

constexpr std::uint64_t kTlsLayout = 1;
constexpr std::string_view kJoinTokenPrefix = "kvjoin-";

Bytes encode_tls_record(const auto&... fields) {
    Bytes bytes;
    field_list(kTlsLayout, fields...)(bytes);
    return bytes;
}

// `take` reads the fields behind the layout.
template <typename T, typename Take>
Result<T> decode_tls_record(ByteView stored, std::string_view what, Take take) {
    Decoder from(stored);
    T record;
    const bool is_known = from.varint() == kTlsLayout && take(from, record);
    if (!is_known || !from.at_end()) {
        return Status(Code::kCorruption, std::string(what) + " cannot be read");
    }
    return record;
}

template <typename T>
bool take_record_fields(Decoder& from, T& record) {
    take_field(from, record);
    return true;
}

// Empty where the checksum does not fit.
ByteView without_checksum(ByteView sealed) {
    if (sealed.size() < sizeof(std::uint32_t)) {
        return {};
    }
    const ByteView body = sealed.substr(0, sealed.size() - sizeof(std::uint32_t));
    return load_fixed<std::uint32_t>(sealed.data() + body.size()) == crc32c(body) ? body
                                                                                  : ByteView();
}

std::string take_pem_blocks(Decoder& from, std::string_view label) {
    std::vector<Bytes> blocks;
    take_field(from, blocks);
    std::string pem;
    for (const Bytes& block : blocks) {
        pem += crypto::der_to_pem(label, block);
    }
    return pem;
}

}  // namespace

Bytes holder_key(NodeId node) {
    return "tls/node/" + std::to_string(node.value());
}

Bytes Authority::id() const {
    return crypto::sha256(nodes);
}

Bytes encode_authorities(const AuthoritiesRecord& record) {
    return encode_tls_record(record);
}

Result<AuthoritiesRecord> decode_authorities(ByteView stored) {
    return decode_tls_record<AuthoritiesRecord>(
        stored, "the list of certificate authorities", [](Decoder& from, AuthoritiesRecord& to) {
            take_field(from, to);
            return !to.all.empty() && to.all.size() <= AuthoritiesRecord::kCountMax;
        });
}

Bytes encode_holder(const HolderRecord& record) {
    return encode_tls_record(record);
}

Result<HolderRecord> decode_holder(ByteView stored) {
    return decode_tls_record<HolderRecord>(
        stored, "the record of a node's certificate", take_record_fields<HolderRecord>);
}

Bytes encode_authority_keys(const AuthorityKeys& keys) {
    return encode_tls_record(keys);
}

Result<AuthorityKeys> decode_authority_keys(ByteView stored) {
    return decode_tls_record<AuthorityKeys>(
        stored, "the keys of a CA", take_record_fields<AuthorityKeys>);
}

Bytes encode_tls_memory(const TlsMemory& memory) {
    const Bytes stage = memory.stage.stage == Stage::kOpen ? "" : encode_stage(memory.stage);
    Bytes bytes = encode_tls_record(memory.generation,
                                    memory.cluster,
                                    memory.rows_version,
                                    stage,
                                    memory.authorities,
                                    memory.awaited,
                                    memory.keys,
                                    memory.claim_key);
    put_fixed(bytes, crc32c(bytes));
    return bytes;
}

Result<TlsMemory> decode_tls_memory(ByteView stored) {
    const auto take = [](Decoder& from, TlsMemory& to) {
        Bytes row;
        field_list(to.generation, to.cluster, to.rows_version, row)(from);
        field_list(to.authorities, to.awaited, to.keys, to.claim_key)(from);
        const Result<StageRecord> stage = row.empty() ? StageRecord() : decode_stage(row);
        to.stage = stage.ok() ? *stage : StageRecord();
        return stage.ok() && to.authorities.all.size() <= AuthoritiesRecord::kCountMax;
    };
    return decode_tls_record<TlsMemory>(without_checksum(stored), "the file", take);
}

Bytes encode_tls_report(const TlsReport& report) {
    return encode_tls_record(report.source,
                             report.fingerprint,
                             report.expires_at_ms,
                             report.generation,
                             report.tls_links,
                             report.plain_links);
}

Result<TlsReport> decode_tls_report(ByteView stored) {
    return decode_tls_record<TlsReport>(
        stored, "a node's report", [](Decoder& from, TlsReport& to) {
            const std::uint64_t source = from.varint();
            if (source > static_cast<std::uint64_t>(CertificateSource::kOperator)) {
                return false;
            }
            to.source = static_cast<CertificateSource>(source);
            field_list(to.fingerprint, to.expires_at_ms, to.generation)(from);
            field_list(to.tls_links, to.plain_links)(from);
            return true;
        });
}

std::string encode_join_token(const Invitation& invitation) {
    Bytes bytes = encode_tls_record(crypto::pem_to_der(invitation.identity.key),
                                    crypto::pem_to_der(invitation.identity.certificates),
                                    crypto::pem_to_der(invitation.authorities));
    put_fixed(bytes, crc32c(bytes));
    return std::string(kJoinTokenPrefix) + base64url_encode(bytes);
}

Result<Invitation> decode_join_token(std::string_view token) {
    const std::optional<Bytes> bytes = token.starts_with(kJoinTokenPrefix)
                                           ? base64_decode(token.substr(kJoinTokenPrefix.size()))
                                           : std::nullopt;
    const auto take = [](Decoder& from, Invitation& to) {
        to.identity.key = take_pem_blocks(from, "PRIVATE KEY");
        to.identity.certificates = take_pem_blocks(from, "CERTIFICATE");
        to.authorities = take_pem_blocks(from, "CERTIFICATE");
        return true;
    };
    if (bytes.has_value()) {
        if (auto decoded = decode_tls_record<Invitation>(without_checksum(*bytes), "", take);
            decoded.ok()) {
            return decoded;
        }
    }
    return Status(Code::kInvalidArgument,
                  "the join token is damaged or truncated; copy the whole token that `kvstore node "
                  "invite` printed, which begins with kvjoin-");
}

}  // namespace kvstore::security
