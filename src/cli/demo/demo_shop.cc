#include "cli/demo/demo_shop.h"

#include <array>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json/serialize.hpp>

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kProductCount = 200;
constexpr std::uint64_t kCustomerCount = 300;
constexpr std::uint64_t kOrderCount = 5000;  // numbers are reused, so that the data stays small
constexpr std::uint64_t kPopularProduct = 42;
constexpr auto kRegions = std::to_array<std::string_view>({"asia", "eu", "us"});

std::string numbered(std::string_view prefix, std::uint64_t number) {
    const std::string digits = std::to_string(10'000 + number);
    return std::string(prefix) + digits.substr(1);
}

std::string customer_key(std::string_view kind, std::uint64_t customer) {
    const std::string_view region = kRegions.at(customer % kRegions.size());
    return numbered(std::string(kind).append(":").append(region).append(":"), customer);
}

json::object product_value(std::uint64_t number, std::uint64_t stock) {
    constexpr auto kGoods =
        std::to_array<std::string_view>({"Lamp", "Chair", "Mug", "Kettle", "Shelf"});
    return {{"name", std::string(kGoods.at(number % kGoods.size())) + " " + std::to_string(number)},
            {"price_cents", 499 + (number * 135)},
            {"stock", stock},
            {"tags", json::array{"home", number % 2 == 0 ? "sale" : "new"}}};
}

json::array shop_items() {
    json::array items;
    const auto add = [&items](const std::string& key, const json::object& value) {
        items.push_back(json::object{{"key", key}, {"value", json::serialize(value)}});
    };
    add("config:checkout", {{"currency", "EUR"}, {"free_shipping_from_cents", 5000}});
    add("config:features", {{"gift_cards", true}, {"new_search", false}});
    for (std::uint64_t number = 0; number < kProductCount; ++number) {
        add(numbered("product:", number), product_value(number, 100));
    }
    for (std::uint64_t number = 0; number < kCustomerCount; ++number) {
        add(customer_key("user", number),
            {{"email", "customer" + std::to_string(number) + "@example.com"},
             {"orders", number % 7}});
    }
    return items;
}

json::object bestsellers() {
    json::array items;
    for (std::uint64_t number = kPopularProduct; number < kPopularProduct + 30; ++number) {
        items.push_back(
            json::object{{"name", numbered("product:", number)},
                         {"score", std::to_string(9000 / (number - kPopularProduct + 1))}});
    }
    return {{"type", "zset"}, {"items", std::move(items)}};
}

}  // namespace

DemoShop::DemoShop(env::Env& env, const ApiOptions& options) : env_(env), gate_(env.scheduler) {
    clients_.reserve(options.endpoints.size());
    for (const env::Address& endpoint : options.endpoints) {
        clients_.emplace_back(env, ApiOptions{.endpoints = {endpoint}, .keyspace = "shop"});
    }
}

void DemoShop::start() {
    gate_.spawn(run());
}

async::Task<void> DemoShop::stop() {
    for (ApiClient& client : clients_) {
        client.cancel();
    }
    co_await gate_.close();
}

async::Task<void> DemoShop::run() {
    // A data directory that was used before has the keyspace already.
    static_cast<void>(co_await create(&clients_.front()));
    for (ApiClient& client : clients_) {
        gate_.spawn(visit(&client));
    }
}

async::Task<Status> DemoShop::create(ApiClient* api) {
    const json::object keyspace{
        {"name", "shop"},
        {"history", "1h"},
        {"split_at", json::array{"config:", "order:", "product:", "user:"}}};
    const http::ClientRequest creation{.method = http::Method::kPost,
                                       .target = "/v1/keyspaces",
                                       .body = json::serialize(keyspace)};
    KVSTORE_CO_TRY_OK((co_await api->call(creation)).status());
    const http::ClientRequest batch = api->post_request("/v1/batch/put", {{"items", shop_items()}});
    KVSTORE_CO_TRY_OK((co_await api->write(batch)).status());
    http::ClientRequest ranking = api->post_request("/v1/elements/bestsellers", bestsellers());
    ranking.method = http::Method::kPut;
    const auto written = co_await api->call(std::move(ranking));
    co_return written.status();
}

http::ClientRequest DemoShop::draw_request(const ApiClient& api) {
    const auto get = [&api](const std::string& key) {
        return http::ClientRequest{.target = api.target("/v1/keys/" + key).text()};
    };
    const std::uint64_t customer = random_.below(kCustomerCount);
    const std::uint64_t product =
        random_.chance(1, 5) ? kPopularProduct : random_.below(1 + random_.below(kProductCount));
    const std::uint64_t percent = random_.below(100);
    if (percent < 60) {
        return get(numbered("product:", product));
    }
    if (percent < 82) {
        return get(percent < 64 ? "config:features" : customer_key("user", customer));
    }
    if (percent < 84) {
        return api.put_request(numbered("product:", product),
                               json::serialize(product_value(product, random_.below(100))),
                               {});
    }
    const json::object cart{{"product", product}, {"quantity", random_.between(1, 4)}};
    if (percent < 96) {
        return api.put_request(
            customer_key("cart", customer), json::serialize(cart), {.ttl_seconds = 300});
    }
    const json::object order{{"customer", customer}, {"items", json::array{cart}}};
    return api.put_request(
        numbered("order:", next_order_++ % kOrderCount), json::serialize(order), {});
}

async::Task<void> DemoShop::visit(ApiClient* api) {
    while (!api->is_stopped()) {
        http::ClientRequest request = draw_request(*api);
        static_cast<void>(co_await api->call(std::move(request)));
        co_await api->pause_until(env_.clock.now() +
                                  std::chrono::milliseconds(random_.between(5, 75)));
    }
}

}  // namespace kvstore::cli
