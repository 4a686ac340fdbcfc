// Tests the C interface against the server that KVSTORE_TEST_URL names.
#include "kvstore.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KVSTORE_EXPECT(condition) expect(condition, #condition, __LINE__)

static void expect(int holds, const char* condition, int line) {
    if (!holds) {
        fprintf(stderr, "kvstore_test.c:%d: expected %s\n", line, condition);
        exit(1);
    }
}

static void bytes_come_back_unchanged(kvstore_client* client) {
    char* value = NULL;
    size_t length = 0;
    KVSTORE_EXPECT(kvstore_put(client, "k\0\xff", 3, "a\0b", 3, NULL) == KVSTORE_OK);
    KVSTORE_EXPECT(kvstore_get(client, "k\0\xff", 3, &value, &length) == KVSTORE_OK);
    KVSTORE_EXPECT(length == 3 && memcmp(value, "a\0b", 4) == 0);
    kvstore_free(value);
}

static void an_empty_value_is_not_an_absent_key(kvstore_client* client) {
    char* value = NULL;
    KVSTORE_EXPECT(kvstore_put(client, "e", 1, NULL, 0, NULL) == KVSTORE_OK);
    KVSTORE_EXPECT(kvstore_get(client, "e", 1, &value, NULL) == KVSTORE_OK && *value == 0);
    kvstore_free(value);
    KVSTORE_EXPECT(kvstore_delete(client, "e", 1, NULL) == KVSTORE_OK);
    KVSTORE_EXPECT(kvstore_get(client, "e", 1, &value, NULL) == KVSTORE_NOT_FOUND && value == NULL);
}

static void a_prefix_is_counted_and_deleted(kvstore_client* client) {
    uint64_t count = 0;
    KVSTORE_EXPECT(kvstore_put(client, "gone:1", 6, "v", 1, NULL) == KVSTORE_OK);
    KVSTORE_EXPECT(kvstore_delete_prefix(client, NULL, 0, 0, NULL) == KVSTORE_INVALID_ARGUMENT);
    KVSTORE_EXPECT(kvstore_delete_prefix(client, "gone:", 5, 1, &count) == KVSTORE_OK &&
                   count == 1);
    KVSTORE_EXPECT(kvstore_delete_prefix(client, "gone:", 5, 0, &count) == KVSTORE_OK &&
                   count == 1);
    KVSTORE_EXPECT(kvstore_delete_prefix(client, "gone:", 5, 1, &count) == KVSTORE_OK &&
                   count == 0);
}

static void options_reach_the_server(kvstore_client* client) {
    kvstore_write_options* options = NULL;
    char* value = NULL;
    uint64_t revision = 0;
    int64_t sum = 0;
    KVSTORE_EXPECT(kvstore_write_options_new(&options) == KVSTORE_OK);
    kvstore_set_request_id(options, "once");
    for (int i = 0; i < 2; ++i) {
        KVSTORE_EXPECT(kvstore_increment(client, "n", 1, -7, &sum, options) == KVSTORE_OK &&
                       sum == -7);
    }
    kvstore_set_request_id(options, NULL);
    kvstore_set_if_revision(options, 0);
    KVSTORE_EXPECT(kvstore_delete(client, "n", 1, options) == KVSTORE_CONFLICT);
    KVSTORE_EXPECT(strlen(kvstore_last_request_id(client)) == 36);
    KVSTORE_EXPECT(kvstore_get_with_revision(client, "n", 1, &value, NULL, &revision) ==
                   KVSTORE_OK);
    kvstore_set_if_revision(options, revision);
    kvstore_set_ttl_ms(options, 1);
    KVSTORE_EXPECT(kvstore_put(client, "n", 1, "x", 1, options) == KVSTORE_OK);
    for (int tries = 0; value != NULL; ++tries) {
        kvstore_free(value);
        KVSTORE_EXPECT(kvstore_get(client, "n", 1, &value, NULL) <= KVSTORE_NOT_FOUND &&
                       tries < 100000);
    }
    kvstore_write_options_free(options);
}

static int collect_two(
    void* context, const char* key, size_t key_len, const char* value, size_t value_len) {
    strncat(strncat(context, key, key_len), value, value_len);
    return strlen(context) == 6;
}

static void a_scan_ends_when_its_visitor_says_so(kvstore_client* client) {
    const char* keys[] = {"s3", "s1", "r1", "s2"};
    char seen[64] = "";
    for (int i = 0; i < 4; ++i) {
        KVSTORE_EXPECT(kvstore_put(client, keys[i], 2, "v", 1, NULL) == KVSTORE_OK);
    }
    KVSTORE_EXPECT(kvstore_scan(client, "s", 1, collect_two, seen) == KVSTORE_OK);
    KVSTORE_EXPECT(strcmp(seen, "s1vs2v") == 0);
}

static void wrong_arguments_are_errors(kvstore_client* client) {
    kvstore_client* other = client;
    KVSTORE_EXPECT(kvstore_open("localhost", &other) == KVSTORE_INVALID_ARGUMENT && other == NULL);
    KVSTORE_EXPECT(strstr(kvstore_last_error(other), "kvstore://") != NULL);
    KVSTORE_EXPECT(kvstore_open(NULL, &other) == KVSTORE_INVALID_ARGUMENT);
    KVSTORE_EXPECT(kvstore_put(NULL, "k", 1, "v", 1, NULL) == KVSTORE_INVALID_ARGUMENT);
    KVSTORE_EXPECT(kvstore_put(client, "k", 1, NULL, 1, NULL) == KVSTORE_INVALID_ARGUMENT);
    KVSTORE_EXPECT(kvstore_get(client, "k", 1, NULL, NULL) == KVSTORE_INVALID_ARGUMENT);
    KVSTORE_EXPECT(kvstore_scan(client, "", 0, NULL, NULL) == KVSTORE_INVALID_ARGUMENT);
    kvstore_close(NULL);
}

static void* fail_otherwise(void* client) {
    KVSTORE_EXPECT(*kvstore_last_error(client) == 0);
    KVSTORE_EXPECT(kvstore_delete(client, NULL, 1, NULL) == KVSTORE_INVALID_ARGUMENT);
    return NULL;
}

static void each_thread_has_its_own_last_error(kvstore_client* client) {
    pthread_t thread;
    KVSTORE_EXPECT(kvstore_delete(client, "", 0, NULL) == KVSTORE_INVALID_ARGUMENT);
    KVSTORE_EXPECT(pthread_create(&thread, NULL, fail_otherwise, client) == 0);
    pthread_join(thread, NULL);
    KVSTORE_EXPECT(strstr(kvstore_last_error(client), "the key is empty") != NULL);
}

int main(void) {
    void (*tests[])(kvstore_client*) = {bytes_come_back_unchanged,
                                        an_empty_value_is_not_an_absent_key,
                                        a_prefix_is_counted_and_deleted,
                                        options_reach_the_server,
                                        a_scan_ends_when_its_visitor_says_so,
                                        wrong_arguments_are_errors,
                                        each_thread_has_its_own_last_error};
    const size_t count = sizeof tests / sizeof tests[0];
    kvstore_client* client = NULL;
    KVSTORE_EXPECT(kvstore_open(getenv("KVSTORE_TEST_URL"), &client) == KVSTORE_OK);
    for (size_t i = 0; i < count; ++i) {
        tests[i](client);
    }
    kvstore_close(client);
    printf("%zu passed, 0 failed, 0 skipped\n", count);
    return 0;
}
