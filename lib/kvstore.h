// The C interface of kvstore's client library.
//
// A client is safe to share between threads. Keys and values are bytes with a
// length. A function that returns int gives KVSTORE_OK or an error code.
#pragma once

// NOLINTBEGIN(modernize-*, readability-identifier-naming): this header is C
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)

// A write that fails with any code but KVSTORE_UNKNOWN_OUTCOME has changed nothing.
enum {
    KVSTORE_OK = 0,
    KVSTORE_NOT_FOUND = 1001,
    KVSTORE_CONFLICT = 1002,
    KVSTORE_UNAVAILABLE = 1003,
    KVSTORE_DEADLINE_EXCEEDED = 1004,
    KVSTORE_UNKNOWN_OUTCOME = 1005,
    KVSTORE_UNAUTHENTICATED = 1006,
    KVSTORE_PERMISSION_DENIED = 1007,
    KVSTORE_INVALID_ARGUMENT = 1008,
    KVSTORE_TOO_LARGE = 1009,
    KVSTORE_BUSY = 1010,
    KVSTORE_COMPACTED = 1011,
    KVSTORE_LEASE_LOST = 1012,
    KVSTORE_CLOSED = 1013,
    KVSTORE_UNSUPPORTED = 1014,
    KVSTORE_INTERNAL = 1015,
    KVSTORE_READ_ONLY = 1017
};

typedef struct kvstore_client kvstore_client;
typedef struct kvstore_write_options kvstore_write_options;

// Makes a client for a URL such as "kvstore://localhost:9090". The first call connects.
int kvstore_open(const char* url, kvstore_client** client);
// `secret` is the password of the URL's user, or an API key if the URL has no user.
int kvstore_open_with_secret(const char* url, const char* secret, kvstore_client** client);
// Frees the client. No other thread may be using it. NULL is allowed.
void kvstore_close(kvstore_client* client);

// Sets `*value` to a copy for kvstore_free(), or to NULL on failure. A zero byte
// follows the value and is not counted. `value_len` may be NULL.
int kvstore_get(
    kvstore_client* client, const char* key, size_t key_len, char** value, size_t* value_len);
// Also gives the key's revision, for kvstore_set_if_revision().
int kvstore_get_with_revision(kvstore_client* client,
                              const char* key,
                              size_t key_len,
                              char** value,
                              size_t* value_len,
                              uint64_t* revision);
void kvstore_free(void* value);

// In these three, `options` and `sum` may be NULL. Deleting an absent key is no error.
int kvstore_put(kvstore_client* client,
                const char* key,
                size_t key_len,
                const char* value,
                size_t value_len,
                const kvstore_write_options* options);
int kvstore_delete(kvstore_client* client,
                   const char* key,
                   size_t key_len,
                   const kvstore_write_options* options);
int kvstore_increment(kvstore_client* client,
                      const char* key,
                      size_t key_len,
                      int64_t by,
                      int64_t* sum,
                      const kvstore_write_options* options);

// Deletes all keys with a prefix, which must not be empty, and gives their number. If `dry_run` is
// not 0, it only counts them. It is not atomic: after KVSTORE_UNKNOWN_OUTCOME, call it again to
// delete the rest. `count` may be NULL.
int kvstore_delete_prefix(
    kvstore_client* client, const char* prefix, size_t prefix_len, int dry_run, uint64_t* count);

int kvstore_write_options_new(kvstore_write_options** options);
void kvstore_write_options_free(kvstore_write_options* options);
int kvstore_set_ttl_ms(kvstore_write_options* options, int64_t ttl_ms);
// Revision 0 means that the key must be absent.
int kvstore_set_if_revision(kvstore_write_options* options, uint64_t revision);
// An id belongs to one write. NULL gives each write a new id again.
int kvstore_set_request_id(kvstore_write_options* options, const char* request_id);

// Returns 0 to go on. Key and value are valid until it returns. It may call the client.
typedef int (*kvstore_visitor)(
    void* context, const char* key, size_t key_len, const char* value, size_t value_len);
// Visits the keys with a prefix, on the calling thread.
int kvstore_scan(kvstore_client* client,
                 const char* prefix,
                 size_t prefix_len,
                 kvstore_visitor visit,
                 void* context);

// Both describe the calling thread's last failure, and are valid until its next one.
// They give "" if that failure was another client's. Pass NULL after kvstore_open().
const char* kvstore_last_error(const kvstore_client* client);
const char* kvstore_last_request_id(const kvstore_client* client);

#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif
// NOLINTEND(modernize-*, readability-identifier-naming)
