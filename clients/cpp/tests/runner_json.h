// Between the JSON of api/vectors/README.md and the client's types.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include <boost/json/value.hpp>

#include "kvstore/client.h"

namespace kvstore::runner {

using Object = boost::json::object;

// A request, or one of its operations, conditions or steps.
struct Input {
    const Object& fields;

    [[nodiscard]] bool has(const char* name) const { return fields.contains(name); }
    [[nodiscard]] bool flag(const char* name) const {
        return has(name) && fields.at(name).as_bool();
    }
    [[nodiscard]] std::string text(const char* name) const {
        return has(name) ? std::string(fields.at(name).as_string()) : "";
    }
    [[nodiscard]] std::uint64_t count(const char* name) const {
        return has(name) ? fields.at(name).to_number<std::uint64_t>() : 0;
    }
    [[nodiscard]] std::optional<Milliseconds> time(const char* name) const {
        return has(name) ? std::optional<Milliseconds>(fields.at(name).as_int64()) : std::nullopt;
    }
    [[nodiscard]] std::optional<std::uint64_t> revision(const char* name) const {
        return has(name) ? std::optional<std::uint64_t>(std::stoull(text(name))) : std::nullopt;
    }
    [[nodiscard]] std::int64_t by() const { return has("by") ? std::stoll(text("by")) : 0; }

    [[nodiscard]] Bytes bytes(const char* name) const {
        const std::string hex = text(name);
        Bytes bytes(hex.size() / 2, '\0');
        char* to = bytes.data();
        for (const char* at = hex.c_str(); *at != '\0'; at += 2) {
            *to++ = static_cast<char>((at[0] % 32 + 9) % 25 * 16 + (at[1] % 32 + 9) % 25);
        }
        return bytes;
    }

    [[nodiscard]] std::vector<Input> list(const char* name) const {
        std::vector<Input> items;
        for (std::size_t i = 0; has(name) && i < fields.at(name).as_array().size(); ++i) {
            items.push_back({fields.at(name).at(i).as_object()});
        }
        return items;
    }

    [[nodiscard]] Range range() const { return {bytes("prefix"), bytes("start"), bytes("end")}; }

    [[nodiscard]] CallOptions call() const {
        using enum Consistency;
        static const std::map<std::string, Consistency> kLevels{{"", kLinearizable},
                                                                {"linearizable", kLinearizable},
                                                                {"causal", kCausal},
                                                                {"bounded", kBounded},
                                                                {"eventual", kEventual},
                                                                {"one", kOne},
                                                                {"quorum", kQuorum},
                                                                {"all", kAll}};
        return {.consistency = kLevels.at(text("consistency")),
                .max_staleness = Milliseconds(count("max_staleness_ms")),
                .request_id = text("request_id"),
                .timeout = time("timeout_ms")};
    }

    [[nodiscard]] Ops ops(const char* name) const {
        using enum Op::Kind;
        static const std::map<std::string, Op::Kind> kKinds{
            {"get", kGet}, {"put", kPut}, {"delete", kRemove}, {"increment", kIncrement}};
        Ops ops;
        for (const Input& op : list(name)) {
            const OpOptions options{.ttl = op.time("ttl_ms"),
                                    .if_absent = op.flag("if_absent"),
                                    .if_revision = op.revision("if_revision"),
                                    .previous = op.flag("previous")};
            ops.push_back(
                {kKinds.at(op.text("do")), op.bytes("key"), op.bytes("value"), op.by(), options});
        }
        return ops;
    }

    [[nodiscard]] Condition condition() const {
        if (has("present")) {
            return flag("present") ? Condition::present(bytes("key"))
                                   : Condition::absent(bytes("key"));
        }
        return has("value") ? Condition::value_is(bytes("key"), bytes("value"))
                            : Condition::revision_is(bytes("key"), *revision("revision"));
    }
};

inline std::string hex_of(std::string_view bytes) {
    std::string hex(bytes.size() * 2, '\0');
    char* to = hex.data();
    for (const char byte : bytes) {
        *to++ = "0123456789abcdef"[byte >> 4 & 15];
        *to++ = "0123456789abcdef"[byte & 15];
    }
    return hex;
}

inline Object json_of(const Record& record) {
    return {{"key", hex_of(record.key)},
            {"value", hex_of(record.value)},
            {"revision", std::to_string(record.revision)},
            {"expires", record.expires_at.has_value()},
            {"lease", std::to_string(record.lease)}};
}

inline boost::json::value json_of(const std::optional<Record>& record) {
    return record ? json_of(*record) : boost::json::value();
}

inline Object json_of(const Event& event) {
    Object object = json_of(event.record);
    object["kind"] = std::vector{"unknown", "put", "delete", "expire", "clear"}.at(
        static_cast<std::size_t>(event.kind));
    object["position"] = event.position;
    return object;
}

inline Object json_of(const FeedEvent& event) {
    Object object = json_of(event.record);
    object["kind"] =
        std::vector{"unknown", "put", "delete", "expire", "clear", "copy", "copied"}.at(
            static_cast<std::size_t>(event.kind));
    object["version"] = std::to_string(event.version);
    return object;
}

inline Object json_of(const FeedInfo& feed) {
    return {{"keyspace", feed.keyspace},
            {"prefix", hex_of(feed.prefix)},
            {"state", feed.state},
            {"epoch", std::to_string(feed.epoch)}};
}

inline Object json_of(const Error& error) {
    return {{"error", name_of(error.code)},
            {"code", "KVSTORE-" + std::to_string(static_cast<int>(error.code))},
            {"message", error.message},
            {"request_id", error.request_id},
            {"revision", std::to_string(error.revision)}};
}

inline Object json_of(const OpResult& result) {
    if (!result.ok()) {
        return json_of(result.error());
    }
    return {{"record", json_of(result->record)},
            {"number", std::to_string(result->number)},
            {"revision", std::to_string(result->revision)}};
}

template <class T>
boost::json::array json_of(const std::vector<T>& items) {
    boost::json::array array;
    for (const T& item : items) {
        array.emplace_back(json_of(item));
    }
    return array;
}

}  // namespace kvstore::runner
