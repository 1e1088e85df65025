// SPDX-License-Identifier: Apache-2.0
// `relay FROM TO [FROM TO ...]` passes each connection to the loopback port FROM on to the port TO, with the fewest system calls.
// Its writes block, so it suits only rates at which both ends keep reading.

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { SOCKETS_MAX = 1024, EVENTS_MAX = 32 };

// By file descriptor: the port that a listener leads to, or the other socket of a connection.
static struct { int target_port, other; } sockets[SOCKETS_MAX];
static int poller;

static int checked(int result, const char *call) {
    if (result < 0 || result >= SOCKETS_MAX) {
        perror(call);
        exit(1);
    }
    return result;
}

static int watched(int fd) {
    checked(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), "setsockopt");
    checked(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN, .data.fd = fd}), "epoll_ctl");
    return fd;
}

static int open_socket(int port, int (*attach)(int, const struct sockaddr *, socklen_t)) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
    checked(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), "setsockopt");
    checked(attach(fd, (struct sockaddr *)&address, sizeof address), "bind or connect");
    return fd;
}

// Returns 0 if it has closed sockets, whose further events are then stale.
static int serve(int fd) {
    static char bytes[64 * 1024];
    if (sockets[fd].target_port) {
        int client = watched(checked(accept(fd, NULL, NULL), "accept"));
        sockets[client].other = watched(open_socket(sockets[fd].target_port, connect));
        sockets[sockets[client].other].other = client;
        return 1;
    }
    ssize_t length = recv(fd, bytes, sizeof bytes, 0);
    if (length > 0 && send(sockets[fd].other, bytes, length, MSG_NOSIGNAL) == length) return 1;
    close(sockets[fd].other);
    close(fd);
    return 0;
}

int main(int count, char **words) {
    poller = checked(epoll_create1(0), "epoll_create1");
    for (int at = 1; at + 1 < count; at += 2) {
        int listener = open_socket(atoi(words[at]), bind);
        checked(listen(listener, SOMAXCONN), "listen");
        sockets[watched(listener)].target_port = atoi(words[at + 1]);
    }
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(poller, events, EVENTS_MAX, -1);
        for (int at = 0; at < ready && serve(events[at].data.fd); at++) {}
    }
}
