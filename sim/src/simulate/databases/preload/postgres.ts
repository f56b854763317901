/**
 * The part of the preloaded library that lets the sessions of Postgres overlap, and reports their keep-alive settings.
 *
 * A session gives way to the others at three points:
 * - Between the statements of one request, such as those of a function or a trigger.
 * - Before it commits a change. Others can overtake it here, and a commit without a sync has a window too.
 * - While it syncs the log (`log.ts`). Other commits then wait for it.
 *
 * The first two use the hooks that Postgres has for extensions. They are found by name, so the compiler needs no headers.
 */
import { KEEP_ALIVE_SETTINGS } from "./records.ts";

export const POSTGRES_SOURCE: string = String.raw`
/* Only the first statements of a request may give way, or a long loop would take a turn for each round. */
enum { XACT_EVENT_PRE_COMMIT = 5, YIELDING_STATEMENTS_MAX = 8 };
static const char *setting_names[] = { ${KEEP_ALIVE_SETTINGS.map((name) => `"${name}"`).join(", ")} };
enum { SETTINGS = sizeof setting_names / sizeof *setting_names };

static int *settings[SETTINGS], reported_settings[SETTINGS];
static uint64_t statements;
static uint32_t (*find_transaction_id)(void);
static void (*start_executor)(void *query, int flags);

static void before_commit(int event, void *argument) {
  if (event == XACT_EVENT_PRE_COMMIT && find_transaction_id() != 0) take_time(COMMIT);
}

static void before_statement(void *query, int flags) {
  int earlier = statements_since_wait++;
  int is_drawn = mix(mix(mix(~seed) + own_pid) + ++statements) % 2;
  if (earlier > 0 && earlier < YIELDING_STATEMENTS_MAX && is_drawn) take_time(WORK);
  start_executor(query, flags);
}

/* For each child of the main process. A child of Redis has none of these names. */
static void hook_session(void) {
  void (*register_callback)(void (*)(int, void *), void *) = dlsym(RTLD_DEFAULT, "RegisterXactCallback");
  if (register_callback == NULL) return;
  find_transaction_id = dlsym(RTLD_DEFAULT, "GetTopTransactionIdIfAny");
  register_callback(before_commit, NULL);
  void **hook = dlsym(RTLD_DEFAULT, "ExecutorStart_hook");
  start_executor = *hook != NULL ? *hook : dlsym(RTLD_DEFAULT, "standard_ExecutorStart");
  *hook = before_statement;
  for (int index = 0; index < SETTINGS; index++) settings[index] = dlsym(RTLD_DEFAULT, setting_names[index]);
}

/* Postgres itself ignores them, because its real connection is a Unix socket. */
static void report_settings(void) {
  for (int index = 0; index < SETTINGS && settings[index] != NULL; index++) {
    if (*settings[index] == reported_settings[index]) continue;
    reported_settings[index] = *settings[index];
    report(CONFIGURED, index, *settings[index]);
  }
}

/* A session sleeps on its semaphore while another one holds a lightweight lock, such as that of the log. */
int sem_wait(sem_t *semaphore) {
  if (!takes_turns()) return ((int (*)(sem_t *))dlsym(RTLD_NEXT, "sem_wait"))(semaphore);
  while (sem_trywait(semaphore) != 0) {
    report(WAITS, (intptr_t)semaphore, 0);
    await_turn(NEVER);
  }
  return 0;
}

int sem_post(sem_t *semaphore) {
  report(POSTED, (intptr_t)semaphore, 0);
  return ((int (*)(sem_t *))dlsym(RTLD_NEXT, "sem_post"))(semaphore);
}
`;
