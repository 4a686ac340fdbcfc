#include "cli/data/summary.h"

namespace kvstore::cli {

std::string collection_text(std::string_view type, std::uint64_t length) {
    return "(" + std::string(type) + ", length " + std::to_string(length) + ")";
}

Bytes value_or_summary(const boost::json::object& record, const std::string& prefix) {
    if (const auto type = bytes_of(record, prefix + "value_type")) {
        const auto length = static_cast<std::uint64_t>(number_of(record, prefix + "length"));
        return collection_text(*type, length);
    }
    return bytes_of(record, prefix + "value").value_or("");
}

async::Task<Result<std::optional<boost::json::object>>> load_any_record(ApiClient* api, Bytes key) {
    auto record = co_await api->get_record(key);
    if (record.status().code() != Code::kWrongType) {
        co_return record;
    }
    ScanOptions only;
    only.from = key;
    only.to = key + '\0';
    KVSTORE_CO_TRY(const boost::json::object page, co_await api->scan_page(only));
    const auto rows = items_of(page, "keys");
    co_return rows.empty() ? std::nullopt : std::optional(*rows.front());
}

}  // namespace kvstore::cli
