#include "cli/demo/demo_shop.h"

#include <array>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json/serialize.hpp>

#include "base/time_text.h"
#include "cli/demo/demo_sample.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kProductCount = 200;
constexpr std::uint64_t kCustomerCount = 300;
constexpr std::uint64_t kOrderCount = 5000;  // numbers are reused, so that the data stays small
constexpr std::uint64_t kPastOrderCount = 200;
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

std::uint64_t price_cents(std::uint64_t product) {
    return 499 + (product * 135);
}

json::object product_value(std::uint64_t number, std::uint64_t stock) {
    constexpr auto kGoods =
        std::to_array<std::string_view>({"Lamp", "Chair", "Mug", "Kettle", "Shelf"});
    return {{"name", std::string(kGoods.at(number % kGoods.size())) + " " + std::to_string(number)},
            {"price_cents", price_cents(number)},
            {"stock", stock},
            {"tags", json::array{"home", number % 2 == 0 ? "sale" : "new"}}};
}

json::object draw_order(Random& random, std::uint64_t time_ms) {
    // Two for each of kRegions.
    constexpr auto kCountries =
        std::to_array<std::string_view>({"JP", "NL", "US", "SG", "DE", "CA"});
    constexpr auto kStates = std::to_array<std::string_view>({"open", "paid", "paid", "shipped"});
    const std::uint64_t customer = random.below(kCustomerCount);
    const std::uint64_t product = random.below(kProductCount);
    const std::uint64_t quantity = random.between(1, 4);
    const json::object item{{"product", product}, {"quantity", quantity}};
    return {
        {"status", kStates.at(random.below(kStates.size()))},
        {"total", quantity * price_cents(product) / 100},
        {"created_at", format_time(time_ms - (time_ms % 1000))},
        {"customer", {{"id", customer}, {"country", kCountries.at(customer % kCountries.size())}}},
        {"items", json::array(1, item)}};
}

json::array shop_items(Random& random, std::uint64_t now_ms) {
    constexpr std::uint64_t kHourMs = 3'600'000;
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
    for (std::uint64_t number = 0; number < kPastOrderCount; ++number) {
        add(numbered("order:", number),
            draw_order(random, now_ms - ((kPastOrderCount - number) * kHourMs)));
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

std::vector<SetupStep> shop_steps(json::array items) {
    using http::Method;
    const json::object keyspace{
        {"name", "shop"},
        {"history", "1h"},
        {"split_at", json::array{"config:", "order:", "product:", "user:"}}};
    // The feed has no reader until the user starts one, so it has a long hold.
    const json::object feed{{"keyspace", "shop"},
                            {"prefix", "order:"},
                            {"start", "now"},
                            {"hold", "30d"},
                            {"hold_bytes", "1GiB"}};
    return {
        {Method::kPost, "/v1/keyspaces", keyspace},
        {Method::kPut, "/v1/tables/orders?keyspace=shop", {{"prefix", "order:"}}},
        {Method::kPut,
         "/v1/tables/orders/indexes/by_status?keyspace=shop",
         {{"fields", json::array{"status", "created_at"}}}},
        {Method::kPut, "/v1/tables/products?keyspace=shop", {{"prefix", "product:"}}},
        {Method::kPost, "/v1/batch/put?keyspace=shop", {{"items", std::move(items)}}},
        {Method::kPut, "/v1/elements/bestsellers?keyspace=shop", bestsellers()},
        {Method::kPut, "/v1/feeds/shop-orders", feed},
    };
}

}  // namespace

DemoShop::DemoShop(env::Env& env, const ApiOptions& options, std::string backup_folder)
    : env_(env),
      backup_folder_(std::move(backup_folder)),
      setup_client_(env, options),
      next_order_(kPastOrderCount),
      gate_(env.scheduler) {
    clients_.reserve(options.endpoints.size());
    for (const env::Address& endpoint : options.endpoints) {
        clients_.emplace_back(env, ApiOptions{.endpoints = {endpoint}, .keyspace = "shop"});
    }
}

void DemoShop::start() {
    gate_.spawn(run());
}

async::Task<void> DemoShop::stop() {
    setup_client_.cancel();
    for (ApiClient& client : clients_) {
        client.cancel();
    }
    co_await gate_.close();
}

async::Task<void> DemoShop::run() {
    const Status created = co_await create();
    for (ApiClient& client : clients_) {
        gate_.spawn(visit(&client));
    }
    if (created.ok()) {
        static_cast<void>(co_await back_up());
    }
}

async::Task<Status> DemoShop::create() {
    const Target keyspace("/v1/keyspaces/shop");
    const auto found = co_await setup_client_.read(keyspace);
    if (found.ok()) {
        co_return Status(Code::kAlreadyExists, "the data directory was used before");
    }
    if (found.status().code() != Code::kNotFound) {
        co_return found.status();
    }
    std::vector<SetupStep> steps =
        shop_steps(shop_items(random_, to_unix_ms(env_.clock.wall_now())));
    co_return co_await run_setup(&setup_client_, std::move(steps));
}

// A repository that the user has configured stays.
async::Task<Status> DemoShop::back_up() {
    const Target target("/v1/admin/backup");
    KVSTORE_CO_TRY(const json::object status, co_await setup_client_.read(target));
    if (!bytes_of(status, "url").value_or("").empty()) {
        co_return Status();
    }
    std::vector<SetupStep> steps{
        {http::Method::kPost, "/v1/admin/backup/init", {{"url", backup_folder_}}},
        {http::Method::kPost, "/v1/admin/backup/create", {{"name", "demo"}}}};
    co_return co_await run_setup(&setup_client_, std::move(steps));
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
    const json::object order = draw_order(random_, to_unix_ms(env_.clock.wall_now()));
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
