#include "cli/demo/demo_sample.h"

#include <array>
#include <string_view>
#include <utility>

#include <boost/json/serialize.hpp>

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::array<std::pair<std::string_view, std::string_view>, 17> kSample{{
    {"city:amsterdam", "921402"},
    {"city:rotterdam", "655468"},
    {"city:thehague", "552995"},
    {"city:utrecht", "367947"},
    {"city:eindhoven", "243730"},
    {"planet:mercury", R"({"name":"Mercury","kind":"rock","radius_km":2440,"year_days":88})"},
    {"planet:venus", R"({"name":"Venus","kind":"rock","radius_km":6052,"year_days":225})"},
    {"planet:earth", R"({"name":"Earth","kind":"rock","radius_km":6371,"year_days":365})"},
    {"planet:mars", R"({"name":"Mars","kind":"rock","radius_km":3390,"year_days":687})"},
    {"planet:jupiter", R"({"name":"Jupiter","kind":"gas","radius_km":69911,"year_days":4333})"},
    {"planet:saturn", R"({"name":"Saturn","kind":"gas","radius_km":58232,"year_days":10759})"},
    {"planet:uranus", R"({"name":"Uranus","kind":"ice","radius_km":25362,"year_days":30687})"},
    {"planet:neptune", R"({"name":"Neptune","kind":"ice","radius_km":24622,"year_days":60190})"},
    {"user:1", "Ada"},
    {"user:2", "Grace"},
    {"user:3", "Edsger"},
    {"visits", "41"},
}};

constexpr std::string_view kPlanetSchema =
    R"({"type":"object","properties":{"name":{"type":"string"},"kind":{"type":"string"},)"
    R"("radius_km":{"type":"number"},"year_days":{"type":"number"}},"required":["name"]})";

std::vector<SetupStep> key_steps() {
    json::array items;
    for (const auto& [key, value] : kSample) {
        items.push_back(json::object{{"key", key}, {"value", value}});
    }
    return {{http::Method::kPost, "/v1/batch/put", {{"items", std::move(items)}}}};
}

std::vector<SetupStep> table_steps() {
    using http::Method;
    return {
        {Method::kPut, "/v1/tables/planets", {{"prefix", "planet:"}, {"schema", kPlanetSchema}}},
        {Method::kPut,
         "/v1/tables/planets/indexes/by_radius",
         {{"fields", json::array(1, "radius_km")}}},
    };
}

}  // namespace

SetupStep::SetupStep(http::Method method, std::string target, const json::object& body)
    : request{.method = method, .target = std::move(target), .body = json::serialize(body)} {}

async::Task<Status> run_setup(ApiClient* api, std::vector<SetupStep> steps) {
    const RetryOptions retry{.mode = RetryMode::kBackoff, .kind = RequestKind::kIdempotentWrite};
    for (SetupStep& step : steps) {
        const auto response = co_await api->call(std::move(step.request), retry);
        // An earlier attempt may have succeeded on a node that was then killed.
        if (!response.ok() && response.status().code() != Code::kAlreadyExists) {
            co_return response.status();
        }
    }
    co_return Status();
}

async::Task<Status> load_sample(ApiClient* api) {
    const auto found = co_await api->get(Bytes(kSample.front().first));
    if (!found.ok() || found->has_value()) {
        co_return found.status();
    }
    // A directory that was used before may have another table with this name or prefix.
    static_cast<void>(co_await run_setup(api, table_steps()));
    co_return co_await run_setup(api, key_steps());
}

}  // namespace kvstore::cli
