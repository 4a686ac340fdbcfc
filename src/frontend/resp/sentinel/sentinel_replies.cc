#include "frontend/resp/sentinel/sentinel_replies.h"

#include <algorithm>
#include <array>
#include <string>

#include "redis/arguments.h"
#include "redis/command_rows.h"

namespace kvstore::resp {
namespace {

struct Subject {
    const SentinelView& view;
    std::string_view service;
};

void write_node_pairs(std::string_view name, const SentinelView::Node& node, ReplyWriter& reply) {
    reply.pair("name", name);
    reply.pair("ip", node.address.host);
    reply.pair("port", std::to_string(node.address.port));
    reply.pair("runid", node.id);
}

void write_master(Subject subject, ReplyWriter& reply) {
    const std::size_t other_count = subject.view.others.size();
    reply.map(8);
    write_node_pairs(subject.service, subject.view.entry.value(), reply);
    reply.pair("flags", "master");
    reply.pair("num-slaves", "0");
    reply.pair("num-other-sentinels", std::to_string(other_count));
    reply.pair("quorum", std::to_string(((other_count + 1) / 2) + 1));
}

void write_masters(Subject subject, ReplyWriter& reply) {
    reply.array(1);
    write_master(subject, reply);
}

void write_master_address(Subject subject, ReplyWriter& reply) {
    const env::Address& address = subject.view.entry.value().address;
    redis::reply_texts(reply, std::array{address.host, std::to_string(address.port)});
}

void write_sentinels(Subject subject, ReplyWriter& reply) {
    reply.array(subject.view.others.size());
    for (const SentinelView::Node& node : subject.view.others) {
        reply.map(5);
        write_node_pairs(node.id, node, reply);
        reply.pair("flags", node.is_down ? "s_down,sentinel,disconnected" : "sentinel");
    }
}

// Every node reports the role `master`, which clients reject for a replica.
void write_replicas(Subject /*subject*/, ReplyWriter& reply) {
    reply.array(0);
}

void write_own_id(Subject subject, ReplyWriter& reply) {
    reply.bulk(subject.view.own_id);
}

struct SentinelSubcommand {
    std::string_view name;
    bool takes_service;
    void (*write)(Subject subject, ReplyWriter& reply);
};

constexpr auto kSentinelSubcommands = std::to_array<SentinelSubcommand>({
    {.name = "get-master-addr-by-name", .takes_service = true, .write = write_master_address},
    {.name = "master", .takes_service = true, .write = write_master},
    {.name = "masters", .takes_service = false, .write = write_masters},
    {.name = "sentinels", .takes_service = true, .write = write_sentinels},
    {.name = "replicas", .takes_service = true, .write = write_replicas},
    {.name = "slaves", .takes_service = true, .write = write_replicas},
    {.name = "myid", .takes_service = false, .write = write_own_id},
});

}  // namespace

void answer_sentinel_command(const SentinelView& view,
                             std::string_view service,
                             Arguments arguments,
                             ReplyWriter& reply) {
    constexpr std::size_t kShownNameBytesMax = 128;
    const auto* const found =
        std::ranges::find_if(kSentinelSubcommands, [arguments](const SentinelSubcommand& each) {
            return redis::equals_ignoring_case(arguments[1], each.name);
        });
    if (found == kSentinelSubcommands.end()) {
        reply.error("ERR unknown subcommand '" +
                    std::string(arguments[1].substr(0, kShownNameBytesMax)) +
                    "'. kvstore chooses the master by itself, and has GET-MASTER-ADDR-BY-NAME, "
                    "MASTER, MASTERS, SENTINELS, REPLICAS and MYID.");
    } else if (arguments.size() != (found->takes_service ? 3U : 2U)) {
        reply.error(redis::wrong_arity_text("sentinel|" + std::string(found->name)));
    } else if (found->takes_service && arguments[2] != service) {
        found->write == write_master_address ? reply.null_array()
                                             : reply.error("ERR No such master with that name");
    } else if (!view.entry && found->write != write_own_id) {
        reply.error("ERR " + view.why_no_entry);
    } else {
        found->write({.view = view, .service = service}, reply);
    }
}

void answer_sentinel_info(const SentinelView& view, std::string_view service, ReplyWriter& reply) {
    std::string text = "# Server\r\nredis_version:" + std::string(redis::kRedisVersion) +
                       "\r\nredis_mode:sentinel\r\nrun_id:" + view.own_id +
                       "\r\n\r\n# Sentinel\r\nsentinel_masters:" + (view.entry ? "1" : "0") +
                       "\r\n";
    if (view.entry) {
        text += "master0:name=" + std::string(service) +
                ",status=ok,address=" + view.entry->address.to_string() +
                ",slaves=0,sentinels=" + std::to_string(view.others.size() + 1) + "\r\n";
    }
    reply.verbatim(text);
}

}  // namespace kvstore::resp
