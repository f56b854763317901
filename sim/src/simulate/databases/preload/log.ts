/**
 * The part of the preloaded library that follows the server's log: the files whose paths match `QUORATE_LOG`.
 *
 * No sync reaches the real disk. A sync of the log takes virtual time, unless a background thread does it. Writes and
 * syncs of the log are reported, so that a power cut can lose the unsynced bytes.
 */
export const LOG_SOURCE: string = String.raw`
enum { FILES_MAX = 1 << 16, PAGE_BYTES = 8192 };
static char log_pattern[64], log_files[FILES_MAX];

static int is_log(int file) { return file >= 0 && file < FILES_MAX && log_files[file]; }

static void note_opened(int file, const char *path) {
  if (file >= 0 && file < FILES_MAX) log_files[file] = control >= 0 && fnmatch(log_pattern, path, 0) == 0;
}

int close(int file) {
  if (is_log(file)) log_files[file] = 0;
  return syscall(SYS_close, file);
}

static struct stat stat_of(int file) {
  struct stat status = { 0 };
  fstat(file, &status);
  return status;
}

/* Redis appends. */
ssize_t write(int file, const void *bytes, size_t count) {
  if (is_log(file)) {
    /* Otherwise a sync in the background would cover these bytes in some runs only. */
    await_threads();
    struct stat status = stat_of(file);
    report(WROTE, status.st_ino, status.st_size);
  }
  return syscall(SYS_write, file, bytes, count);
}

/* Postgres writes whole pages, and the first one may begin with records that are durable already. */
ssize_t virtual_pwrite64(int file, const char *bytes, size_t count, off64_t offset) __asm__("pwrite64");
ssize_t virtual_pwrite64(int file, const char *bytes, size_t count, off64_t offset) {
  if (is_log(file)) {
    char old[PAGE_BYTES];
    ssize_t same = 0, size = pread64(file, old, count < sizeof old ? count : sizeof old, offset);
    while (same < size && old[same] == bytes[same]) same++;
    report(WROTE, stat_of(file).st_ino, offset + same);
  }
  return pwritev64(file, &(struct iovec){ (void *)bytes, count }, 1, offset);
}
ssize_t virtual_pwrite(int file, const char *bytes, size_t count, off_t offset) __asm__("pwrite");
ssize_t virtual_pwrite(int file, const char *bytes, size_t count, off_t offset) {
  return virtual_pwrite64(file, bytes, count, offset);
}

int fsync(int file) {
  if (is_log(file)) report(SYNCED, stat_of(file).st_ino, 0);
  return 0;
}

int fdatasync(int file) {
  if (is_log(file) && takes_turns()) take_time(SYNC);
  return fsync(file);
}

int syncfs(int file) { return 0; }
int sync_file_range(int file, off64_t offset, off64_t count, unsigned flags) { return 0; }
`;
