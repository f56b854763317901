/**
 * The part of the preloaded library that keeps a server from the real world, also during `setUp`.
 *
 * The server connects to nothing, looks up no name, starts no program, and changes no file outside of `QUORATE_FOLDER`.
 * Such a call fails with `EACCES`, and the first one that a statement has asked for is described in the file `QUORATE_REFUSAL`.
 *
 * A path is judged by its text. That is enough, because the folder has no symbolic link, and the server can create none.
 * This guards against accidents. It does not stop native code that makes its own system calls.
 */
export const FENCE_SOURCE: string = String.raw`
static char folder[PATH_MAX], refusal_path[PATH_MAX];
static int is_cwd_inside = 1;

/* The daemon and the state file of libuuid, which uuid-ossp uses. It tries them unasked, and works without them. */
static int is_optional(const char *path) {
  return strstr(path, "/run/uuidd/") != NULL || strstr(path, "/lib/libuuid/") != NULL;
}

/* Returns 0, for "not allowed". */
static int refuse(const char *verb, const char *object) {
  errno = EACCES;
  if (is_optional(object)) return 0;
  int file = syscall(SYS_openat, AT_FDCWD, refusal_path, O_WRONLY | O_CREAT | O_EXCL, 0600);
  if (file >= 0) {
    dprintf(file, "%s %.200s", verb, object);
    close(file);
  }
  report(REFUSED, 0, 0);
  errno = EACCES;
  return 0;
}

static int is_inside(const char *path) {
  if (strstr(path, "/../") != NULL || strncmp(path, "../", 3) == 0) return 0;
  if (path[0] != '/') return is_cwd_inside;
  size_t length = strlen(folder);
  return strncmp(path, folder, length) == 0 && (path[length] == '/' || path[length] == 0);
}

static int may_change(const char *path) {
  int is_harmless = strcmp(path, "/dev/null") == 0 || strcmp(path, "/proc/self/oom_score_adj") == 0;
  return is_harmless || is_inside(path) || refuse("write to", path);
}

static int may_open(const char *path, int flags) {
  return ((flags & O_ACCMODE) == O_RDONLY && !(flags & (O_CREAT | O_TRUNC))) || may_change(path);
}

static int may_open_stream(const char *path, const char *mode) {
  return strpbrk(mode, "wa+") == NULL || may_change(path);
}

static int refuse_address(const char *verb, const struct sockaddr *address, socklen_t size) {
  if (address->sa_family == AF_UNIX) return refuse(verb, ((struct sockaddr_un *)address)->sun_path);
  char host[64] = "", port[8] = "", text[80];
  getnameinfo(address, size, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV);
  snprintf(text, sizeof text, address->sa_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
  return refuse(verb, text);
}

/* Up to version 14, Postgres sends its statistics through a UDP socket that has any port, and is connected to itself. */
static int may_reach(int file, const struct sockaddr *address, socklen_t size) {
  struct sockaddr_storage own;
  socklen_t own_size = sizeof own;
  int is_own = getsockname(file, (struct sockaddr *)&own, &own_size) == 0 && own_size == size && memcmp(&own, address, size) == 0;
  return is_own || refuse_address("connect to", address, size);
}

static int may_bind(const struct sockaddr *address, socklen_t size) {
  if (address->sa_family == AF_UNIX) return may_change(((struct sockaddr_un *)address)->sun_path);
  /* IPv4 and IPv6 have the port at the same offset. */
  return runs_freely || ((struct sockaddr_in *)address)->sin_port == 0 || refuse_address("listen at", address, size);
}

/* Defines a function that calls the original if it is allowed. Its own name differs, because headers declare the original in many ways. */
#define GUARD(type, name, parameters, arguments, is_allowed, failure) \
  type guarded_##name parameters __asm__(#name); \
  type guarded_##name parameters { return (is_allowed) ? ((type(*) parameters)dlsym(RTLD_NEXT, #name))arguments : failure; }
#define GUARD_PATH(name, parameters, arguments) GUARD(int, name, parameters, arguments, may_change(path), -1)
#define GUARD_PROGRAM(type, name, parameters, arguments, failure) GUARD(type, name, parameters, arguments, refuse("run", program), failure)

GUARD_PATH(creat, (const char *path, mode_t mode), (path, mode))
GUARD_PATH(mkdir, (const char *path, mode_t mode), (path, mode))
GUARD_PATH(rmdir, (const char *path), (path))
GUARD_PATH(unlink, (const char *path), (path))
GUARD_PATH(remove, (const char *path), (path))
GUARD_PATH(truncate, (const char *path, off_t size), (path, size))
GUARD_PATH(truncate64, (const char *path, off64_t size), (path, size))
GUARD_PATH(chmod, (const char *path, mode_t mode), (path, mode))
GUARD_PATH(chown, (const char *path, uid_t user, gid_t group), (path, user, group))
GUARD_PATH(utime, (const char *path, const void *times), (path, times))
GUARD_PATH(mkstemp, (char *path), (path))
GUARD_PATH(mkstemp64, (char *path), (path))
GUARD_PATH(mkostemp, (char *path, int flags), (path, flags))
GUARD_PATH(mkostemp64, (char *path, int flags), (path, flags))
GUARD(int, rename, (const char *from, const char *to), (from, to), may_change(from) && may_change(to), -1)
GUARD(int, link, (const char *from, const char *to), (from, to), may_change(from) && may_change(to), -1)
GUARD(int, symlink, (const char *target, const char *path), (target, path), refuse("link to", target), -1)
GUARD(FILE *, freopen, (const char *path, const char *mode, FILE *stream), (path, mode, stream), path == NULL || may_open_stream(path, mode), NULL)

GUARD(int, connect, (int file, const struct sockaddr *to, socklen_t size), (file, to, size), may_reach(file, to, size), -1)
GUARD(int, bind, (int file, const struct sockaddr *at, socklen_t size), (file, at, size), may_bind(at, size), -1)
GUARD(ssize_t, sendto, (int file, const void *bytes, size_t count, int flags, const struct sockaddr *to, socklen_t size),
  (file, bytes, count, flags, to, size), to == NULL || may_reach(file, to, size), -1)

GUARD_PROGRAM(int, system, (const char *program), (program), -1)
GUARD_PROGRAM(FILE *, popen, (const char *program, const char *mode), (program, mode), NULL)
GUARD_PROGRAM(int, execv, (const char *program, char **values), (program, values), -1)
GUARD_PROGRAM(int, execvp, (const char *program, char **values), (program, values), -1)
GUARD_PROGRAM(int, execve, (const char *program, char **values, char **variables), (program, values, variables), -1)
GUARD_PROGRAM(int, posix_spawn, (pid_t *pid, const char *program, void *actions, void *options, char **values, char **variables),
  (pid, program, actions, options, values, variables), EACCES)

/* The resolver has its own sockets, which connect() above does not see. */
int getaddrinfo(const char *host, const char *service, const struct addrinfo *given, struct addrinfo **found) {
  int (*look_up)(const char *, const char *, const struct addrinfo *, struct addrinfo **) = dlsym(RTLD_NEXT, "getaddrinfo");
  struct addrinfo hints = given == NULL ? (struct addrinfo){ 0 } : *given;
  if (host == NULL || (hints.ai_flags & AI_NUMERICHOST)) return look_up(host, service, given, found);
  hints.ai_flags |= AI_NUMERICHOST;
  int result = look_up(strcmp(host, "localhost") == 0 ? "127.0.0.1" : host, service, &hints, found);
  if (result == EAI_NONAME) refuse("connect to", host);
  return result;
}

/* Postgres visits the folder of its program, and Redis goes wherever its setting dir says. */
int chdir(const char *path) {
  char cwd[PATH_MAX];
  if (syscall(SYS_chdir, path) != 0) return -1;
  is_cwd_inside = getcwd(cwd, sizeof cwd) != NULL && is_inside(cwd);
  return 0;
}
`;
