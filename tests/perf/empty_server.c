// Answers each GET of redis-benchmark with 100 bytes, without parsing it or looking anything up.
// Its CPU time is what the kernel charges any server for the sockets.
//
// Usage: empty_server PORT
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { kRequestBytes = 36, kReplyBytes = 108, kPipelineMax = 256, kEventsMax = 256 };

static char replies[kPipelineMax * kReplyBytes];

static void watch(int poller, int descriptor) {
    const int on = 1;
    struct epoll_event event = {.events = EPOLLIN, .data.fd = descriptor};
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    epoll_ctl(poller, EPOLL_CTL_ADD, descriptor, &event);
}

// The client sends a pipeline in one piece. It first asks for two settings, and does without them.
static void serve(int client) {
    static char input[kPipelineMax * kRequestBytes];
    const ssize_t size = recv(client, input, sizeof(input), 0);
    if (size <= 0) {
        close(client);
    } else if (size % kRequestBytes != 0) {
        send(client, "-ERR\r\n-ERR\r\n", 12, MSG_NOSIGNAL);
    } else {
        send(client, replies, (size_t)size / kRequestBytes * kReplyBytes, MSG_NOSIGNAL);
    }
}

int main(int count, char** arguments) {
    for (int i = 0; i < kPipelineMax; ++i) {
        char reply[kReplyBytes + 1];
        snprintf(reply, sizeof(reply), "$100\r\n%0100d\r\n", i);
        memcpy(replies + (i * kReplyBytes), reply, kReplyBytes);
    }
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(count == 2 ? atoi(arguments[1]) : 0),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (const struct sockaddr*)&address, sizeof(address)) != 0 ||
        listen(listener, SOMAXCONN) != 0) {
        perror("cannot listen");
        return 1;
    }
    fputs("ready\n", stderr);
    const int poller = epoll_create1(0);
    watch(poller, listener);
    for (;;) {
        struct epoll_event events[kEventsMax];
        const int ready = epoll_wait(poller, events, kEventsMax, -1);
        for (int i = 0; i < ready; ++i) {
            if (events[i].data.fd == listener) {
                watch(poller, accept(listener, NULL, NULL));
            } else {
                serve(events[i].data.fd);
            }
        }
    }
}
