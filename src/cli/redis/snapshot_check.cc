#include "cli/redis/snapshot_check.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <variant>

#include "base/parse.h"
#include "collection/element_size.h"
#include "collection/stream_transfer.h"
#include "collection/table.h"
#include "mvcc/page_key.h"

namespace kvstore::cli::redis {
namespace {

Status check_bytes(std::string_view what, std::size_t size, std::size_t size_max) {
    if (size <= size_max) {
        return {};
    }
    return {Code::kTooLarge,
            std::string(what) + " has " + std::to_string(size) + " bytes, at most " +
                std::to_string(size_max) + " are allowed"};
}

// Errors: kTooLarge.
class ValueCheck {
public:
    ValueCheck(rdb::Type type, const TargetLimits& limits, SnapshotReport& report)
        : type_(type), limits_(&limits), report_(&report) {}

    Status check(const rdb::Item& item) {
        if (const auto* const element = std::get_if<rdb::Element>(&item)) {
            return check_element(*element);
        }
        if (const auto* const entry = std::get_if<rdb::StreamEntry>(&item)) {
            field_count_ = entry->field_count;
            fields_.clear();
        } else if (const auto* const group = std::get_if<rdb::Group>(&item)) {
            return collection::check_stream_name(group->name);
        } else if (const auto* const consumer = std::get_if<rdb::Consumer>(&item)) {
            return collection::check_stream_name(consumer->name);
        } else if (std::holds_alternative<rdb::DroppedProducers>(item)) {
            report_->warnings.insert("the producers that XADD IDMP remembers are not imported");
        }
        return {};
    }

private:
    Status check_element(const rdb::Element& element) {
        if (type_ == rdb::Type::kString) {
            return check_bytes("the value", element.value.size(), limits_->value_bytes_max);
        }
        if (element.expires_at_ms) {
            report_->footprint.has_field_expiry = true;
            KVSTORE_TRY_OK(check_bytes("the name of a field with a TTL",
                                       element.name.size(),
                                       collection::Table::kExpiringNameBytesMax));
        }
        if (type_ != rdb::Type::kStream) {
            return collection::check_element_size(std::to_array({element.name, element.value}),
                                                  limits_->value_bytes_max);
        }
        // The views end with the next item, but only their sizes are used.
        fields_.insert(fields_.end(), {element.name, element.value});
        return fields_.size() == 2 * field_count_
                   ? collection::check_element_size(fields_, limits_->value_bytes_max)
                   : Status();
    }

    rdb::Type type_;
    const TargetLimits* limits_;
    SnapshotReport* report_;
    std::uint64_t field_count_ = 0;
    std::vector<ByteView> fields_;
};

Status check_key(rdb::FileReader& reader,
                 const rdb::Record& record,
                 const TargetLimits& limits,
                 SnapshotReport& report) {
    const std::size_t key_bytes_max =
        record.type == rdb::Type::kString
            ? limits.key_bytes_max
            : std::min(limits.key_bytes_max, mvcc::kCollectionKeyBytesMax);
    Status refusal = check_bytes("the key", record.name.size(), key_bytes_max);
    for (ValueCheck value(record.type, limits, report); refusal.ok();) {
        const Result<const rdb::Item*> item = reader.next_item();
        if (item.ok() && *item == nullptr) {
            return {};
        }
        if (item.ok()) {
            refusal = value.check(**item);
            continue;
        }
        Status why = item.status();
        if (why.code() != Code::kUnimplemented && why.code() != Code::kTooLarge) {
            return why;
        }
        report.refused_keys.add(std::string(why.message()));
        return {};
    }
    report.refused_keys.add("offset " + std::to_string(record.position.offset) + ", " +
                            key_text(record.name, record.database) + ": " +
                            std::string(refusal.message()));
    return {};
}

}  // namespace

Status check_record(rdb::FileReader& reader,
                    const rdb::Record& record,
                    const TargetLimits& limits,
                    SnapshotReport& report) {
    using Kind = rdb::Record::Kind;
    if (record.kind == Kind::kModuleData || record.has_module_metadata) {
        report.warnings.insert("the settings and other data of modules are not imported");
    }
    if (record.kind == Kind::kAuxiliary && record.name == "repl-stream-db") {
        report.stream_database = parse_uint64(record.text).value_or(0);
    }
    report.footprint.has_libraries =
        report.footprint.has_libraries || record.kind == Kind::kLibrary;
    if (record.kind != Kind::kKey) {
        return {};
    }
    ++report.key_count;
    report.footprint.databases.insert(record.database);
    return check_key(reader, record, limits, report);
}

std::string key_text(ByteView key, std::uint64_t database) {
    return "key " + rdb::quoted_key(key) + " in database " + std::to_string(database);
}

}  // namespace kvstore::cli::redis
