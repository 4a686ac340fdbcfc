// A policy as rows, and back. docs/internals/security.md has the layouts.
#include <algorithm>

#include "base/clean_text.h"
#include "base/coding.h"
#include "crypto/digest.h"
#include "security/policy.h"

namespace kvstore::security {
namespace {

constexpr std::string_view kSecretKey = "security/secret";
constexpr std::string_view kUserRows = "security/user/";
constexpr std::string_view kRoleRows = "security/role/";
constexpr std::string_view kKeyRows = "security/key/";
constexpr std::string_view kRevokedRows = "security/revoked/";
constexpr std::string_view kAuditedRows = "security/audited/";
constexpr std::uint64_t kRowLayout = 1;
// Only for a user or role with channel patterns, so that older programs can read all others.
constexpr std::uint64_t kChannelRowLayout = 2;
// Only for a user with `nopass` or with the text of command rules.
constexpr std::uint64_t kCommandRowLayout = 3;
// Only for a user with a SPIFFE id.
constexpr std::uint64_t kSpiffeRowLayout = 4;
// Only for a role with a grant on a single key. Older programs refuse the row, and so cannot take
// the key for a prefix.
constexpr std::uint64_t kExactRowLayout = 5;

std::uint64_t row_layout_of(const auto& /*record*/) {
    return kRowLayout;
}

std::uint64_t row_layout_of(const User& user) {
    if (!user.spiffe_id.empty()) {
        return kSpiffeRowLayout;
    }
    const auto has_rules = [](const Selector& selector) {
        return !selector.command_rules.empty();
    };
    if (user.takes_any_password || user.has_command_rules ||
        std::ranges::any_of(user.selectors, has_rules)) {
        return kCommandRowLayout;
    }
    const auto has_channels = [](const Selector& selector) {
        return !selector.channels.empty();
    };
    return std::ranges::any_of(user.selectors, has_channels) ? kChannelRowLayout : kRowLayout;
}

std::uint64_t row_layout_of(const std::vector<Grant>& grants) {
    if (std::ranges::any_of(grants, &Scope::is_exact, &Grant::scope)) {
        return kExactRowLayout;
    }
    const auto has_channel = [](const Grant& grant) {
        return (grant.verbs & ~kAllVerbs) != 0 || !grant.channel.empty();
    };
    return std::ranges::any_of(grants, has_channel) ? kChannelRowLayout : kRowLayout;
}

// One list of fields serves both directions: a RowWriter is given constant records.
class RowWriter {
public:
    template <typename Number>
    void number(const Number& value, std::uint64_t /*low*/, std::uint64_t /*high*/) {
        put_varint(stored, static_cast<std::uint64_t>(value));
    }
    void text(ByteView value) { put_length_prefixed(stored, value); }
    template <typename Item, typename Each>
    void list(const std::vector<Item>& items, Each each) {
        put_varint(stored, items.size());
        std::ranges::for_each(items, each);
    }

    Bytes stored;
    std::uint64_t layout = kRowLayout;
};

class RowReader {
public:
    explicit RowReader(ByteView stored) : decoder_(stored) {}

    template <typename Number>
    void number(Number& value, std::uint64_t low, std::uint64_t high) {
        const std::uint64_t read = decoder_.varint();
        is_valid_ = is_valid_ && read >= low && read <= high;
        value = static_cast<Number>(std::clamp(read, low, high));
    }
    void text(Bytes& value) { value = decoder_.length_prefixed(); }
    template <typename Item, typename Each>
    void list(std::vector<Item>& items, Each each) {
        std::size_t count = 0;
        number(count, 0, kGrantsMax);
        items.resize(is_valid_ && decoder_.ok() ? count : 0);
        std::ranges::for_each(items, each);
    }
    [[nodiscard]] bool is_whole() const { return is_valid_ && decoder_.at_end(); }

    std::uint64_t layout = kRowLayout;

private:
    Decoder decoder_;
    bool is_valid_ = true;
};

void visit_assignments(auto& row, auto& assignments) {
    row.list(assignments, [&row](auto& each) {
        row.text(each.role);
        row.text(each.scope.keyspace);
        row.text(each.scope.prefix);
    });
}

constexpr auto kUserFields = [](auto& row, auto& user) {
    row.number(user.is_disabled, 0, 1);
    row.list(user.passwords, [&row](auto& password) {
        row.number(password.algorithm, 1, 3);
        row.text(password.salt);
        row.text(password.hash);
    });
    visit_assignments(row, user.roles);
    row.list(user.selectors, [&row](auto& selector) {
        const bool has_rules = row.layout >= kCommandRowLayout;
        row.number(selector.commands, 0, has_rules ? kAllVerbs | kChannelVerbs : kAllVerbs);
        row.number(selector.forbids_flush, 0, 1);
        row.list(selector.patterns, [&row](auto& pattern) {
            row.number(pattern.verbs, 0, kKeyVerbs);
            row.text(pattern.prefix);
        });
        if (row.layout >= kChannelRowLayout) {
            row.list(selector.channels, [&row](auto& channel) { row.text(channel); });
        }
        if (has_rules) {
            row.text(selector.command_rules);
        }
    });
    if (row.layout >= kCommandRowLayout) {
        row.number(user.takes_any_password, 0, 1);
        row.number(user.has_command_rules, 0, 1);
    }
    if (row.layout >= kSpiffeRowLayout) {
        row.text(user.spiffe_id);
    }
};
constexpr auto kRoleFields = [](auto& row, auto& grants) {
    row.list(grants, [&row](auto& grant) {
        const bool has_channels = row.layout >= kChannelRowLayout;
        row.number(
            grant.verbs, 0, has_channels ? kAllVerbs | kChannelVerbs | kScopedVerbs : kAllVerbs);
        row.text(grant.scope.keyspace);
        row.text(grant.scope.prefix);
        if (has_channels) {
            row.text(grant.channel);
        }
        if (row.layout >= kExactRowLayout) {
            row.number(grant.scope.is_exact, 0, 1);
        }
    });
};
constexpr auto kKeyFields = [](auto& row, auto& key) {
    row.text(key.digest);
    row.number(key.expires_at_ms, 0, UINT64_MAX);
    visit_assignments(row, key.roles);
};
constexpr auto kAuditedFields = [](auto& row, auto& audited) {
    row.number(audited, 1, 2);
};
constexpr auto kVersionFields = [](auto& row, auto& version) {
    row.number(version, 1, UINT64_MAX);
};

Bytes write_row(const auto& record, auto fields) {
    RowWriter row;
    row.layout = row_layout_of(record);
    row.number(row.layout, 0, 0);
    fields(row, record);
    return std::move(row.stored);
}

bool read_row(ByteView stored, auto& record, auto fields) {
    RowReader row(stored);
    row.number(row.layout, kRowLayout, kExactRowLayout);
    fields(row, record);
    // A change of the rules compares rows with what it would write, so each has one form.
    return row.is_whole() && row.layout == row_layout_of(record);
}

void add_rows(Rows& rows, std::string_view prefix, const auto& records, auto fields) {
    for (const auto& [name, record] : records) {
        rows.emplace_back(Bytes(prefix) + name, write_row(record, fields));
    }
}

// Returns: false: it is damaged.
bool take_row(Policy& policy, const Bytes& key, ByteView stored) {
    if (key.starts_with(kUserRows)) {
        return read_row(stored, policy.users[key.substr(kUserRows.size())], kUserFields);
    }
    if (key.starts_with(kRoleRows)) {
        return read_row(stored, policy.roles[key.substr(kRoleRows.size())], kRoleFields);
    }
    if (key.starts_with(kKeyRows)) {
        return read_row(stored, policy.keys[key.substr(kKeyRows.size())], kKeyFields);
    }
    if (key.starts_with(kAuditedRows)) {
        return read_row(stored, policy.audited[key.substr(kAuditedRows.size())], kAuditedFields);
    }
    if (key == kVersionKey) {
        return read_row(stored, policy.version, kVersionFields);
    }
    if (key == kStageKey) {
        const Result<StageRecord> stage = decode_stage(stored);
        policy.stage = stage.ok() ? *stage : StageRecord();
        return stage.ok();
    }
    if (key == kSecretKey) {
        policy.secret = stored;
    } else if (key.starts_with(kRevokedRows)) {
        policy.revoked.insert(key.substr(kRevokedRows.size()));
    }
    return true;
}

}  // namespace

Result<Policy> Policy::of_rows(std::span<const std::pair<Bytes, Bytes>> rows) {
    Policy policy;
    for (const auto& [key, stored] : rows) {
        if (!take_row(policy, key, stored)) {
            return Status(Code::kCorruption, "the row '" + clean_text(key) + "' cannot be read");
        }
    }
    if (policy != Policy() && (policy.version == 0 || policy.stage.stage == Stage::kOpen ||
                               policy.secret.size() != crypto::kDigestSize)) {
        return Status(Code::kCorruption, "the access rules lack their version, stage or secret");
    }
    return policy;
}

Rows Policy::rows() const {
    Rows rows;
    if (version == 0) {
        return rows;
    }
    rows.emplace_back(kVersionKey, write_row(version, kVersionFields));
    rows.emplace_back(kStageKey, encode_stage(stage));
    rows.emplace_back(kSecretKey, secret);
    add_rows(rows, kUserRows, users, kUserFields);
    add_rows(rows, kRoleRows, roles, kRoleFields);
    add_rows(rows, kKeyRows, keys, kKeyFields);
    add_rows(rows, kAuditedRows, audited, kAuditedFields);
    for (const std::string& fingerprint : revoked) {
        rows.emplace_back(Bytes(kRevokedRows) + fingerprint, write_row(0, [](auto&, auto&) {}));
    }
    std::ranges::sort(rows);
    return rows;
}

bool Policy::has_channel_rules() const {
    const auto has_channels = [](const auto& entry) {
        return row_layout_of(entry.second) == kChannelRowLayout;
    };
    return std::ranges::any_of(users, has_channels) || std::ranges::any_of(roles, has_channels);
}

bool Policy::has_command_rules() const {
    return std::ranges::any_of(
        users, [](const auto& entry) { return row_layout_of(entry.second) == kCommandRowLayout; });
}

bool Policy::has_spiffe_ids() const {
    return std::ranges::any_of(users,
                               [](const auto& entry) { return !entry.second.spiffe_id.empty(); });
}

bool Policy::has_exact_grants() const {
    return std::ranges::any_of(
        roles, [](const auto& entry) { return row_layout_of(entry.second) == kExactRowLayout; });
}

std::uint64_t version_of_row(ByteView stored) {
    std::uint64_t version = 0;
    return read_row(stored, version, kVersionFields) ? version : 0;
}

}  // namespace kvstore::security
