/* Makes the disk of one process slow, hung or unreadable while it runs. To be preloaded.
 *
 * $FAULTY_DISK names the control file, which drive.rs writes and this library maps. Nothing here
 * allocates or looks up a symbol, so it works before jemalloc and libfaketime have started.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

struct control {
    uint32_t sync_ms;
    uint32_t fails_reads;
};

static const struct control healthy;
static const volatile struct control *control = &healthy;

__attribute__((constructor)) static void map_control(void) {
    const char *path = getenv("FAULTY_DISK");
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *mapped = mmap(NULL, sizeof healthy, PROT_READ, MAP_SHARED, file, 0);
    /* A test must not pass because its fault never happened. */
    if (mapped == MAP_FAILED) {
        perror("FAULTY_DISK");
        _exit(1);
    }
    close(file);
    control = mapped;
}

/* Sleeps in steps, so that a sync continues as soon as the fault ends. */
static void delay_sync(void) {
    enum { STEP_MS = 20 };
    const struct timespec step = {0, STEP_MS * 1000000L};
    for (uint64_t waited = 0; waited < control->sync_ms; waited += STEP_MS)
        syscall(SYS_nanosleep, &step, NULL);
}

int fsync(int file) {
    delay_sync();
    return (int)syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    delay_sync();
    return (int)syscall(SYS_fdatasync, file);
}

/* Only files below a directory "store" fail: certificates and keys are on other volumes. */
static int read_fails(int file) {
    if (!control->fails_reads)
        return 0;
    char link[32], path[1024];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, sizeof path - 1);
    path[length < 0 ? 0 : length] = 0;
    if (!strstr(path, "/store/"))
        return 0;
    errno = EIO;
    return 1;
}

ssize_t read(int file, void *buffer, size_t size) {
    return read_fails(file) ? -1 : syscall(SYS_read, file, buffer, size);
}

ssize_t pread(int file, void *buffer, size_t size, off_t offset) {
    return read_fails(file) ? -1 : syscall(SYS_pread64, file, buffer, size, offset);
}

ssize_t pread64(int file, void *buffer, size_t size, off64_t offset) {
    return read_fails(file) ? -1 : syscall(SYS_pread64, file, buffer, size, offset);
}
