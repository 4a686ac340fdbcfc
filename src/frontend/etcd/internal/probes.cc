#include "frontend/etcd/internal/probes.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "admin/monitor/checkup.h"
#include "frontend/etcd/internal/call.h"

namespace kvstore::etcd {
namespace {

constexpr Duration kProbeTimeout = std::chrono::seconds(2);

constexpr std::string_view kDataCorruption = "data_corruption";
constexpr std::string_view kSerializableRead = "serializable_read";
constexpr std::string_view kLinearizableRead = "linearizable_read";
constexpr std::string_view kNonLearner = "non_learner";
constexpr std::array kChecks{kDataCorruption, kSerializableRead, kLinearizableRead, kNonLearner};

bool excludes(const http::Request& request, std::string_view name) {
    return std::ranges::any_of(request.query, [name](const auto& parameter) {
        return parameter.first == "exclude" && parameter.second == name;
    });
}

bool is_path_of(std::string_view check, std::string_view path) {
    if (!path.ends_with(check)) {
        return false;
    }
    path.remove_suffix(check.size());
    return path == "/readyz/" || (path == "/livez/" && check == kSerializableRead);
}

// One request. Its checks return the reason for a failure, or an empty string.
class Probe {
public:
    Probe(Shared& shared, EtcdService::Readiness& readiness, const http::Request& request)
        : shared_(shared), readiness_(readiness), request_(request) {}

    async::Task<http::Response> answer_health() {
        const bool lacks_space = co_await shared_.keyspace.lacks_space(shared_.keyspace.find());
        std::string reason = "ALARM NOSPACE";
        if (!lacks_space || excludes(request_, "NOSPACE")) {
            const bool is_serializable = request_.parameter("serializable") == "true";
            reason = co_await run(is_serializable ? &kSerializableRead : &kLinearizableRead);
        }
        const std::string health = reason.empty() ? "true" : "false";
        co_return http::Response{
            .status = reason.empty() ? 200U : 503U,
            .content_type = "application/json",
            .body = R"({"health":")" + health + R"(","reason":")" + reason + R"("})"};
    }

    async::Task<http::Response> answer_checks() {
        std::string lines;
        bool is_ok = true;
        for (const std::string_view& check : kChecks) {
            // Unlike in etcd, a learner serves every call, so it is ready.
            const bool is_asked = request_.path == "/readyz"
                                      ? check != kNonLearner && !excludes(request_, check)
                                      : is_path_of(check, request_.path);
            if (is_asked) {
                const std::string reason = co_await run(&check);
                lines.append(reason.empty() ? "[+]" : "[-]").append(check);
                lines.append(reason.empty() ? " ok" : " failed: ").append(reason).append("\n");
                is_ok = is_ok && reason.empty();
            }
        }
        if (is_ok) {
            lines = request_.parameter("verbose") ? lines + "ok\n" : "ok\n";
        }
        co_return http::Response{.status = is_ok ? 200U : 503U,
                                 .content_type = "text/plain; charset=utf-8",
                                 .body = lines};
    }

private:
    async::Task<std::string> run(const std::string_view* check) {
        services::EtcdKeyspace& keyspace = shared_.keyspace;
        const bool is_learner =
            keyspace.find() != nullptr && !keyspace.is_voter(*keyspace.find(), keyspace.self());
        if (*check == kNonLearner) {
            co_return is_learner ? "this member is a learner" : "";
        }
        // A failed liveness probe restarts the node. That cannot help one that reads from others.
        if (is_learner && *check == kSerializableRead && !request_.path.starts_with("/readyz")) {
            co_return "";
        }
        const bool is_linearizable = *check == kLinearizableRead;
        const auto deadline =
            async::Deadline::after(shared_.access.env().clock.now(), kProbeTimeout);
        const Status read = co_await keyspace.probe(
            is_linearizable ? kv::Consistency::kLinearizable : kv::Consistency::kEventual,
            deadline);
        if (read.code() == Code::kCorruption) {
            co_return "ALARM CORRUPT";
        }
        if (!read.ok() && *check != kDataCorruption) {
            co_return is_linearizable&& kv::is_outage(read)
                ? "RAFT NO LEADER"
                : "RANGE ERROR: `etcdctl get` shows the reason";
        }
        if (is_linearizable) {
            co_return co_await check_node();
        }
        co_return "";
    }

    // The node's readiness, without the quorums of other keyspaces. A full disk is an alarm.
    async::Task<std::string> check_node() {
        const http::Response response = co_await readiness_();
        const bool lacks_space = co_await shared_.keyspace.lacks_space(/*keyspace=*/nullptr);
        for (const admin::ReadyLine& line : admin::split_readiness(response.body)) {
            const bool is_ignored =
                line.check == "leaders" || line.check == "quorum" ||
                (lacks_space && (line.check == "log" || line.check == "shards"));
            if (line.mark == '-' && !is_ignored) {
                co_return "see /readyz?verbose";
            }
        }
        co_return "";
    }

    Shared& shared_;
    EtcdService::Readiness& readiness_;
    const http::Request& request_;
};

}  // namespace

bool is_probe(const http::Request& request) {
    const auto is_named = [&request](std::string_view check) {
        return request.path == "/readyz" ? excludes(request, check)
                                         : is_path_of(check, request.path);
    };
    return request.path == "/health" ||
           ((request.path.starts_with("/readyz") || request.path.starts_with("/livez")) &&
            std::ranges::any_of(kChecks, is_named));
}

async::Task<http::Response> answer_probe(Shared* shared,
                                         EtcdService::Readiness* readiness,
                                         const http::Request* request) {
    Probe probe(*shared, *readiness, *request);
    auto answering = request->path == "/health" ? probe.answer_health() : probe.answer_checks();
    co_return co_await std::move(answering);
}

}  // namespace kvstore::etcd
