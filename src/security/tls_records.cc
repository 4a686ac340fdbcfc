#include "security/tls_records.h"

#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/parse.h"
#include "crypto/digest.h"

namespace kvstore::security {
namespace {

constexpr std::uint64_t kTlsLayout = 1;
constexpr std::string_view kJoinTokenPrefix = "kvjoin-";

Bytes begin_tls_record() {
    Bytes bytes;
    put_varint(bytes, kTlsLayout);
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

// A count that the bytes cannot hold ends with them.
template <typename TakeItem>
void take_tls_list(Decoder& from, TakeItem take_item) {
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        take_item();
    }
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

void put_authorities(Bytes& to, const AuthoritiesRecord& record) {
    put_varint(to, record.generation);
    put_varint(to, record.all.size());
    for (const Authority& authority : record.all) {
        put_length_prefixed(to, authority.nodes);
        put_length_prefixed(to, authority.clients);
        put_length_prefixed(to, authority.bridge);
    }
}

bool take_authorities(Decoder& from, AuthoritiesRecord& record) {
    record.generation = from.varint();
    take_tls_list(from, [&] {
        Authority& authority = record.all.emplace_back();
        authority.nodes = from.length_prefixed();
        authority.clients = from.length_prefixed();
        authority.bridge = from.length_prefixed();
    });
    return record.all.size() <= AuthoritiesRecord::kCountMax;
}

void put_authority_keys(Bytes& to, const AuthorityKeys& keys) {
    put_length_prefixed(to, keys.id);
    put_length_prefixed(to, keys.nodes);
    put_length_prefixed(to, keys.clients);
}

bool take_authority_keys(Decoder& from, AuthorityKeys& keys) {
    keys.id = from.length_prefixed();
    keys.nodes = from.length_prefixed();
    keys.clients = from.length_prefixed();
    return from.ok();
}

void put_pem_blocks(Bytes& to, std::string_view pem) {
    const std::vector<Bytes> blocks = crypto::pem_to_der(pem);
    put_varint(to, blocks.size());
    for (const Bytes& block : blocks) {
        put_length_prefixed(to, block);
    }
}

std::string take_pem_blocks(Decoder& from, std::string_view label) {
    std::string pem;
    take_tls_list(from, [&] { pem += crypto::der_to_pem(label, from.length_prefixed()); });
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
    Bytes bytes = begin_tls_record();
    put_authorities(bytes, record);
    return bytes;
}

Result<AuthoritiesRecord> decode_authorities(ByteView stored) {
    return decode_tls_record<AuthoritiesRecord>(
        stored, "the list of certificate authorities", [](Decoder& from, AuthoritiesRecord& to) {
            return take_authorities(from, to) && !to.all.empty();
        });
}

Bytes encode_holder(const HolderRecord& record) {
    Bytes bytes = begin_tls_record();
    put_length_prefixed(bytes, record.holds);
    put_length_prefixed(bytes, record.claim);
    return bytes;
}

Result<HolderRecord> decode_holder(ByteView stored) {
    return decode_tls_record<HolderRecord>(
        stored, "the record of a node's certificate", [](Decoder& from, HolderRecord& to) {
            to.holds = from.length_prefixed();
            to.claim = from.length_prefixed();
            return true;
        });
}

Bytes encode_authority_keys(const AuthorityKeys& keys) {
    Bytes bytes = begin_tls_record();
    put_authority_keys(bytes, keys);
    return bytes;
}

Result<AuthorityKeys> decode_authority_keys(ByteView stored) {
    return decode_tls_record<AuthorityKeys>(stored, "the keys of a CA", take_authority_keys);
}

Bytes encode_tls_memory(const TlsMemory& memory) {
    Bytes bytes = begin_tls_record();
    put_varint(bytes, memory.generation);
    put_varint(bytes, memory.cluster);
    put_varint(bytes, memory.rows_version);
    put_length_prefixed(bytes,
                        memory.stage.stage == Stage::kOpen ? "" : encode_stage(memory.stage));
    put_authorities(bytes, memory.authorities);
    put_varint(bytes, memory.awaited.size());
    for (const NodeId node : memory.awaited) {
        put_varint(bytes, node.value());
    }
    put_varint(bytes, memory.keys.size());
    for (const AuthorityKeys& keys : memory.keys) {
        put_authority_keys(bytes, keys);
    }
    put_length_prefixed(bytes, memory.claim_key);
    put_fixed(bytes, crc32c(bytes));
    return bytes;
}

Result<TlsMemory> decode_tls_memory(ByteView stored) {
    const auto take = [](Decoder& from, TlsMemory& to) {
        to.generation = from.varint();
        to.cluster = from.varint();
        to.rows_version = from.varint();
        const ByteView row = from.length_prefixed();
        const Result<StageRecord> stage = row.empty() ? StageRecord() : decode_stage(row);
        if (!stage.ok() || !take_authorities(from, to.authorities)) {
            return false;
        }
        to.stage = *stage;
        take_tls_list(from, [&] { to.awaited.emplace_back(from.varint()); });
        take_tls_list(from, [&] { take_authority_keys(from, to.keys.emplace_back()); });
        to.claim_key = from.length_prefixed();
        return true;
    };
    return decode_tls_record<TlsMemory>(without_checksum(stored), "the file", take);
}

Bytes encode_tls_report(const TlsReport& report) {
    Bytes bytes = begin_tls_record();
    put_varint(bytes, static_cast<std::uint64_t>(report.source));
    put_length_prefixed(bytes, report.fingerprint);
    put_varint(bytes, report.expires_at_ms);
    put_varint(bytes, report.generation);
    put_varint(bytes, report.tls_links);
    put_varint(bytes, report.plain_links);
    return bytes;
}

Result<TlsReport> decode_tls_report(ByteView stored) {
    return decode_tls_record<TlsReport>(
        stored, "a node's report", [](Decoder& from, TlsReport& to) {
            const std::uint64_t source = from.varint();
            if (source > static_cast<std::uint64_t>(CertificateSource::kOperator)) {
                return false;
            }
            to.source = static_cast<CertificateSource>(source);
            to.fingerprint = from.length_prefixed();
            to.expires_at_ms = from.varint();
            to.generation = from.varint();
            to.tls_links = from.varint();
            to.plain_links = from.varint();
            return true;
        });
}

std::string encode_join_token(const Invitation& invitation) {
    Bytes bytes = begin_tls_record();
    put_pem_blocks(bytes, invitation.identity.key);
    put_pem_blocks(bytes, invitation.identity.certificates);
    put_pem_blocks(bytes, invitation.authorities);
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
