/* A cloud disk: every sync takes DELAY_US longer, and is counted in the file COUNTER. To be preloaded.
 *
 * Both are set by the compiler's -D, because Postfix and Dovecot clear their environment.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static uint64_t *syncs;

__attribute__((constructor)) static void map_counter(void) {
    int file = open(COUNTER, O_RDWR | O_CLOEXEC);
    syncs = mmap(NULL, sizeof *syncs, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (syncs == MAP_FAILED) {
        perror(COUNTER);
        _exit(1);
    }
    close(file);
}

static int slowly(long call, int file) {
    __atomic_fetch_add(syncs, 1, __ATOMIC_RELAXED);
    if (DELAY_US)
        usleep(DELAY_US);
    return (int)syscall(call, file);
}

int fsync(int file) { return slowly(SYS_fsync, file); }

int fdatasync(int file) { return slowly(SYS_fdatasync, file); }
