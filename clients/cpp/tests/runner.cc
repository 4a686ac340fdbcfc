// The runner of api/vectors/README.md. It uses only the public API.
#include <condition_variable>
#include <future>
#include <iostream>
#include <mutex>
#include <set>
#include <thread>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "runner_json.h"

namespace kvstore::runner {
namespace {

struct Thrown : std::exception {};

struct Handle {
    std::optional<Client> client;
    std::optional<Lease> lease;
    std::stop_source stop;
    std::mutex reading;  // for those below
    std::optional<Scan> scan;
    std::optional<Watch> watch;
    std::optional<FeedReader> feed;
    FeedBatch last_batch;
};

bool is_stopped_within(const std::stop_token& token, Milliseconds time) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_for(lock, token, time, [] { return false; });
    return token.stop_requested();
}

Object get(const Client& client, const Input& input) {
    CallOptions options = input.call();
    std::jthread canceller;
    if (const auto time = input.time("cancel_ms")) {
        const std::stop_source source;
        options.stop = source.get_token();
        canceller = std::jthread([source, time](const std::stop_token& ended) {
            is_stopped_within(ended, *time);
            source.request_stop();
        });
    }
    return {{"record", json_of(*client.get_record(input.bytes("key"), options))}};
}

Object take_step(Transaction& transaction, const Input& step) {
    const std::string verb = step.text("do");
    const Bytes key = step.bytes("key");
    if (verb == "get") {
        return {{"record", json_of(*transaction.get_record(key))}};
    }
    if (verb == "scan") {
        return {{"items", json_of(*transaction.scan(step.range()))}};
    }
    if (verb == "put") {
        transaction.put(key, step.bytes("value"));
    } else if (verb == "delete") {
        transaction.remove(key);
    } else if (verb == "add") {
        transaction.put(
            key, std::to_string(std::stoll(transaction.get(key)->value_or("0")) + step.by()));
    } else if (verb == "throw") {
        throw Thrown();
    }
    return {};
}

Object transact(const Client& client, const Input& input) {
    int runs = 0;
    std::set<std::size_t> reached;
    const auto body = [&](Transaction& transaction) {
        ++runs;
        boost::json::array results;
        for (const Input& step : input.list("body")) {
            if (step.text("do") == "outside" && reached.insert(results.size()).second) {
                client.put(step.bytes("key"), step.bytes("value")).value();
            }
            try {
                results.emplace_back(take_step(transaction, step));
            } catch (const Exception&) {
                if (!step.flag("swallow")) {
                    throw;
                }
                results.emplace_back(Object());
            }
        }
        return results;
    };
    const auto results = client.transact(
        body, {.timeout = input.time("timeout_ms").value_or(TransactOptions().timeout)});
    return {{"runs", runs}, {"results", *results}};
}

template <class Source>
Object take_items(std::optional<Source>& source, std::uint64_t count) {
    boost::json::array items;
    while (source && items.size() < count) {
        const auto item = source->next().value();
        if (!item) {
            break;
        }
        items.emplace_back(json_of(*item));
    }
    return {{"items", std::move(items)}};
}

Object take_batches(Handle& handle, std::uint64_t count) {
    boost::json::array items;
    while (items.size() < count) {
        handle.last_batch = handle.feed->next()->value();
        for (const FeedEvent& event : handle.last_batch.events) {
            items.emplace_back(json_of(event));
        }
    }
    return {{"items", std::move(items)}, {"position", handle.last_batch.position}};
}

Object administer(const std::string& verb, const Client& client, const Input& input) {
    static const std::map<std::string, decltype(&Client::drop_feed)> kChanges{
        {"pause_feed", &Client::pause_feed},
        {"resume_feed", &Client::resume_feed},
        {"skip_feed", &Client::skip_feed},
        {"reset_feed", &Client::reset_feed},
        {"drop_feed", &Client::drop_feed}};
    if (verb == "get_feed") {
        return json_of(*client.get_feed(input.text("feed"), input.call()));
    }
    if (verb == "list_feeds") {
        boost::json::array names;
        for (const FeedInfo& feed : *client.list_feeds(input.call())) {
            names.emplace_back(feed.name);
        }
        return {{"feeds", std::move(names)}};
    }
    if (verb == "create_feed") {
        const FeedConfig config{.prefix = input.bytes("prefix"),
                                .start_now = input.flag("start_now"),
                                .hold = Milliseconds(input.count("hold_ms")),
                                .hold_bytes = input.count("hold_bytes")};
        client.create_feed(input.text("feed"), config, input.call()).value();
    } else {
        (client.*kChanges.at(verb))(input.text("feed"), input.call()).value();
    }
    return {};
}

Object use_handle(const std::string& verb, Handle& handle, const Input& input) {
    if (verb == "lost") {
        return {{"lost", is_stopped_within(handle.lease->lost(), *input.time("wait_ms"))}};
    }
    if (verb == "acknowledge") {
        const std::lock_guard lock(handle.reading);
        handle.feed->acknowledge(handle.last_batch).value();
        return {};
    }
    if (verb == "next") {
        const std::lock_guard lock(handle.reading);
        if (handle.feed) {
            return take_batches(handle, input.count("count"));
        }
        return handle.scan ? take_items(handle.scan, input.count("count"))
                           : take_items(handle.watch, input.count("count"));
    }
    handle.stop.request_stop();
    const std::lock_guard lock(handle.reading);
    handle.scan.reset();
    handle.watch.reset();
    handle.feed.reset();
    if (handle.lease) {
        handle.lease->release().value();
    }
    return {};
}

class Runner {
public:
    void serve(const std::string& line) {
        const boost::json::value request = boost::json::parse(line);
        Object answer;
        try {
            answer = dispatch({request.as_object()});
        } catch (const Exception& failure) {
            answer = json_of(failure.error());
        } catch (const Thrown&) {
            answer["error"] = "Thrown";
        } catch (const std::exception& failure) {
            answer = {{"error", "Runner"}, {"message", failure.what()}};
        }
        answer["id"] = request.at("id");
        const std::string text = boost::json::serialize(answer);
        const std::lock_guard lock(output_mutex_);
        std::cout << text << '\n' << std::flush;
    }

private:
    Handle& named(const Input& input, const char* field) {
        const std::lock_guard lock(mutex_);
        return handles_[input.text(field)];
    }

    Object dispatch(const Input& input) {
        const std::string verb = input.text("do");
        if (verb == "open") {
            Options options = *Options::from_url(input.text("url"));
            options.password = input.text("password");
            options.api_key = input.text("api_key");
            named(input, "as").client = *Client::connect(options);
            return {};
        }
        if (input.has("handle")) {
            return use_handle(verb, named(input, "handle"), input);
        }
        const Client& client = named(input, "client").client.value();
        return input.has("as") ? make_handle(verb, client, input) : call(verb, client, input);
    }

    Object make_handle(const std::string& verb, const Client& client, const Input& input) {
        Handle& handle = named(input, "as");
        const auto timeout = input.time("timeout_ms");
        if (verb == "session") {
            handle.client = client.session(input.text("token"));
        } else if (verb == "scan") {
            handle.scan = client.scan(input.range(),
                                      {.limit = input.count("limit"),
                                       .reverse = input.flag("reverse"),
                                       .keys_only = input.flag("keys_only"),
                                       .consistency = input.call().consistency,
                                       .timeout = timeout});
        } else if (verb == "watch") {
            handle.watch = client.watch(input.range(),
                                        input.text("position"),
                                        {.on_state = [](WatchState) {},
                                         .timeout = timeout,
                                         .stop = handle.stop.get_token()});
        } else if (verb == "read_feed") {
            handle.feed = client.read_feed(input.text("feed"),
                                           {.position = input.text("position"),
                                            .timeout = timeout,
                                            .stop = handle.stop.get_token()});
        } else if (verb == "lease") {
            handle.lease = *client.lease(*input.time("ttl_ms"), input.call());
        } else {
            Lock lock = *client.lock(input.bytes("name"),
                                     {.ttl = *input.time("ttl_ms"), .timeout = timeout});
            Object answer{{"token", std::to_string(lock.token())}};
            handle.lease = std::move(lock);
            return answer;
        }
        return {};
    }

    WriteOptions write_options(const Input& input) {
        return {.ttl = input.time("ttl_ms"),
                .lease = input.has("lease") ? named(input, "lease").lease->id() : 0,
                .if_absent = input.flag("if_absent"),
                .if_revision = input.revision("if_revision"),
                .previous = input.flag("previous"),
                .consistency = input.call().consistency,
                .request_id = input.text("request_id"),
                .timeout = input.time("timeout_ms")};
    }

    Object call(const std::string& verb, const Client& client, const Input& input) {
        if (verb == "get") {
            return get(client, input);
        }
        if (verb == "put") {
            const Written written =
                *client.put(input.bytes("key"), input.bytes("value"), write_options(input));
            return {{"revision", std::to_string(written.revision)},
                    {"created", written.created},
                    {"previous", json_of(written.previous)}};
        }
        if (verb == "put_object") {
            return json_of(Error{.code = Code::kInvalidArgument, .message = "it does not compile"});
        }
        if (verb == "delete") {
            return {{"deleted", client.remove(input.bytes("key"), write_options(input))->existed}};
        }
        if (verb == "delete_prefix") {
            const RemovePrefixOptions options{.dry_run = input.flag("dry_run"),
                                              .request_id = input.text("request_id"),
                                              .timeout = input.time("timeout_ms")};
            return {{"count", *client.remove_prefix(input.bytes("prefix"), options)}};
        }
        if (verb == "increment") {
            return {{"number",
                     std::to_string(
                         *client.increment(input.bytes("key"), input.by(), write_options(input)))}};
        }
        if (verb == "batch") {
            return {{"results", json_of(*client.batch(input.ops("ops"), input.call()))}};
        }
        if (verb == "execute") {
            Conditions conditions;
            for (const Input& each : input.list("if")) {
                conditions.push_back(each.condition());
            }
            const auto execute =
                input.flag("all_or_nothing") ? &Client::execute_all_or_nothing : &Client::execute;
            const Outcome outcome =
                *(client.*execute)(conditions, input.ops("then"), input.ops("else"), input.call());
            return {{"held", outcome.held}, {"results", json_of(outcome.results)}};
        }
        if (verb == "transact") {
            return transact(client, input);
        }
        if (verb.contains("_feed")) {
            return administer(verb, client, input);
        }
        if (verb == "token") {
            return {{"token", client.token()}};
        }
        if (verb != "close") {
            throw std::invalid_argument("unknown request " + verb);
        }
        client.close();
        return {};
    }

    std::mutex mutex_;
    std::mutex output_mutex_;
    std::map<std::string, Handle> handles_;
};

}  // namespace
}  // namespace kvstore::runner

int main() {
    std::ios::sync_with_stdio(/*sync=*/false);
    std::cin.tie(/*tiestr=*/nullptr);
    kvstore::runner::Runner runner;
    std::vector<std::future<void>> requests;
    for (std::string line; std::getline(std::cin, line);) {
        requests.push_back(std::async(std::launch::async, [&runner, line] { runner.serve(line); }));
        if (requests.size() % 128 == 0) {
            std::erase_if(requests, [](const auto& request) {
                return request.wait_for(kvstore::Milliseconds(0)) == std::future_status::ready;
            });
        }
    }
}
