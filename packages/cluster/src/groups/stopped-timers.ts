/**
 * Starts the timers of keyed reducers again after a log has left version 6.
 *
 * That version refuses jobs which earlier and later ones accept, and a timer that throws stays off until the next
 * command for its room. The rooms may be on disk, so no single step can visit them all. Instead, the leader:
 * 1. asks for a page of the rooms whose state is due at some time, but whose timer is off;
 * 2. sends a command that computes their due times again, as any command for such a room would.
 *
 * Safety depends on nothing here, and a repetition does no harm. Nothing is stored: each process that has applied the
 * upgrade makes one pass when it leads the group.
 */
import { APP_MACHINE } from "@quorate/app";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { routerOf } from "@quorate/client";
import type { GroupReplica, Inspector, Replica } from "@quorate/log";
import { KEY_LIST_MAX, type RestartTimers, type StoppedTimersAnswer } from "@quorate/keyed";
import { type Caller, machinesOf, needsOf } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { MAIN_GROUP } from "@quorate/ranges";
import { type Duty, IDLE } from "../runtime/duty.ts";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";

const CHECK_MS = 1_000;
/** Leaves most of the time to the calls of users. */
const PAGE_PAUSE_MS = 10;
const TIME_LIMIT = { timeoutMs: 5_000 };

/** What is left to do in one group. */
interface Pass {
  readonly replica: Replica;
  readonly inspector: Inspector;
  /** By machine: the last room that was visited. */
  readonly cursors: Map<string, string>;
}

export class StoppedTimers implements NodePart {
  readonly #context: NodeContext;
  readonly #machines: readonly string[];
  readonly #passes = new Map<number, Pass>();
  readonly #duty: Duty;

  constructor(context: NodeContext) {
    this.#context = context;
    // The timer of a deployed room runs again by itself.
    this.#machines = context.machines
      .filter(
        (machine) => machine.sharding !== undefined && machine.name !== APP_MACHINE && needsOf(machine).timedEffects,
      )
      .map(({ name }) => name);
    this.#duty = context.duty("stopped timers", { round: () => this.#round(), wakeMs: CHECK_MS });
  }

  serve(replica: Replica, served: ServedReplica): ServedReplica {
    if (this.#machines.length === 0) return served;
    const inspector = (replica as GroupReplica).inspect(() => undefined);
    const cursors = new Map(this.#machines.map((name) => [name, ""]));
    this.#passes.set(replica.group, { replica, inspector, cursors });
    (replica as GroupReplica).followLeader(() => this.#duty.start());
    this.#duty.start();
    return served;
  }

  async #round(): Promise<number> {
    let pauseMs = IDLE;
    for (const [group, pass] of this.#passes) {
      const { error, leader } = pass.replica.state();
      if (error !== null) this.#passes.delete(group);
      else if (leader === this.#context.node) pauseMs = Math.min(pauseMs, await this.#advance(group, pass));
    }
    return pauseMs;
  }

  /** Returns the pause before the next page. */
  async #advance(group: number, { inspector: { composite }, cursors }: Pass): Promise<number> {
    if (composite === null || composite.versions.size === 0) return CHECK_MS;
    const log = machinesOf(composite);
    if (!log.rules.refusesLossyJobs) return CHECK_MS;
    const unfinished = [...cursors].filter(([name]) => log.find(name) !== undefined);
    if (!log.hasLeftStrictJobs || unfinished.length === 0) {
      this.#passes.delete(group);
      return IDLE;
    }
    const [machine, after = ""] = unfinished.find(([name]) => log.stops.find(name) === null) ?? [];
    if (machine === undefined) return CHECK_MS;
    const next = await this.#context.client.use(({ client }) =>
      restartPage(group === MAIN_GROUP ? client : routerOf(client).callerOf(group), machine, after),
    );
    if (next === null) cursors.delete(machine);
    else cursors.set(machine, next);
    return next === after ? CHECK_MS : PAGE_PAUSE_MS;
  }
}

/** Returns the next cursor; null after the last page. It stays the same if a transaction has reserved one of the rooms. */
async function restartPage(caller: Caller, machine: string, after: string): Promise<string | null> {
  const page = await caller.read(machine, encodeCbor({ kind: "stopped", after, limit: KEY_LIST_MAX }), TIME_LIMIT);
  const { keys, next } = decodeCbor(page.bytes) as StoppedTimersAnswer;
  if (keys.length === 0) return next;
  const command: RestartTimers = { restartTimers: keys };
  const reply = await caller.call(machine, encodeCbor(["", command]), TIME_LIMIT);
  return (decodeCbor(reply.bytes) as readonly string[]).length > 0 ? after : next;
}
