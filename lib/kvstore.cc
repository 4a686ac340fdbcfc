#include "kvstore.h"

#include <cstring>
#include <exception>
#include <new>

#include "kvstore/client.h"

struct kvstore_client {
    kvstore::Client inner;
};

struct kvstore_write_options {
    kvstore::WriteOptions inner;
};

namespace {

static_assert(KVSTORE_NOT_FOUND == static_cast<int>(kvstore::Code::kNotFound));
static_assert(KVSTORE_INTERNAL == static_cast<int>(kvstore::Code::kInternal));
static_assert(KVSTORE_READ_ONLY == static_cast<int>(kvstore::Code::kReadOnly));

struct LastFailure {
    const kvstore_client* client = nullptr;
    std::string text;
    std::string request_id;
};

LastFailure& last_failure() {
    thread_local LastFailure failure;
    return failure;
}

int remember(const kvstore_client* client,
             int code,
             const char* text,
             const char* request_id = "") noexcept {
    try {
        last_failure() = {.client = client, .text = text, .request_id = request_id};
    } catch (const std::bad_alloc&) {
        last_failure() = {.client = client,
                          .text = "out of memory",
                          .request_id = ""};  // fits in the string itself
    }
    return code;
}

// Turns the exceptions of `work` into codes, since none may reach C.
template <class Work>
int guarded(const kvstore_client* client, const Work& work) {
    try {
        work();
        return KVSTORE_OK;
    } catch (const kvstore::Exception& failure) {
        return remember(client,
                        static_cast<int>(failure.error().code),
                        failure.what(),
                        failure.error().request_id.c_str());
    } catch (const std::exception& failure) {
        return remember(client, KVSTORE_INTERNAL, failure.what());
    }
}

template <class T>
T* required(T* pointer, const char* name) {
    if (pointer == nullptr) {
        throw kvstore::Exception({.code = kvstore::Code::kInvalidArgument,
                                  .message = std::string(name) + " must not be NULL"});
    }
    return pointer;
}

std::string_view bytes_at(const char* bytes, size_t length, const char* name) {
    return length == 0 ? std::string_view() : std::string_view(required(bytes, name), length);
}

template <class T>
void give(T* to, T value) {
    if (to != nullptr) {
        *to = value;
    }
}

kvstore::WriteOptions or_default(const kvstore_write_options* options) {
    return options != nullptr ? options->inner : kvstore::WriteOptions();
}

}  // namespace

int kvstore_open(const char* url, kvstore_client** client) {
    return kvstore_open_with_secret(url, "", client);
}

int kvstore_open_with_secret(const char* url, const char* secret, kvstore_client** client) {
    return guarded(/*client=*/nullptr, [&] {
        *required(client, "client") = nullptr;
        kvstore::Options options = kvstore::Options::from_url(required(url, "url")).value();
        (options.user.empty() ? options.api_key : options.password) = required(secret, "secret");
        *client = new kvstore_client{kvstore::Client::connect(std::move(options)).value()};
    });
}

void kvstore_close(kvstore_client* client) {
    delete client;
}

int kvstore_get(
    kvstore_client* client, const char* key, size_t key_len, char** value, size_t* value_len) {
    return kvstore_get_with_revision(client, key, key_len, value, value_len, /*revision=*/nullptr);
}

int kvstore_get_with_revision(kvstore_client* client,
                              const char* key,
                              size_t key_len,
                              char** value,
                              size_t* value_len,
                              uint64_t* revision) {
    give<size_t>(value_len, 0);
    give<uint64_t>(revision, 0);
    const int code = guarded(client, [&] {
        *required(value, "value") = nullptr;
        if (const auto record = required(client, "client")
                                    ->inner.get_record(bytes_at(key, key_len, "key"))
                                    .value()) {
            *value = new char[record->value.size() + 1];
            std::memcpy(*value, record->value.c_str(), record->value.size() + 1);
            give(value_len, record->value.size());
            give(revision, record->revision);
        }
    });
    return code == KVSTORE_OK && *value == nullptr
               ? remember(client, KVSTORE_NOT_FOUND, "NotFound (KVSTORE-1001): key not found")
               : code;
}

void kvstore_free(void* value) {
    delete[] static_cast<char*>(value);
}

int kvstore_put(kvstore_client* client,
                const char* key,
                size_t key_len,
                const char* value,
                size_t value_len,
                const kvstore_write_options* options) {
    return guarded(client, [&] {
        required(client, "client")
            ->inner
            .put(bytes_at(key, key_len, "key"),
                 bytes_at(value, value_len, "value"),
                 or_default(options))
            .value();
    });
}

int kvstore_delete(kvstore_client* client,
                   const char* key,
                   size_t key_len,
                   const kvstore_write_options* options) {
    return guarded(client, [&] {
        required(client, "client")
            ->inner.remove(bytes_at(key, key_len, "key"), or_default(options))
            .value();
    });
}

int kvstore_delete_prefix(
    kvstore_client* client, const char* prefix, size_t prefix_len, int dry_run, uint64_t* count) {
    return guarded(client, [&] {
        give(count,
             required(client, "client")
                 ->inner
                 .remove_prefix(bytes_at(prefix, prefix_len, "prefix"), {.dry_run = dry_run != 0})
                 .value());
    });
}

int kvstore_increment(kvstore_client* client,
                      const char* key,
                      size_t key_len,
                      int64_t by,
                      int64_t* sum,
                      const kvstore_write_options* options) {
    return guarded(client, [&] {
        give(sum,
             required(client, "client")
                 ->inner.increment(bytes_at(key, key_len, "key"), by, or_default(options))
                 .value());
    });
}

int kvstore_write_options_new(kvstore_write_options** options) {
    return guarded(/*client=*/nullptr, [&] {
        *required(options, "options") = nullptr;
        *options = new kvstore_write_options();
    });
}

void kvstore_write_options_free(kvstore_write_options* options) {
    delete options;
}

int kvstore_set_ttl_ms(kvstore_write_options* options, int64_t ttl_ms) {
    return guarded(/*client=*/nullptr,
                   [&] { required(options, "options")->inner.ttl.emplace(ttl_ms); });
}

int kvstore_set_if_revision(kvstore_write_options* options, uint64_t revision) {
    return guarded(/*client=*/nullptr,
                   [&] { required(options, "options")->inner.if_revision = revision; });
}

int kvstore_set_request_id(kvstore_write_options* options, const char* request_id) {
    return guarded(/*client=*/nullptr, [&] {
        required(options, "options")->inner.request_id = request_id != nullptr ? request_id : "";
    });
}

int kvstore_scan(kvstore_client* client,
                 const char* prefix,
                 size_t prefix_len,
                 kvstore_visitor visit,
                 void* context) {
    return guarded(client, [&] {
        required(visit, "visit");
        const kvstore::Range range{.prefix =
                                       kvstore::Bytes(bytes_at(prefix, prefix_len, "prefix"))};
        for (const auto& record : required(client, "client")->inner.scan(range)) {
            if (visit(context,
                      record->key.c_str(),
                      record->key.size(),
                      record->value.c_str(),
                      record->value.size()) != 0) {
                break;
            }
        }
    });
}

const char* kvstore_last_error(const kvstore_client* client) {
    return last_failure().client == client ? last_failure().text.c_str() : "";
}

const char* kvstore_last_request_id(const kvstore_client* client) {
    return last_failure().client == client ? last_failure().request_id.c_str() : "";
}
