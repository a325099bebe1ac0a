// Changes files and waits for a power loss. On its second start, prints "CASE OUTCOME" for each file.
// The arguments are the kind of changes and the number of copies of each case. Each copy has its own directory.
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(call) ({ long result = (long)(call); if (result < 0) { perror(#call); exit(1); } result; })
// Runs the statements for each copy of each case in the current mode.
#define EACH(cases) for (int copy = 0; copy < copies; copy++) for (const char **it = cases; *it && enter(*it, copy); it++)
#define HAS(word) (strstr(*it, word) != NULL)
#define IS(name) (strcmp(*it, name) == 0)

static int copies;
static const char *renames[] = {"replace", "replace+fsync", "create", "create+fsync", NULL};
static const char *syncs[] = {"O_SYNC", "O_DSYNC", "O_DSYNC+fork", "O_DSYNC+sendfile", "RWF_DSYNC", "fdatasync", "mmap+msync", NULL};
static const char *writes[] = {"write", "pwrite", "writev", "sendfile", "copy_file_range", "splice", "mmap", "stdout+fork",
                               "sync_file_range", NULL};
static const char *journaled[] = {"O_TRUNC", "truncate", "punch", "unlink", "rmdir", "exchange", "create-link",
                                  "create-symlink", "create-mkdir", NULL};

static int enter(const char *name, int copy) {
    char path[64];
    sprintf(path, "/tmp/data/%s %d", name, copy);
    mkdir(path, 0755);
    return CHECK(chdir(path)) == 0;
}

static void put(const char *name, const char *text, int flags) {
    int fd = CHECK(open(name, O_WRONLY | O_CREAT | flags, 0644));
    CHECK(write(fd, text, 3));
    close(fd);
}

static void sync_path(const char *name) {
    int fd = CHECK(open(name, O_RDONLY));
    CHECK(fsync(fd));
    close(fd);
}

static void prepare(const char **cases) {
    EACH(cases) {
        if (IS("rmdir")) CHECK(mkdir("file", 0755));
        else if (!HAS("create")) put("file", "old", 0);
        if (cases != renames) put("source", "new", 0);
    }
}

static void overwrite(const char **it) {
    int fd = CHECK(open("file", O_RDWR | (HAS("O_SYNC") ? O_SYNC : HAS("O_DSYNC") ? O_DSYNC : 0)));
    int source = CHECK(open("source", O_RDONLY)), ends[2];
    struct iovec parts[] = {{"n", 1}, {"ew", 2}};
    if (HAS("fork")) {
        if (fork() == 0) _exit(dup2(fd, 1) < 0 || write(1, "new", 3) < 0);
        wait(NULL);
    } else if (HAS("mmap")) {
        char *page = (char *)CHECK(mmap(NULL, 3, PROT_WRITE, MAP_SHARED, fd, 0));
        memcpy(page, "new", 3);
        if (HAS("msync")) CHECK(msync(page, 3, MS_SYNC));
    } else if (IS("splice")) {
        CHECK(pipe(ends) | write(ends[1], "new", 3));
        CHECK(splice(ends[0], NULL, fd, &(off64_t){0}, 3, 0));
    } else if (HAS("sendfile")) CHECK(sendfile(fd, source, NULL, 3));
    else if (IS("copy_file_range")) CHECK(copy_file_range(source, NULL, fd, NULL, 3, 0));
    else if (IS("RWF_DSYNC")) CHECK(pwritev2(fd, parts, 2, 0, RWF_DSYNC));
    else if (IS("writev")) CHECK(writev(fd, parts, 2));
    else if (IS("pwrite")) CHECK(pwrite(fd, "new", 3, 0));
    else CHECK(write(fd, "new", 3));
    if (IS("fdatasync")) CHECK(fdatasync(fd));
    if (IS("sync_file_range")) CHECK(sync_file_range(fd, 0, 3, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER));
    close(fd);
    close(source);
}

static void change_metadata(const char **it) {
    if (IS("O_TRUNC")) CHECK(creat("file", 0644));
    if (IS("truncate")) CHECK(truncate("file", 1));
    if (IS("punch")) CHECK(fallocate(open("file", O_WRONLY), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 1, 1));
    if (IS("unlink")) CHECK(unlinkat(open(".", O_PATH), "file", 0));
    if (IS("rmdir")) CHECK(rmdir("file/"));
    if (IS("exchange")) CHECK(renameat2(AT_FDCWD, "source", AT_FDCWD, "file", RENAME_EXCHANGE));
    if (IS("create-link")) CHECK(link("source", "file"));
    if (IS("create-symlink")) CHECK(symlink("source", "file"));
    if (IS("create-mkdir")) CHECK(mkdir("file", 0755));
}

static void report(const char **cases) {
    EACH(cases) {
        char text[16] = "";
        int fd = open("file", O_RDONLY), len = read(fd, text, 15);
        for (int i = 0; i < len; i++) text[i] = text[i] ?: '0';
        printf("%s %s\n", *it, fd < 0 ? "missing" : len < 0 ? "directory" : len == 0 ? "empty" : text);
        close(fd);
    }
}

int main(int argc, char **argv) {
    const char *mode = argv[1];
    copies = atoi(argv[2]);
    const char **cases = strstr(mode, "rename") ? renames : strstr(mode, "write") ? writes : journaled;
    if (mkdir("/tmp/data", 0755) < 0) {
        report(cases);
        if (cases == writes) report(syncs);
        return 0;
    }
    prepare(cases);
    if (cases == writes) prepare(syncs);
    sync();
    if (cases == renames) {
        EACH(renames) put("temporary", "new", O_TRUNC);
        EACH(renames) if (HAS("fsync")) sync_path("temporary");
        EACH(renames) CHECK(rename("temporary", "file"));
        if (strstr(mode, "+fsync")) EACH(renames) sync_path(".");
    } else if (cases == writes) {
        EACH(writes) overwrite(it);
        EACH(syncs) overwrite(it);
    } else {
        EACH(journaled) change_metadata(it);
        EACH(journaled) if (IS("O_TRUNC")) put("file", "new", 0);
    }
    if (strstr(mode, "+syncfs")) CHECK(syncfs(open(".", O_RDONLY)));
    pause();
}
