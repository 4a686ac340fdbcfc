#include "replies.h"

#include <algorithm>

#include <protozero/pbf_reader.hpp>

namespace kvstore::detail {
namespace {

// Walks the fields of a message. Throws protozero::exception, which no function
// of this file's header lets out.
class Fields {
public:
    explicit Fields(std::string_view message) : reader_(message.data(), message.size()) {}

    bool next() {
        if (!reader_.next()) {
            return false;
        }
        tag = reader_.tag();
        type_ = reader_.wire_type();
        if (is_number()) {
            number_ = reader_.get_uint64();
        } else if (type_ == protozero::pbf_wire_type::length_delimited) {
            bytes_ = reader_.get_view();
        } else {
            reader_.skip();
        }
        return true;
    }
    [[nodiscard]] bool is_number() const { return type_ == protozero::pbf_wire_type::varint; }
    [[nodiscard]] std::uint64_t number() const {
        expect(protozero::pbf_wire_type::varint);
        return number_;
    }
    [[nodiscard]] std::string_view bytes() const {
        expect(protozero::pbf_wire_type::length_delimited);
        return {bytes_.data(), bytes_.size()};
    }

    // Each reads the current field into `to` if its number is `wanted`.
    void read(std::uint32_t wanted, std::uint64_t& to) const { to = tag == wanted ? number() : to; }
    void read(std::uint32_t wanted, bool& to) const { to = tag == wanted ? number() != 0 : to; }
    template <class T>
    void read(std::uint32_t wanted, T& to) const;
    template <class T>
    void read(std::uint32_t wanted, std::optional<T>& to) const {
        if (tag == wanted) {
            read(wanted, to.emplace());
        }
    }
    template <class T>
    void read(std::uint32_t wanted, std::vector<T>& to) const {
        // An item of two bytes takes a hundred times that in memory.
        constexpr std::size_t kItemsMax = 1'000'000;
        if (to.size() > kItemsMax) {
            throw protozero::invalid_length_exception();
        }
        if (tag == wanted) {
            read(wanted, to.emplace_back());
        }
    }

    std::uint32_t tag = 0;

private:
    void expect(protozero::pbf_wire_type type) const {
        if (type_ != type) {
            throw protozero::unknown_pbf_wire_type_exception();
        }
    }

    protozero::pbf_reader reader_;
    protozero::pbf_wire_type type_{};
    std::uint64_t number_ = 0;
    protozero::data_view bytes_;
};

void parse(std::string_view bytes, std::string& to) {
    to = bytes;
}

void parse(std::string_view message, Record& record) {
    for (Fields field(message); field.next();) {
        field.read(1, record.key);
        field.read(2, record.value);
        field.read(3, record.revision);
        field.read(4, record.create_revision);
        field.read(5, record.version_count);
        if (field.tag == 6 && field.number() != 0) {
            record.expires_at.emplace(Milliseconds(field.number()));
        }
        field.read(7, record.lease);
        field.read(8, record.value_type);
        field.read(9, record.length);
    }
}

void parse(std::string_view message, Fault& fault) {
    std::uint64_t reason = 0;
    std::string text;
    std::uint64_t effect = 0;
    std::uint64_t revision = 0;
    std::uint64_t pause_ms = 0;
    for (Fields field(message); field.next();) {
        field.read(1, reason);
        field.read(2, text);
        field.read(3, effect);
        field.read(4, revision);
        field.read(5, pause_ms);
    }
    fault = server_fault(reason, effect, std::move(text));
    fault.revision = revision;
    fault.pause = Milliseconds(static_cast<std::uint32_t>(pause_ms));
}

void parse(std::string_view message, OpReply& outcome) {
    for (Fields field(message); field.next();) {
        field.read(1, outcome.index);
        field.read(2, outcome.value.record);
        if (field.tag == 3) {
            outcome.value.number = protozero::decode_zigzag64(field.number());
        }
        field.read(5, outcome.value.revision);
        field.read(6, outcome.fault);
    }
}

void parse(std::string_view message, Event& event) {
    for (Fields field(message); field.next();) {
        if (field.tag == 1 && field.number() <= static_cast<unsigned>(Event::Kind::kClear)) {
            event.kind = static_cast<Event::Kind>(field.number());
        }
        field.read(2, event.record);
        field.read(3, event.end);
    }
}

void parse(std::string_view message, FeedEvent& event) {
    for (Fields field(message); field.next();) {
        if (field.tag == 1 && field.number() <= static_cast<unsigned>(FeedEvent::Kind::kCopied)) {
            event.kind = static_cast<FeedEvent::Kind>(field.number());
        }
        field.read(2, event.record);
        field.read(3, event.end);
        field.read(4, event.more);
        field.read(5, event.version);
        field.read(6, event.site);
        field.read(7, event.items_json);
        field.read(8, event.items_omitted);
        field.read(9, event.changes_json);
        field.read(10, event.part);
        field.read(11, event.incomplete);
    }
}

void parse(std::string_view message, Member& member) {
    for (Fields field(message); field.next();) {
        field.read(2, member.name);
        field.read(6, member.zone);
        field.read(7, member.address);
    }
}

void parse(std::string_view json, Row& row) {
    row.json = json;
}

void parse(std::string_view message, QueryStats& stats) {
    std::uint64_t elapsed_us = 0;
    for (Fields field(message); field.next();) {
        field.read(1, stats.index);
        field.read(2, stats.rows_read);
        field.read(3, stats.not_json);
        field.read(4, stats.shards);
        field.read(5, stats.shards_scanned);
        field.read(6, elapsed_us);
    }
    stats.elapsed = std::chrono::microseconds(elapsed_us);
}

template <class T>
void Fields::read(std::uint32_t wanted, T& to) const {
    if (tag == wanted) {
        parse(bytes(), to);
    }
}

void read_leases(const Fields& field, std::vector<std::uint64_t>& leases) {
    if (field.tag != 1 || field.is_number()) {
        field.read(1, leases);
        return;
    }
    const std::string_view packed = field.bytes();
    for (const char* at = packed.data(); at != packed.data() + packed.size();) {
        leases.push_back(protozero::decode_varint(&at, packed.data() + packed.size()));
    }
}

void read_query_page(const Fields& field, Reply& reply) {
    field.read(1, reply.query_page.columns);
    field.read(2, reply.query_page.rows);
    field.read(3, reply.query_page.cursor);
    field.read(4, reply.query_page.stats);
    field.read(5, reply.query_page.plan);
    field.read(6, reply.session);
    field.read(7, reply.query_page.warnings);
}

void read_field(Method method, const Fields& field, Reply& reply) {
    switch (method) {
        case Method::kGet:
            field.read(1, reply.record);
            field.read(2, reply.session);
            break;
        case Method::kPut:
        case Method::kDelete:
            field.read(1, reply.revision);
            field.read(2, reply.session);
            field.read(3, reply.took_effect);
            field.read(4, reply.record);
            break;
        case Method::kDeleteRange:
            field.read(1, reply.count);
            field.read(2, reply.session);
            break;
        case Method::kScan:
            field.read(1, reply.records);
            field.read(2, reply.session);
            field.read(3, reply.count);
            field.read(5, reply.rest);
            break;
        case Method::kExecuteAtomic:
        case Method::kExecute: field.read(1, reply.took_effect); [[fallthrough]];
        case Method::kBatch:
            field.read(2, reply.outcomes);
            field.read(3, reply.session);
            break;
        case Method::kInteract:
            field.read(1, reply.records);
            field.read(2, reply.rest);
            field.read(3, reply.took_effect);
            field.read(4, reply.session);
            field.read(5, reply.is_repeat);
            break;
        case Method::kSnapshot: field.read(1, reply.position); break;
        case Method::kWatch:
            field.read(2, reply.events);
            field.read(3, reply.position);
            field.read(7, reply.fault);
            break;
        case Method::kGrantLease:
        case Method::kKeepLease: read_leases(field, reply.leases); break;
        case Method::kRevokeLease: field.read(1, reply.session); break;
        case Method::kListNodes: field.read(1, reply.members); break;
        case Method::kReadFeed:
            field.read(1, reply.feed_events);
            field.read(2, reply.position);
            field.read(3, reply.epoch);
            break;
        case Method::kAcknowledgeFeed: break;
        case Method::kInvoke: field.read(1, reply.result_json); break;
        case Method::kQuery: read_query_page(field, reply); break;
    }
}

std::optional<Fault> find_fault(std::string_view any) {
    std::string type;
    std::string content;
    for (Fields field(any); field.next();) {
        field.read(1, type);
        field.read(2, content);
    }
    std::optional<Fault> fault;
    if (type.ends_with("/kvstore.v1.Error")) {
        parse(content, fault.emplace());
    }
    return fault;
}

}  // namespace

bool decode(Method method, std::string_view message, Reply& reply) {
    try {
        for (Fields field(message); field.next();) {
            read_field(method, field, reply);
        }
        return true;
    } catch (const protozero::exception&) {
        return false;
    }
}

std::optional<Fault> decode_status(std::string_view status) {
    try {
        std::optional<Fault> fault;
        for (Fields field(status); !fault && field.next();) {
            fault = field.tag == 3 ? find_fault(field.bytes()) : std::nullopt;
        }
        return fault;
    } catch (const protozero::exception&) {
        return std::nullopt;
    }
}

}  // namespace kvstore::detail
