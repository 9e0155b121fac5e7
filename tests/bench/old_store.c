/* Makes a small store act old and large. Build it with `cc -std=c23 -shared -fPIC`, and preload it.
 *
 * $KNOBS names a file with `struct knobs`. Overwrite it in place to change them while the process runs.
 * A file counts as old if its owner may execute it.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

struct knobs {
    /* Added to the wall clock. Running stores soon agree on a jump; the other roles need old_uptime.c. */
    int64_t seconds;
    /* Bytes per second at which each compaction thread reads old files; 0: no limit. */
    int64_t read_rate;
};

enum { PAUSES_PER_SECOND = 100 };
/* A smaller deadline is one of the monotonic clock. */
static const time_t YEAR_2001 = 1000000000;

/* jemalloc asks for the time before the constructor has run. */
static const struct knobs unset;
static const volatile struct knobs *knobs = &unset;
static int (*real_gettime)(clockid_t, struct timespec *);
static int (*real_timedwait)(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);

__attribute__((constructor)) static void map_knobs(void) {
    real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    real_timedwait = dlsym(RTLD_NEXT, "pthread_cond_timedwait");
    const char *path = getenv("KNOBS");
    int file = open(path ? path : "", O_RDONLY | O_CLOEXEC);
    void *mapped = file < 0 ? MAP_FAILED : mmap(NULL, sizeof *knobs, PROT_READ, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) {
        perror("$KNOBS");
        _exit(1);
    }
    knobs = mapped;
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int status = real_gettime ? real_gettime(clock, now) : (int)syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME)
        now->tv_sec += knobs->seconds;
    return status;
}

int gettimeofday(struct timeval *result, void *zone) {
    (void)zone;
    struct timespec now;
    int status = clock_gettime(CLOCK_REALTIME, &now);
    TIMESPEC_TO_TIMEVAL(result, &now);
    return status;
}

time_t time(time_t *result) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (result)
        *result = now.tv_sec;
    return now.tv_sec;
}

/* The kernel compares the deadline with the true time. */
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
    struct timespec true_deadline = *deadline;
    if (true_deadline.tv_sec > YEAR_2001)
        true_deadline.tv_sec -= knobs->seconds;
    return real_timedwait(condition, mutex, &true_deadline);
}

static bool is_compaction_thread(void) {
    char name[16] = "";
    prctl(PR_GET_NAME, name);
    return strstr(name, "rocksdb:low") || strstr(name, "rocksdb:bottom");
}

static bool is_old(int file) {
    struct stat status;
    return fstat(file, &status) == 0 && status.st_mode & S_IXUSR;
}

/* Sleeps in short pauses, so that a new rate applies at once. */
static void pace(size_t bytes) {
    static thread_local double owed;
    owed += bytes;
    for (int64_t rate; (rate = knobs->read_rate) && owed * PAUSES_PER_SECOND >= rate;) {
        usleep(1000000 / PAUSES_PER_SECOND);
        owed -= (double)rate / PAUSES_PER_SECOND;
    }
}

ssize_t pread64(int file, void *buffer, size_t size, off64_t offset) {
    if (knobs->read_rate && is_compaction_thread() && is_old(file))
        pace(size);
    return syscall(SYS_pread64, file, buffer, size, offset);
}

ssize_t pread(int file, void *buffer, size_t size, off_t offset) __attribute__((alias("pread64")));
