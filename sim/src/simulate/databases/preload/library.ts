/**
 * The C library that each process of a database server loads by `LD_PRELOAD`. It is a string, so that every bundler keeps it.
 *
 * - It replaces what differs between two runs: clocks, alarms, random bytes, process ids, the usage of resources,
 *   and the addresses of jemalloc's heap.
 * - Where a process would wait, it reports `IDLE` to `lockstep.ts`, and sleeps until it gets a turn. It blocks all signals
 *   meanwhile, and its sender reports each signal, so a process runs only in its turns.
 * - The other files of this folder add its log, the hooks of Postgres, and a fence against the real world.
 *
 * Without `QUORATE_CONTROL`, as during `setUp`, processes run freely, and the date stands still unless they sleep.
 * Allocators read the clock before any constructor has run, so the library uses system calls in place of `dlsym`.
 */
import { FENCE_SOURCE } from "./fence.ts";
import { LOG_SOURCE } from "./log.ts";
import { POSTGRES_SOURCE } from "./postgres.ts";
import { DELAYS, FIRST_PID, RecordKind } from "./records.ts";

export const PRELOAD_SOURCE: string = String.raw`
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <netdb.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { ${Object.entries(RecordKind)
  .map(([name, kind]) => `${name.toUpperCase()} = ${kind}`)
  .join(", ")} };
enum { ${DELAYS.join(", ").toUpperCase()} };
enum { FIRST_PID = ${FIRST_PID}, PIDS_MAX = 1 << 20, NEVER = 0 };
struct record { int64_t kind, first, second; };

static int64_t now_us, alarm_us = NEVER;
static uint64_t seed, draws;
static int own_pid = FIRST_PID, forks, control = -1, runs_freely, statements_since_wait;
static struct sockaddr_un control_address = { AF_UNIX };
/* Shared by all processes, and indexed by the virtual pid. An entry is 0 once its process is reaped. */
static pid_t *real_pids;

static void hook_session(void), report_settings(void);

static pid_t real_pid_of(int64_t pid) {
  return pid >= FIRST_PID && pid < FIRST_PID + PIDS_MAX ? real_pids[pid - FIRST_PID] : 0;
}

/* ---- Turns ---- */

/* The simulator has closed the connection. A parent reaps its children, because a container may have no init that does. */
static void leave(void) {
  for (int index = 1; own_pid == FIRST_PID && index <= forks; index++)
    if (real_pids[index] != 0) syscall(SYS_kill, real_pids[index], SIGKILL);
  while (syscall(SYS_wait4, -1, NULL, 0, NULL) > 0) {}
  _exit(0);
}

static void report(int64_t kind, int64_t first, int64_t second) {
  struct record record = { kind, first, second };
  if (control >= 0 && send(control, &record, sizeof record, MSG_NOSIGNAL) < 0) leave();
}

static void join(void) {
  if (control_address.sun_path[0] == 0) return;
  if (control >= 0) close(control);
  control = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (syscall(SYS_connect, control, &control_address, sizeof control_address) != 0) leave();
  report(HELLO, own_pid, 0);
}

static int takes_turns(void) {
  return control >= 0 && syscall(SYS_gettid) == syscall(SYS_getpid);
}

static void await_turn(int64_t due_us) {
  sigset_t all, before;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &before);
  if (alarm_us != NEVER && (due_us == NEVER || alarm_us < due_us)) due_us = alarm_us;
  struct timespec cpu;
  syscall(SYS_clock_gettime, CLOCK_PROCESS_CPUTIME_ID, &cpu);
  report_settings();
  report(IDLE, due_us, cpu.tv_sec * 1000000 + cpu.tv_nsec / 1000);
  struct record record;
  do {
    if (recv(control, &record, sizeof record, MSG_WAITALL) != sizeof record) leave();
    /* Once the child is a zombie, its sockets are closed, and SIGCHLD is pending. */
    siginfo_t info;
    if (record.kind == REAP) waitid(P_PID, real_pid_of(record.first), &info, WEXITED | WNOWAIT);
    if (record.kind == SIGNAL) raise(record.first);
  } while (record.kind != TURN);
  now_us = record.first;
  if (alarm_us != NEVER && now_us >= alarm_us) {
    alarm_us = NEVER;
    raise(SIGALRM);
  }
  sigprocmask(SIG_SETMASK, &before, NULL);
}

static void take_time(int delay) {
  report(DELAYED, delay, 0);
  await_turn(NEVER);
}

static int is_awake(int tasks, const char *id) {
  char path[300], line[128] = "";
  snprintf(path, sizeof path, "%s/stat", id);
  int file = openat(tasks, path, O_RDONLY);
  if (file < 0) return 0;
  int has_line = read(file, line, sizeof line - 1) > 0;
  close(file);
  /* The state follows the name, which is in parentheses. */
  return has_line && strrchr(line, ')')[2] != 'S';
}

/* The kernel marks a thread as running before the call that wakes it returns, so no work that this thread has handed over is missed. */
static int has_busy_thread(void) {
  struct stat folder;
  /* The folder has two links, and one for each thread. */
  if (stat("/proc/self/task", &folder) != 0 || folder.st_nlink <= 3) return 0;
  /* opendir would allocate, and so change the statistics in Redis's INFO. */
  int tasks = openat(AT_FDCWD, "/proc/self/task", O_RDONLY), is_busy = 0;
  struct dirent64 entries[32];
  long size = syscall(SYS_getdents64, tasks, entries, sizeof entries);
  for (long offset = 0; offset < size && !is_busy;) {
    struct dirent64 *task = (struct dirent64 *)((char *)entries + offset);
    offset += task->d_reclen;
    if (atoi(task->d_name) != 0 && atoi(task->d_name) != syscall(SYS_gettid)) is_busy = is_awake(tasks, task->d_name);
  }
  close(tasks);
  return is_busy;
}

static void await_threads(void) {
  while (has_busy_thread()) syscall(SYS_sched_yield);
}

/* The result of a wait that has found no event after a turn. */
static int end_wait(int64_t due_us) {
  if (due_us != NEVER && now_us >= due_us) return 0;
  errno = EINTR;
  return -1;
}

/* A session that sleeps, or waits for an alarm, must see time pass. The timers of a main process must not move the date. */
static int wait_in_real_time(int set, struct epoll_event *events, int count_max, int64_t due_us) {
  int ends_by_alarm = alarm_us != NEVER && (due_us == NEVER || alarm_us < due_us);
  if (ends_by_alarm) due_us = alarm_us > now_us ? alarm_us : now_us;
  int count = epoll_pwait(set, events, count_max, due_us == NEVER ? -1 : (due_us - now_us) / 1000, NULL);
  if (count != 0 || own_pid == FIRST_PID) return count;
  now_us = due_us;
  if (!ends_by_alarm) return 0;
  alarm_us = NEVER;
  raise(SIGALRM);
  return end_wait(NEVER);
}

int epoll_wait(int set, struct epoll_event *events, int count_max, int timeout_ms) {
  int64_t due_us = timeout_ms < 0 ? NEVER : now_us + timeout_ms * 1000LL;
  if (!takes_turns()) return wait_in_real_time(set, events, count_max, due_us);
  /* Redis 8 answers FLUSHDB only when a thread has freed the keys. */
  await_threads();
  statements_since_wait = 0;
  int count = epoll_pwait(set, events, count_max, 0, NULL);
  if (count != 0 || timeout_ms == 0) return count;
  await_turn(due_us);
  count = epoll_pwait(set, events, count_max, 0, NULL);
  return count != 0 ? count : end_wait(due_us);
}

int epoll_ctl(int set, int operation, int file, struct epoll_event *event) {
  if (event != NULL && (event->events & EPOLLOUT)) report(BLOCKED, 0, 0);
  return syscall(SYS_epoll_ctl, set, operation, file, event);
}

int select(int size, fd_set *reads, fd_set *writes, fd_set *errors, struct timeval *timeout) {
  struct timespec length = { 0, 0 };
  if (timeout != NULL) length = (struct timespec){ timeout->tv_sec, timeout->tv_usec * 1000 };
  if (!takes_turns() || writes != NULL || errors != NULL)
    return pselect(size, reads, writes, errors, timeout == NULL ? NULL : &length, NULL);
  int64_t due_us = timeout == NULL ? NEVER : now_us + length.tv_sec * 1000000 + length.tv_nsec / 1000;
  for (int has_waited = 0;; has_waited = 1) {
    fd_set ready;
    FD_ZERO(&ready);
    if (reads != NULL) ready = *reads;
    int count = pselect(size, &ready, NULL, NULL, &(struct timespec){ 0, 0 }, NULL);
    if (count != 0 || has_waited) {
      if (reads != NULL) *reads = ready;
      return count != 0 ? count : end_wait(due_us);
    }
    await_turn(due_us);
  }
}

int nanosleep(const struct timespec *length, struct timespec *left) {
  if (!takes_turns()) return syscall(SYS_nanosleep, length, left);
  int64_t due_us = now_us + length->tv_sec * 1000000 + length->tv_nsec / 1000;
  while (now_us < due_us) await_turn(due_us);
  return 0;
}

/* ---- Time ---- */

int clock_gettime(clockid_t clock, struct timespec *now) {
  /* During setUp, Redis needs its timers, for example to finish an append-only file. */
  if (clock == CLOCK_MONOTONIC && runs_freely) return syscall(SYS_clock_gettime, clock, now);
  *now = (struct timespec){ now_us / 1000000, now_us % 1000000 * 1000 };
  return 0;
}

int gettimeofday(struct timeval *now, void *zone) {
  *now = (struct timeval){ now_us / 1000000, now_us % 1000000 };
  return 0;
}

time_t time(time_t *now) {
  if (now != NULL) *now = now_us / 1000000;
  return now_us / 1000000;
}

/* The servers use only alarms that do not repeat. */
int virtual_setitimer(int which, const struct itimerval *next, struct itimerval *last) __asm__("setitimer");
int virtual_setitimer(int which, const struct itimerval *next, struct itimerval *last) {
  int64_t us = next->it_value.tv_sec * 1000000LL + next->it_value.tv_usec;
  alarm_us = us == 0 ? NEVER : now_us + us;
  return 0;
}

/* ---- Processes ---- */

pid_t getpid(void) { return own_pid; }

pid_t fork(void) {
  pid_t (*real_fork)(void) = dlsym(RTLD_NEXT, "fork");
  if (own_pid != FIRST_PID || forks + 1 == PIDS_MAX) {
    errno = EAGAIN;
    return -1;
  }
  int index = ++forks;
  /* A child that a signal ends before its hello would count as running for ever. */
  sigset_t all, before;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &before);
  pid_t child = real_fork();
  if (child != 0) sigprocmask(SIG_SETMASK, &before, NULL);
  if (child < 0) return child;
  real_pids[index] = child == 0 ? syscall(SYS_getpid) : child;
  if (child > 0) {
    report(FORKED, FIRST_PID + index, 0);
    return FIRST_PID + index;
  }
  own_pid = FIRST_PID + index;
  alarm_us = NEVER;
  draws = 0;
  join();
  /* Beside another process, the child could meet a held spinlock, and sleep in one run only. */
  if (takes_turns()) {
    await_turn(now_us);
    hook_session();
  }
  sigprocmask(SIG_SETMASK, &before, NULL);
  return 0;
}

int kill(pid_t pid, int signal) {
  /* Postgres signals the process group of a session, which setsid would have created. */
  if (pid < 0) pid = -pid;
  if (real_pid_of(pid) == 0) {
    errno = ESRCH;
    return -1;
  }
  int result = syscall(SYS_kill, real_pid_of(pid), signal);
  if (result == 0 && signal != 0 && pid != own_pid) report(SIGNALLED, pid, 0);
  return result;
}

pid_t waitpid(pid_t pid, int *status, int options) {
  pid_t child, real_pid = real_pid_of(pid) != 0 ? real_pid_of(pid) : pid;
  /* A child needs a turn to exit. */
  int must_yield = takes_turns() && !(options & WNOHANG);
  while ((child = syscall(SYS_wait4, real_pid, status, options | (must_yield ? WNOHANG : 0), NULL)) == 0 && must_yield)
    await_turn(NEVER);
  for (int index = forks; child > 0 && index > 0; index--) {
    if (real_pids[index] != child) continue;
    real_pids[index] = 0;
    return FIRST_PID + index;
  }
  return child;
}

/* All processes stay in one group, so that one signal ends them. */
pid_t setsid(void) { return own_pid; }

/* A System V segment would outlive a killed server. This one goes with its last process. */
void *shmat(int segment, const void *address, int flags) {
  void *memory = (void *)syscall(SYS_shmat, segment, address, flags);
  if (memory != (void *)-1 && own_pid == FIRST_PID && forks == 0) shmctl(segment, IPC_RMID, NULL);
  return memory;
}

/* ---- Random bytes and statistics ---- */

/* The finalizer of SplitMix64. */
static uint64_t mix(uint64_t bits) {
  bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
  return bits ^ (bits >> 31);
}

/* OpenSSL's, behind all random values of Postgres. */
int RAND_bytes(unsigned char *bytes, int count) {
  for (int index = 0; index < count; index++) bytes[index] = mix(mix(mix(seed) + own_pid) + ++draws);
  return 1;
}

/* libuuid's, behind uuid_generate_v4(). */
void uuid_generate_random(unsigned char *bytes) {
  RAND_bytes(bytes, 16);
  bytes[6] = (bytes[6] & 0x0f) | 0x40;
  bytes[8] = (bytes[8] & 0x3f) | 0x80;
}

/* ---- The real world ---- */
${FENCE_SOURCE}
/* ---- The log ---- */
${LOG_SOURCE}
/* ---- The sessions of Postgres ---- */
${POSTGRES_SOURCE}
/* ---- Files and memory ---- */

/* Redis seeds its hash tables from this file. */
static FILE *open_stream(const char *function, const char *path, const char *mode) {
  static unsigned char bytes[256];
  FILE *(*real_open)(const char *, const char *) = dlsym(RTLD_NEXT, function);
  if (!may_open_stream(path, mode)) return NULL;
  /* A child of Redis measures its memory here, for INFO. */
  if (strcmp(path, "/proc/self/smaps") == 0) return real_open("/dev/null", mode);
  /* Valkey reads the processor's counter as its clock if this file has the flag constant_tsc. */
  if (strcmp(path, "/proc/cpuinfo") == 0) return real_open("/dev/null", mode);
  if (strcmp(path, "/dev/urandom") != 0) return real_open(path, mode);
  RAND_bytes(bytes, sizeof bytes);
  return fmemopen(bytes, sizeof bytes, "r");
}
FILE *virtual_fopen(const char *path, const char *mode) __asm__("fopen");
FILE *virtual_fopen(const char *path, const char *mode) { return open_stream("fopen", path, mode); }
FILE *virtual_fopen64(const char *path, const char *mode) __asm__("fopen64");
FILE *virtual_fopen64(const char *path, const char *mode) { return open_stream("fopen64", path, mode); }

/* The reply to Redis's INFO has the resident size from this file, and the CPU time. */
int virtual_open64(const char *path, int flags, mode_t mode) __asm__("open64");
int virtual_open64(const char *path, int flags, mode_t mode) {
  if (!may_open(path, flags)) return -1;
  int file = openat(AT_FDCWD, strcmp(path, "/proc/self/stat") == 0 ? "/dev/null" : path, flags, mode);
  note_opened(file, path);
  return file;
}
int virtual_open(const char *path, int flags, mode_t mode) __asm__("open");
int virtual_open(const char *path, int flags, mode_t mode) { return virtual_open64(path, flags, mode); }

/*
 * INFO also has the size of jemalloc's index, which grows by 2 MiB if the heap spans a multiple of 1 GiB. So the heap
 * begins at a fixed address, not at a random one. That is only a hint, which the kernel ignores if the place is taken.
 */
#ifdef __LP64__
void *virtual_mmap64(void *address, size_t size, int protection, int flags, int file, off_t offset) __asm__("mmap64");
void *virtual_mmap64(void *address, size_t size, int protection, int flags, int file, off_t offset) {
  static uintptr_t next = 1UL << 37;
  size_t page = getpagesize();
  if (address == NULL && (flags & MAP_ANONYMOUS) && (flags & MAP_PRIVATE))
    address = (void *)__atomic_fetch_add(&next, (size + page - 1) / page * page, __ATOMIC_RELAXED);
  return (void *)syscall(SYS_mmap, address, size, protection, flags, file, offset);
}
void *virtual_mmap(void *address, size_t size, int protection, int flags, int file, off_t offset) __asm__("mmap");
void *virtual_mmap(void *address, size_t size, int protection, int flags, int file, off_t offset) {
  return virtual_mmap64(address, size, protection, flags, file, offset);
}
#endif

int virtual_getrusage(int who, struct rusage *usage) __asm__("getrusage");
int virtual_getrusage(int who, struct rusage *usage) {
  memset(usage, 0, sizeof *usage);
  return 0;
}

__attribute__((constructor)) static void begin(void) {
  strncpy(folder, getenv("QUORATE_FOLDER"), sizeof folder - 1);
  strncpy(refusal_path, getenv("QUORATE_REFUSAL"), sizeof refusal_path - 1);
  strncpy(log_pattern, getenv("QUORATE_LOG"), sizeof log_pattern - 1);
  now_us = atoll(getenv("QUORATE_NOW_US"));
  seed = atoll(getenv("QUORATE_SEED"));
  real_pids = mmap(NULL, PIDS_MAX * sizeof *real_pids, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  real_pids[0] = syscall(SYS_getpid);
  const char *path = getenv("QUORATE_CONTROL");
  runs_freely = path == NULL;
  if (path != NULL) strncpy(control_address.sun_path, path, sizeof control_address.sun_path - 1);
  join();
}
`;
