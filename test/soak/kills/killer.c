/*
 * Kills a process with SIGKILL just before its n-th mutating file operation below some folders, counted over all its threads.
 * It is loaded before the C library (LD_PRELOAD), so it sees LMDB's calls as well as Node's. Environment:
 *
 *     KILL_ROOTS         the folders, separated by colons, without symbolic links
 *     KILL_AT            n, from 1 on. 0: never
 *     KILL_LOG           the file that gets a line for each operation, including the one that is prevented
 *     KILL_PARENT        the id of the process's parent. The processes that it starts itself are left alone
 *     KILL_AFTER_OUTPUT  if set, counting begins with the first write to stdout
 *     KILL_NETWORK       if set, each write to a TCP socket counts too
 *
 * Flushes do not count: a kill leaves the same files before and after one. Writes through a memory map are not seen.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

static const char *roots;
static int log_file = -1;
static unsigned kill_at;
static atomic_uint operations;
static atomic_int is_counting;
static int counts_network;

__attribute__((constructor)) static void begin(void) {
  const char *parent = getenv("KILL_PARENT");
  if (parent == NULL || atoi(parent) != getppid()) return;
  roots = strdup(getenv("KILL_ROOTS"));
  kill_at = atoi(getenv("KILL_AT"));
  log_file = syscall(SYS_openat, AT_FDCWD, getenv("KILL_LOG"), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666);
  is_counting = getenv("KILL_AFTER_OUTPUT") == NULL;
  counts_network = getenv("KILL_NETWORK") != NULL;
}

static int is_below(const char *path) {
  for (const char *root = roots; *root != 0;) {
    size_t bytes = strcspn(root, ":");
    if (strncmp(path, root, bytes) == 0 && (path[bytes] == '/' || path[bytes] == 0)) return 1;
    root += bytes + (root[bytes] == ':');
  }
  return 0;
}

static void count(const char *operation, const char *path) {
  char line[2 * PATH_MAX + 32];
  unsigned number = atomic_fetch_add(&operations, 1) + 1;
  /* Another thread is about to kill the process. */
  while (kill_at > 0 && number > kill_at) pause();
  syscall(SYS_write, log_file, line, snprintf(line, sizeof line, "%s %s\n", operation, path));
  if (number != kill_at) return;
  kill(getpid(), SIGKILL);
  for (;;) pause();
}

/* The path may be relative, or lead through a link such as /proc/self/fd/7. Its last part need not exist. */
static void on_path(const char *operation, const char *path) {
  char folder[PATH_MAX], resolved[2 * PATH_MAX];
  if (log_file < 0 || !is_counting || path[0] == 0) return;
  int kept = errno;
  const char *slash = strrchr(path, '/');
  snprintf(folder, sizeof folder, "%.*s", slash ? (int)(slash - path) + 1 : 1, slash ? path : ".");
  if (realpath(folder, resolved) != NULL) {
    snprintf(resolved + strlen(resolved), PATH_MAX, "/%s", slash ? slash + 1 : path);
    if (is_below(resolved)) count(operation, resolved);
  }
  errno = kept;
}

static int is_network(int file) {
  int domain;
  socklen_t bytes = sizeof domain;
  return getsockopt(file, SOL_SOCKET, SO_DOMAIN, &domain, &bytes) == 0 && (domain == AF_INET || domain == AF_INET6);
}

static void on_file(const char *operation, int file) {
  char link[64], path[PATH_MAX];
  if (file == STDOUT_FILENO) is_counting = 1;
  if (log_file < 0 || !is_counting) return;
  int kept = errno;
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  ssize_t bytes = readlink(link, path, sizeof path - 1);
  path[bytes > 0 ? bytes : 0] = 0;
  if (is_below(path)) count(operation, path);
  else if (counts_network && is_network(file)) count("send", "network");
  errno = kept;
}

#define REAL(name) \
  static typeof(name) *real; \
  if (real == NULL) real = (typeof(name) *)dlsym(RTLD_NEXT, #name)

#define OPEN(name) \
  int name(const char *path, int flags, ...) { \
    REAL(name); \
    va_list more; \
    va_start(more, flags); \
    mode_t mode = flags & O_CREAT ? va_arg(more, mode_t) : 0; \
    va_end(more); \
    if (flags & O_TRUNC || (flags & O_CREAT && access(path, F_OK) != 0)) on_path("create", path); \
    return real(path, flags, mode); \
  }
OPEN(open)
OPEN(open64)

#define WRAP(result, name, parameters, arguments, before) \
  result name parameters { \
    REAL(name); \
    before; \
    return real arguments; \
  }
WRAP(int, mkdir, (const char *path, mode_t mode), (path, mode), on_path("mkdir", path))
WRAP(int, rmdir, (const char *path), (path), on_path("rmdir", path))
WRAP(int, unlink, (const char *path), (path), on_path("unlink", path))
/* `rmSync` calls the C++ library, which uses these two. */
WRAP(int, remove, (const char *path), (path), on_path("unlink", path))
WRAP(int, unlinkat, (int folder, const char *name, int flags), (folder, name, flags),
     if (folder == AT_FDCWD) on_path("unlink", name); else on_file("unlink", folder))
WRAP(int, link, (const char *from, const char *to), (from, to), on_path("link", to))
WRAP(int, symlink, (const char *from, const char *to), (from, to), on_path("symlink", to))
WRAP(int, rename, (const char *from, const char *to), (from, to), on_path("rename", to))
WRAP(int, chown, (const char *path, uid_t user, gid_t group), (path, user, group), on_path("chown", path))
WRAP(int, lchown, (const char *path, uid_t user, gid_t group), (path, user, group), on_path("chown", path))
WRAP(int, bind, (int socket, const struct sockaddr *address, socklen_t bytes), (socket, address, bytes),
     if (address->sa_family == AF_UNIX) on_path("bind", ((const struct sockaddr_un *)address)->sun_path))
WRAP(int, ftruncate, (int file, off_t length), (file, length), on_file("truncate", file))
WRAP(int, ftruncate64, (int file, off64_t length), (file, length), on_file("truncate", file))
WRAP(ssize_t, write, (int file, const void *data, size_t bytes), (file, data, bytes), on_file("write", file))
WRAP(ssize_t, writev, (int file, const struct iovec *parts, int n), (file, parts, n), on_file("write", file))
WRAP(ssize_t, pwrite, (int file, const void *data, size_t bytes, off_t at), (file, data, bytes, at), on_file("write", file))
WRAP(ssize_t, pwrite64, (int file, const void *data, size_t bytes, off64_t at), (file, data, bytes, at), on_file("write", file))
WRAP(ssize_t, pwritev, (int file, const struct iovec *parts, int n, off_t at), (file, parts, n, at), on_file("write", file))
WRAP(ssize_t, pwritev64, (int file, const struct iovec *parts, int n, off64_t at), (file, parts, n, at), on_file("write", file))
