# Builds libkvstore, which holds the C interface and the C++ client.
BUILD ?= build
PREFIX ?= /usr/local
KVSTORE_BIN ?= $(firstword $(wildcard ../bin/kvstore) kvstore)

.PHONY: all test install clean

all:
	cmake -S ../clients/cpp -B "$(BUILD)"
	+cmake --build "$(BUILD)"

test: all
	$(CC) -std=c99 -Wall -Wextra -Wpedantic -Werror $(CFLAGS) kvstore_test.c -o "$(BUILD)/kvstore_test" \
		-pthread -L"$(BUILD)" -lkvstore -Wl,-rpath,'$$ORIGIN'
	KVSTORE_BIN="$(KVSTORE_BIN)" ./with_server.sh "$(BUILD)/kvstore_test"

install: all
	cmake --install "$(BUILD)" --prefix "$(PREFIX)"

clean:
	rm -rf "$(BUILD)"
