/*
 * Tells what a process does to the files below a folder, in its order. To be loaded before the C library (LD_PRELOAD), whose
 * functions it takes the place of; LMDB's calls come by here as Node's do. Environment:
 *
 *     POWER_ROOT    the folder, without a slash at its end
 *     POWER_LOG     the file that takes the events, one behind the other; see `struct event`
 *     POWER_FAILS   of so many flushes one fails, as on a broken disk: what it was to write is clean from then on, and may not
 *                   be on the disk. 0: none
 *     POWER_SEED    decides which
 *
 * A change is told when it is done, and before its caller goes on; a flush is told when it begins and when it has ended. What is
 * told first need not have happened first, unless somebody could know.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

/* The numbers are those of `recording.ts`. */
enum { CREATE = 1, MKDIR, WRITE, TRUNCATE, LINK, RENAME, REMOVE, FLUSH, FLUSHED, FAILED, SAID };

struct event {
  uint32_t kind;
  uint32_t name_bytes;  /* of the path, which follows; of a link or a renaming there are two, a zero between them */
  uint64_t inode;
  uint64_t at;          /* where it was written, or how long the file is now; of a flush its number */
  uint64_t data_bytes;  /* of what was written, which follows the path */
};

static const char *root;
static size_t root_bytes;
static int log_file = -1;
static unsigned fails, seed;
static atomic_uint flushes;

__attribute__((constructor)) static void begin(void) {
  const char *log = getenv("POWER_LOG");
  root = getenv("POWER_ROOT");
  if (log == NULL || root == NULL) return;
  root_bytes = strlen(root);
  fails = atoi(getenv("POWER_FAILS") ? getenv("POWER_FAILS") : "0");
  seed = atoi(getenv("POWER_SEED") ? getenv("POWER_SEED") : "0");
  log_file = syscall(SYS_openat, AT_FDCWD, log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666);
}

static int is_below(const char *path) {
  return log_file >= 0 && strncmp(path, root, root_bytes) == 0 && (path[root_bytes] == '/' || path[root_bytes] == 0);
}

/* Whether the descriptor is of a file or folder below the root; then also which. */
static int is_watched(int file, uint64_t *inode) {
  char link[64], path[PATH_MAX];
  struct stat status;
  if (log_file < 0) return 0;
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  ssize_t length = readlink(link, path, sizeof path - 1);
  if (length <= 0) return 0;
  path[length] = 0;
  if (!is_below(path) || fstat(file, &status) != 0) return 0;
  *inode = status.st_ino;
  return 1;
}

static void tell(struct event event, const char *name, const struct iovec *parts, int count) {
  struct iovec all[count + 2];
  int kept = errno;
  all[0] = (struct iovec){&event, sizeof event};
  all[1] = (struct iovec){(void *)name, event.name_bytes};
  uint64_t left = event.data_bytes;
  for (int part = 0; part < count; part++) {
    size_t bytes = parts[part].iov_len < left ? parts[part].iov_len : left;
    all[part + 2] = (struct iovec){parts[part].iov_base, bytes};
    left -= bytes;
  }
  /* One call appends it in one piece, whoever else tells something. */
  ssize_t total = sizeof event + event.name_bytes + event.data_bytes;
  if (syscall(SYS_writev, log_file, all, count + 2) != total) {
    fprintf(stderr, "the record of the disk cannot be written\n");
    _exit(99);
  }
  errno = kept;
}

static void tell_name(int kind, const char *path, uint64_t inode) {
  tell((struct event){kind, strlen(path), inode, 0, 0}, path, NULL, 0);
}

static void tell_names(int kind, const char *from, const char *to) {
  char both[2 * PATH_MAX];
  int length = snprintf(both, sizeof both, "%s%c%s", from, 0, to);
  tell((struct event){kind, length, 0, 0, 0}, both, NULL, 0);
}

#define REAL(name) \
  static typeof(name) *real; \
  if (real == NULL) real = (typeof(name) *)dlsym(RTLD_NEXT, #name)

/* ---- names */

static int open_and_tell(int (*real)(const char *, int, ...), const char *path, int flags, mode_t mode) {
  struct stat status;
  if (!is_below(path) || (flags & (O_CREAT | O_TRUNC)) == 0) return real(path, flags, mode);
  int was_there = stat(path, &status) == 0;
  int file = real(path, flags, mode);
  if (file < 0 || fstat(file, &status) != 0) return file;
  if (!was_there) tell_name(CREATE, path, status.st_ino);
  else if (flags & O_TRUNC) tell((struct event){TRUNCATE, 0, status.st_ino, 0, 0}, NULL, NULL, 0);
  return file;
}

#define OPEN(name) \
  int name(const char *path, int flags, ...) { \
    REAL(name); \
    va_list more; \
    va_start(more, flags); \
    mode_t mode = flags & O_CREAT ? va_arg(more, mode_t) : 0; \
    va_end(more); \
    return open_and_tell(real, path, flags, mode); \
  }
OPEN(open)
OPEN(open64)

int mkdir(const char *path, mode_t mode) {
  REAL(mkdir);
  struct stat status;
  int result = real(path, mode);
  if (result == 0 && is_below(path) && stat(path, &status) == 0) tell_name(MKDIR, path, status.st_ino);
  return result;
}

/* A socket has a name, too. */
int bind(int socket, const struct sockaddr *address, socklen_t bytes) {
  REAL(bind);
  struct stat status;
  const char *path = ((const struct sockaddr_un *)address)->sun_path;
  int result = real(socket, address, bytes);
  if (result == 0 && address->sa_family == AF_UNIX && is_below(path) && stat(path, &status) == 0) {
    tell_name(CREATE, path, status.st_ino);
  }
  return result;
}

int link(const char *from, const char *to) {
  REAL(link);
  int result = real(from, to);
  if (result == 0 && is_below(to)) tell_names(LINK, from, to);
  return result;
}

int rename(const char *from, const char *to) {
  REAL(rename);
  int result = real(from, to);
  if (result == 0 && is_below(to)) tell_names(RENAME, from, to);
  return result;
}

#define REMOVER(name) \
  int name(const char *path) { \
    REAL(name); \
    int result = real(path); \
    if (result == 0 && is_below(path)) tell_name(REMOVE, path, 0); \
    return result; \
  }
REMOVER(unlink)
REMOVER(rmdir)
/* `rmSync` calls the C++ library, which uses these two. */
REMOVER(remove)

int unlinkat(int folder, const char *name, int flags) {
  REAL(unlinkat);
  char link[64], path[2 * PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", folder);
  ssize_t length = name[0] == '/' ? -1 : readlink(link, path, PATH_MAX - 1);
  if (length < 0) snprintf(path, PATH_MAX, "%s", name);
  else snprintf(path + length, PATH_MAX, "/%s", name);
  int result = real(folder, name, flags);
  if (result == 0 && is_below(path)) tell_name(REMOVE, path, 0);
  return result;
}

/* ---- content */

static int flush(int file, uint64_t inode, int (*real)(int)) {
  unsigned number = atomic_fetch_add(&flushes, 1) + 1;
  uint64_t id = ((uint64_t)getpid() << 32) | number;
  unsigned drawn = (number + seed) * 2654435761u;
  tell((struct event){FLUSH, 0, inode, id, 0}, NULL, NULL, 0);
  int has_failed = fails > 0 && (drawn >> 8) % fails == 0;
  int result = has_failed ? -1 : real(file);
  if (has_failed) errno = EIO;
  tell((struct event){result == 0 ? FLUSHED : FAILED, 0, inode, id, 0}, NULL, NULL, 0);
  return result;
}

#define FLUSHER(name) \
  int name(int file) { \
    REAL(name); \
    uint64_t inode; \
    return is_watched(file, &inode) ? flush(file, inode, real) : real(file); \
  }
FLUSHER(fsync)
FLUSHER(fdatasync)

static int is_written(int file) { return 0; }

/* What was written to a file below the root; and flushed, if it was opened so that each write is. */
static ssize_t wrote(int file, const struct iovec *parts, int count, off_t at, ssize_t written) {
  uint64_t inode;
  if (written <= 0) return written;
  if (file == STDOUT_FILENO && log_file >= 0) {
    tell((struct event){SAID, 0, 0, 0, written}, NULL, parts, count);
    return written;
  }
  if (!is_watched(file, &inode)) return written;
  tell((struct event){WRITE, 0, inode, at, written}, NULL, parts, count);
  if ((fcntl(file, F_GETFL) & O_DSYNC) && flush(file, inode, is_written) != 0) return -1;
  return written;
}

ssize_t pwrite64(int file, const void *data, size_t bytes, off64_t at) {
  REAL(pwrite64);
  struct iovec part = {(void *)data, bytes};
  return wrote(file, &part, 1, at, real(file, data, bytes, at));
}

ssize_t pwrite(int file, const void *data, size_t bytes, off_t at) { return pwrite64(file, data, bytes, at); }

ssize_t pwritev64(int file, const struct iovec *parts, int count, off64_t at) {
  REAL(pwritev64);
  return wrote(file, parts, count, at, real(file, parts, count, at));
}

ssize_t pwritev(int file, const struct iovec *parts, int count, off_t at) { return pwritev64(file, parts, count, at); }

/* Where a write without a place begins: nobody else moves the descriptor meanwhile. */
ssize_t writev(int file, const struct iovec *parts, int count) {
  REAL(writev);
  off_t at = lseek(file, 0, SEEK_CUR);
  return wrote(file, parts, count, at, real(file, parts, count));
}

ssize_t write(int file, const void *data, size_t bytes) {
  REAL(write);
  struct iovec part = {(void *)data, bytes};
  off_t at = lseek(file, 0, SEEK_CUR);
  return wrote(file, &part, 1, at, real(file, data, bytes));
}

int ftruncate64(int file, off64_t length) {
  REAL(ftruncate64);
  uint64_t inode;
  int result = real(file, length);
  if (result == 0 && is_watched(file, &inode)) tell((struct event){TRUNCATE, 0, inode, length, 0}, NULL, NULL, 0);
  return result;
}

int ftruncate(int file, off_t length) { return ftruncate64(file, length); }
