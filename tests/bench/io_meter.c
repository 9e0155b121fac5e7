/* Counts a store's file writes and compaction jobs, in the same way for every build. To be preloaded.
 *
 * $METER names a file with `struct meter`.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Bytes, in the order of `Reading` in io_meter.py. */
static struct meter {
    _Atomic int64_t written, written_by_jobs, old_read, largest_body_job, largest_row_job;
} *meter;

static ssize_t (*next_pread)(int, void *, size_t, off64_t);
/* What this thread's compaction job has read so far, and from which file last. */
static thread_local int64_t job_bytes;
static thread_local int job_file;

__attribute__((constructor)) static void map_meter(void) {
    next_pread = dlsym(RTLD_NEXT, "pread64");
    const char *path = getenv("METER");
    int file = open(path ? path : "", O_RDWR | O_CLOEXEC);
    meter = file < 0 ? MAP_FAILED : mmap(NULL, sizeof *meter, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (meter == MAP_FAILED) {
        perror("$METER");
        _exit(1);
    }
    close(file);
}

static bool is_compaction_thread(void) {
    char name[16] = "";
    prctl(PR_GET_NAME, name);
    return strstr(name, "rocksdb:low") || strstr(name, "rocksdb:bottom");
}

static struct stat status_of(int file) {
    struct stat status = {0};
    fstat(file, &status);
    return status;
}

/* A table file ends with its properties, among them "rocksdb.column.family.name". */
static bool holds_bodies(int file) {
    static const char property[] = "namebodies-";
    char tail[4096];
    off_t start = status_of(file).st_size - (off_t)sizeof tail;
    ssize_t size = syscall(SYS_pread64, file, tail, sizeof tail, start < 0 ? 0 : start);
    return size > 0 && memmem(tail, size, property, strlen(property));
}

ssize_t write(int file, const void *buffer, size_t size) {
    ssize_t written = syscall(SYS_write, file, buffer, size);
    if (written > 0 && file > STDERR_FILENO && S_ISREG(status_of(file).st_mode)) {
        meter->written += written;
        if (is_compaction_thread())
            meter->written_by_jobs += written;
    }
    return written;
}

ssize_t pread64(int file, void *buffer, size_t size, off64_t offset) {
    if (is_compaction_thread()) {
        job_bytes += size;
        job_file = file;
        if (status_of(file).st_mode & S_IXUSR)
            meter->old_read += size;
    }
    return next_pread(file, buffer, size, offset);
}

ssize_t pread(int file, void *buffer, size_t size, off_t offset) __attribute__((alias("pread64")));

/* RocksDB syncs the directory at the end of each compaction job. */
int fsync(int file) {
    if (job_bytes && S_ISDIR(status_of(file).st_mode)) {
        _Atomic int64_t *largest = holds_bodies(job_file) ? &meter->largest_body_job : &meter->largest_row_job;
        int64_t known = *largest;
        while (known < job_bytes && !atomic_compare_exchange_weak(largest, &known, job_bytes))
            continue;
        job_bytes = 0;
    }
    return (int)syscall(SYS_fsync, file);
}
