/* old_store.c for the roles other than the store: the uptime jumps with the wall clock, as after a suspend.
 *
 * Otherwise they distrust each jump for five minutes. Stores must not get this, since they time their peers by uptime.
 * Postino reads it through rustix, which skips libc. So this changes a symbol in the process's own copy of the vDSO.
 */
#include "old_store.c"

#include <link.h>
#include <sys/auxv.h>

#ifndef __x86_64__
#error "the simulated year needs x86-64"
#endif

static int gettime_with_uptime(clockid_t clock, struct timespec *now) {
    int status = clock_gettime(clock, now);
    if (clock == CLOCK_BOOTTIME)
        now->tv_sec += knobs->seconds;
    return status;
}

static void fail(void) {
    perror("cannot redirect the vDSO's clock_gettime");
    _exit(1);
}

/* Its protection can only change as a whole. */
static size_t size_of_mapping(unsigned long address) {
    unsigned long start = 0, end = 0;
    FILE *maps = fopen("/proc/self/maps", "r");
    while (start != address)
        if (!maps || fscanf(maps, "%lx-%lx%*[^\n]", &start, &end) != 2)
            fail();
    fclose(maps);
    return end - start;
}

static const ElfW(Shdr) *find_section(const ElfW(Shdr) *section, ElfW(Word) type) {
    while (section->sh_type != type)
        section++;
    return section;
}

__attribute__((constructor)) static void redirect_vdso(void) {
    char *vdso = (char *)getauxval(AT_SYSINFO_EHDR);
    if (mprotect(vdso, size_of_mapping((unsigned long)vdso), PROT_READ | PROT_WRITE | PROT_EXEC) != 0)
        fail();
    const ElfW(Ehdr) *header = (void *)vdso;
    const ElfW(Shdr) *sections = (void *)(vdso + header->e_shoff);
    const ElfW(Shdr) *table = find_section(sections, SHT_DYNSYM), *note = find_section(sections, SHT_NOTE);

    /* rustix accepts only an address within the vDSO, so a jump replaces its unused note: mov rax, TARGET; jmp rax. */
    const struct __attribute__((packed)) {
        unsigned char mov[2];
        void *target;
        unsigned char jmp[2];
    } jump = {{0x48, 0xb8}, gettime_with_uptime, {0xff, 0xe0}};
    memcpy(vdso + note->sh_offset, &jump, sizeof jump);

    const char *names = vdso + sections[table->sh_link].sh_offset;
    ElfW(Sym) *symbols = (void *)(vdso + table->sh_offset);
    for (size_t n = 0; n < table->sh_size / sizeof *symbols; n++)
        if (strcmp(names + symbols[n].st_name, "__vdso_clock_gettime") == 0)
            symbols[n].st_value = note->sh_addr;
}
