/** What the preloaded library and `lockstep.ts` tell each other. */

/** A record is three 64-bit integers: its kind, and two values. */
export const RECORD_BYTES = 24;

export const RecordKind = {
  /** From a new process: its pid. */
  hello: 1,
  /** The pid of the sender's new child. */
  forked: 2,
  /** The pid of the process that the sender has signalled. */
  signalled: 3,
  /** When the sender needs a turn at the latest, or 0; and its CPU time so far. Both are in microseconds. */
  idle: 4,
  /** The sender has found the buffer of a connection full. */
  blocked: 5,
  /** To a parent: the pid of a child that is exiting. */
  reap: 6,
  /** To an idle process: the time in microseconds. */
  turn: 7,
  /** To an idle process: a signal that it gets in its next turn. */
  signal: 8,
  /** The sender begins work that takes virtual time: an index into `DELAYS`. Its next turn ends that work. */
  delayed: 9,
  /** The address of the semaphore for which the sender waits. */
  waits: 10,
  /** The address of a semaphore that the sender has raised. */
  posted: 11,
  /** The inode of a log file, and the offset of the first byte that a write changes. */
  wrote: 12,
  /** The inode of a log file that is now durable. */
  synced: 13,
  /** A setting of the sender's session has changed: an index into `KEEP_ALIVE_SETTINGS`, and the value. */
  configured: 14,
  /** The library has kept the sender from reaching the real world. */
  refused: 15,
} as const;

/** The sync of the log, the work before a commit, and that between two statements of one request. */
export const DELAYS = ["sync", "commit", "work"] as const;
export type Delay = (typeof DELAYS)[number];

/** The names of both Postgres's settings and its variables. */
export const KEEP_ALIVE_SETTINGS = [
  "tcp_keepalives_idle",
  "tcp_keepalives_interval",
  "tcp_keepalives_count",
  "tcp_user_timeout",
] as const;
/** Those that a session has set. */
export type SessionSettings = Readonly<Partial<Record<(typeof KEEP_ALIVE_SETTINGS)[number], number>>>;

/** The pid of the main process. It exceeds Linux's limit, so a virtual pid never names a real process. */
export const FIRST_PID = 5_000_000;
