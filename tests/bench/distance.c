/* A TCP proxy that delays each direction. Connections reach it by a redirect rule of nftables.
 *
 * usage: distance PORT ONE_WAY_MICROSECONDS
 */
#define _GNU_SOURCE
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <linux/netfilter_ipv4.h>

enum { SECOND = 1000000000 };

/* Bytes in flight. A chunk of size 0 is the end of the stream. */
struct chunk {
    struct chunk *next;
    int64_t due;
    ssize_t size;
    char bytes[];
};

struct direction {
    int from, to;
};

static int64_t delay;

static int64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (int64_t)time.tv_sec * SECOND + time.tv_nsec;
}

static struct chunk *receive(int from) {
    int size = 0;
    ioctl(from, FIONREAD, &size);
    struct chunk *chunk = malloc(sizeof *chunk + size + 1);
    if (!chunk)
        abort();
    ssize_t got = recv(from, chunk->bytes, size + 1, 0);
    chunk->next = NULL;
    chunk->due = now() + delay;
    chunk->size = got < 0 ? 0 : got;
    return chunk;
}

static void *forward(void *argument) {
    const struct direction *direction = argument;
    struct pollfd source = {direction->from, POLLIN, 0};
    struct chunk *first = NULL, *last = NULL;
    while (first || source.fd >= 0) {
        int64_t left = first ? first->due - now() : SECOND;
        struct timespec timeout = {left / SECOND, left % SECOND};
        if (left <= 0) {
            struct chunk *chunk = first;
            first = chunk->next;
            if (send(direction->to, chunk->bytes, chunk->size, MSG_NOSIGNAL) < chunk->size)
                shutdown(direction->from, SHUT_RDWR);
            free(chunk);
        } else if (ppoll(&source, 1, &timeout, NULL) > 0) {
            struct chunk *chunk = receive(source.fd);
            *(first ? &last->next : &first) = chunk;
            last = chunk;
            if (!chunk->size)
                source.fd = -1;
        }
    }
    shutdown(direction->to, SHUT_WR);
    return NULL;
}

static void *serve(void *argument) {
    int client = (int)(intptr_t)argument, server = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    struct sockaddr_in target;
    socklen_t size = sizeof target;
    struct direction there = {client, server}, back = {server, client};
    pthread_t thread;
    setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    /* A connection to 127.0.0.1 was not redirected, and would loop. */
    if (!getsockopt(client, SOL_IP, SO_ORIGINAL_DST, &target, &size) &&
        target.sin_addr.s_addr != htonl(INADDR_LOOPBACK) && !connect(server, (struct sockaddr *)&target, size) &&
        !pthread_create(&thread, NULL, forward, &back)) {
        forward(&there);
        pthread_join(thread, NULL);
    }
    close(client);
    close(server);
    return NULL;
}

int main(int count, char **arguments) {
    if (count != 3) {
        fputs("usage: distance PORT ONE_WAY_MICROSECONDS\n", stderr);
        return 2;
    }
    delay = atoll(arguments[2]) * 1000;
    prctl(PR_SET_TIMERSLACK, 1);
    struct sockaddr_in address = {AF_INET, htons(atoi(arguments[1])), {htonl(INADDR_LOOPBACK)}, {0}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 128)) {
        perror("listen");
        return 1;
    }
    for (;;) {
        pthread_t thread;
        int client = accept(listener, NULL, NULL);
        if (client < 0 || pthread_create(&thread, NULL, serve, (void *)(intptr_t)client)) {
            perror("accept");
            return 1;
        }
        pthread_detach(thread);
    }
}
