import { setTimeout as delay } from "node:timers/promises";

import { hasMark } from "./marks.ts";
import { listProcesses, type ProcessRow } from "./process-table.ts";

/** What is known about the processes of a command. It is plain data, because the guard gets a copy. */
export interface Family {
  readonly mark: string;
  /** The process that started the command, and its guard. They may have the mark too. */
  readonly spared: readonly number[];
  /** Start times by process id; null until the process has been seen. */
  readonly members: Readonly<Record<number, string | null>>;
  /** Process groups and sessions that members have founded. They outlive their founders. */
  readonly groups: readonly number[];
}

/** Stopping a process that is not ours to stop fails, and it may go on forking for ever. */
const FREEZE_ROUNDS_MAX = 20;
const KILL_PAUSE_MS_MAX = 1_000;

/**
 * Returns the family as it is in `table`: the members that still run, and all processes that have
 * the mark, descend from a member, or are in a group or session that a member has founded.
 */
export function findFamily(
  known: Family,
  table: readonly ProcessRow[],
  isMarked: (pid: number) => boolean = () => false,
): Family {
  const members: Record<number, string> = {};
  const isKnown = ({ pid, started }: ProcessRow): boolean => [null, started].includes(known.members[pid] as string);
  // The system reuses the id of a group only after the group has ended.
  const groups = new Set([...known.groups, ...Object.keys(known.members).map(Number)]);
  for (const row of table) if (!isKnown(row)) groups.delete(row.pid);

  const others = table.filter(({ pid }) => !known.spared.includes(pid));
  let found = others.filter((row) => isKnown(row) || isMarked(row.pid));
  do {
    for (const { pid, started } of found) {
      members[pid] = started;
      groups.add(pid);
    }
    found = others.filter(
      ({ pid, parent, group, session }) =>
        !(pid in members) && (parent in members || groups.has(group) || groups.has(session)),
    );
  } while (found.length > 0);

  const inUse = new Set(table.flatMap(({ group, session }) => [group, session]));
  return { ...known, members, groups: [...groups].filter((group) => inUse.has(group)) };
}

/** The processes of a command, followed over time. */
export class ProcessFamily {
  #known: Family;
  readonly #report: (text: string) => void;
  #isBlind = false;

  constructor(known: Family, report: (text: string) => void) {
    this.#known = known;
    this.#report = report;
  }

  get known(): Family {
    return this.#known;
  }

  /** Notes the present descendants, so that they remain members after their parents have ended. */
  follow(): void {
    this.#find(false);
  }

  signal(signal: NodeJS.Signals): void {
    for (const pid of this.#find(true)) send(pid, signal);
  }

  /** Resolves when no member is left. */
  async kill(): Promise<void> {
    for (let pauseMs = 1; ; pauseMs = Math.min(2 * pauseMs, KILL_PAUSE_MS_MAX)) {
      const pids = this.#freeze();
      if (pids.length === 0) return;
      for (const pid of pids) send(pid, "SIGKILL");
      if (pauseMs < KILL_PAUSE_MS_MAX && 2 * pauseMs >= KILL_PAUSE_MS_MAX)
        this.#report(`process ${pids.join(", ")} of the command survives SIGKILL, perhaps as another user: end it`);
      await delay(pauseMs);
    }
  }

  /** Stops all members. A member that is killed while it forks would leave an unknown orphan. */
  #freeze(): readonly number[] {
    const stopped = new Set<number>();
    for (let round = 1; ; round++) {
      // Reading the marks takes longest, so the known members are stopped first.
      const pids = this.#find(round > 1);
      const running = pids.filter((pid) => !stopped.has(pid));
      if ((round > 1 && running.length === 0) || round === FREEZE_ROUNDS_MAX) return pids;
      for (const pid of running) {
        send(pid, "SIGSTOP");
        stopped.add(pid);
      }
    }
  }

  /** Returns the arguments of kill(2) that reach all members. */
  #find(readsMarks: boolean): readonly number[] {
    const { mark, members, groups } = this.#known;
    try {
      this.#known = findFamily(this.#known, listProcesses(), (pid) => readsMarks && hasMark(pid, mark));
      this.#isBlind = false;
      return Object.keys(this.#known.members).map(Number);
    } catch (error) {
      // A shortage of processes or descriptors must not keep the command alive.
      if (!this.#isBlind)
        this.#report(
          `neither /proc nor ps lists processes, so a process that leaves the command's group may outlive the lock: ${String(error).trim()}`,
        );
      this.#isBlind = true;
      const pids = new Set([...groups, ...Object.keys(members).map(Number)]);
      return [...pids].flatMap((pid) => (send(-pid, 0) ? [-pid] : pid in members && send(pid, 0) ? [pid] : []));
    }
  }
}

/** Returns whether the process exists. */
function send(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ESRCH" && code !== "EPERM") throw error;
    return code === "EPERM";
  }
}
