#include "redis/all_cores.h"

#include <utility>

#include "base/coding.h"
#include "env/on_core.h"

namespace kvstore::redis {
namespace {

async::Task<void> store_core_response(async::Task<Bytes> answer, Bytes* response) {
    *response = co_await std::move(answer);
}

}  // namespace

async::Task<BroadcastResult> ask_all_cores(cluster::AllNodes* all_nodes,
                                           env::Env* env,
                                           cluster::Subject subject,
                                           Bytes request,
                                           Duration timeout) {
    const auto deadline = async::Deadline::after(env->clock.now(), timeout);
    const cluster::AllNodesResult nodes =
        co_await all_nodes->call(env, subject, std::move(request), deadline);
    BroadcastResult result;
    result.missing_nodes = nodes.missing.size();
    for (const cluster::AllNodesResult::Response& node : nodes.responses) {
        if (const auto cores = decode_core_responses(node.bytes)) {
            for (const ByteView response : *cores) {
                result.responses.emplace_back(response);
            }
        } else {
            ++result.missing_nodes;
        }
    }
    co_return result;
}

async::Task<Bytes> answer_on_all_cores(env::Env* main,
                                       Callback<async::Task<Bytes>(env::CoreId core)> answer) {
    std::vector<Bytes> responses(main->cores.count());
    const auto answer_there = [&](env::Env* env) {
        const env::CoreId core = env->cores.self();
        return store_core_response(answer(core), &responses[core.value()]);
    };
    co_await env::run_on_all_cores(main, answer_there);
    co_return encode_core_responses(responses);
}

Bytes encode_core_responses(std::span<const Bytes> responses) {
    Bytes joined;
    for (const Bytes& response : responses) {
        if (!response.empty()) {
            put_length_prefixed(joined, response);
        }
    }
    return joined;
}

std::optional<std::vector<ByteView>> decode_core_responses(ByteView response) {
    std::vector<ByteView> responses;
    for (Decoder from(response); !from.at_end();) {
        responses.push_back(from.length_prefixed());
        if (!from.ok() || responses.back().empty()) {
            return std::nullopt;
        }
    }
    return responses;
}

}  // namespace kvstore::redis
