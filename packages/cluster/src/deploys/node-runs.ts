import {
  APP_MACHINE,
  type AppNode,
  CODE_MACHINE,
  type CodeMachineDefinition,
  nameRoom,
  type RoomRead,
  type Runner,
} from "@quorate/app";
import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import { type GroupReplica, random48Bits, type Replica } from "@quorate/log";
import { TIMER_DUE } from "@quorate/keyed";
import { findSettledNumber, type MachineFault, Reader } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { MAIN_GROUP } from "@quorate/ranges";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { CodeHealth } from "./code-health.ts";
import { findCalls, findLockChange, mayCarryCalls } from "./find-calls.ts";
import { GroupRuns, type GroupRunsContext } from "./group-runs.ts";
import { Guesses } from "./guesses.ts";
import { RoomReads } from "./room-reads.ts";
import { RunnerGate } from "./runner-gate.ts";
import { RunnerLoad } from "./runner-load.ts";
import { RUNNER_LIMITS, type RunnerLimits, RunnerPool } from "./runner-pool.ts";
import { passingRuns } from "../runtime/passing-runs.ts";

/** A decoded state takes several times its weight, and a runner also needs memory for its work. */
const GUESS_SHARE = 1 / 16;
/** A strong read waits this long for a timer that is due, and asks again so often. */
const TIMER_WAIT = { totalMs: 1_000, pollMs: 10 };
const HAND_OVER_PAUSE_MS = 60_000;

export interface NodeRunsContext extends NodeContext {
  readonly limits: Partial<RunnerLimits>;
  readonly onFault: (group: number, fault: MachineFault) => void;
  /** Hands over the leadership of these groups. */
  readonly handOver: (replicas: readonly Replica[]) => Promise<void>;
}

/** Runs the deployed code of a node in its runners: calls and timers where it leads, and reads everywhere. */
export class NodeRuns implements NodePart, Omit<AppNode, "onChange"> {
  readonly health: CodeHealth;
  readonly #context: NodeRunsContext;
  /** Null if the node does not allow deploys. */
  readonly #shared: GroupRunsContext | null = null;
  readonly #reads: RoomReads | null = null;
  readonly #groups = new Map<number, GroupRuns>();
  /** The groups whose jobs may begin at the end of this turn; null if nothing is planned for it. */
  #scheduled: Set<GroupRuns> | null = null;
  #handedOverMs = -Infinity;

  constructor(context: NodeRunsContext) {
    const health = (this.health = new CodeHealth(context));
    this.#context = context;
    const code = context.machines.find(({ name }) => name === CODE_MACHINE) as CodeMachineDefinition | undefined;
    if (code === undefined) return;
    const limits = { ...RUNNER_LIMITS, ...context.limits };
    const onLog = (key: string, text: string, kind: "log" | "warning"): void =>
      context.warn(
        kind === "log" ? "room-log" : "room-warning",
        `${key === "" ? "the application" : nameRoom(key)}: ${text}`,
      );
    let nonce = random48Bits(context.seed, "runs");
    this.#shared = {
      ...context,
      health,
      roomBytesMax: limits.roomBytesMax,
      pool: new RunnerPool({
        ...context,
        limits,
        start: code.startRunner,
        onLog,
        onLost: (why) => health.noteLoss(why),
        onStallsRecur: () => {
          health.noteRecurringStall();
          this.#handOver();
        },
      }),
      gate: new RunnerGate(context.clock, new RunnerLoad(context), () => this.#schedule()),
      guesses: new Guesses(GUESS_SHARE * limits.runnerBytesMax),
      nextNonce: () => ++nonce,
      schedule: (runs) => this.#schedule().add(runs),
      explainLack: (runner, why) => this.#explainLack(runner, why),
      onTimerFailed: (group, key, reason) => this.#reportFault(group, "advance", key, new Error(reason)),
    };
    this.#reads = new RoomReads({
      ...this.#shared,
      runsOf: (group) => this.#groups.get(group),
      wake: () => this.#schedule(),
      onQueryFailed: (group, key, reason) => this.#reportFault(group, "query", key, new Error(reason)),
    });
  }

  serve(replica: Replica, served: ServedReplica): ServedReplica {
    if (this.#shared === null) return served;
    const { group } = replica;
    const runs = new GroupRuns(this.#shared, replica as GroupReplica, served);
    this.#groups.set(group, runs);
    replica.followLeader(() => {
      if (replica.state().error === null) return;
      void runs.timers.duty.stop();
      if (this.#groups.get(group) === runs) this.#groups.delete(group);
    });
    return {
      ...served,
      submit: (request, releasedTo, machine, command, done) => {
        const settled = findSettledNumber(machine, command);
        if (settled !== 0) runs.abandon(request.session, settled);
        const found = findCalls(machine, command);
        if (found === "forged") {
          const error = new QuorateError("BAD_COMMAND", "a room takes calls, not their outcomes", {
            outcome: "not-applied",
          });
          return this.#context.clock.endOfTurn(() => done(error, undefined as never));
        }
        const change = found === null && runs.guesses.size > 0 ? findLockChange(machine, command) : null;
        if (change !== null)
          return runs.submitLockChange(
            change,
            (then) => served.submit(request, releasedTo, machine, command, then),
            done,
          );
        if (found === null || request.session === 0) return served.submit(request, releasedTo, machine, command, done);
        runs.submit({ request, releasedTo, machine, command, ...found }, done);
      },
      submitRun: passingRuns(served, ({ machine }) => !mayCarryCalls(machine)),
      read: (...read) =>
        read[2] === APP_MACHINE ? this.#readAfterTimer(served, read, Infinity) : served.read(...read),
    };
  }

  status(): StatusFields {
    return this.#shared === null ? {} : { ...this.health.status(), ...this.#shared.gate.status() };
  }

  async close(): Promise<void> {
    this.#shared?.pool.close();
  }

  /** Must be called when a deploy or a snapshot has come. It may be called within a step. */
  wake(): void {
    for (const { timers } of this.#groups.values()) timers.wake();
  }

  onTimer(group: number, dateMs: number): void {
    this.#groups.get(group)?.timers.noteTimer(dateMs);
  }

  tryToLoad(code: string): Promise<string> {
    return this.#shared!.pool.tryToLoad(code);
  }

  read(group: number, read: RoomRead): Promise<unknown> {
    return this.#reads!.read(group, read);
  }

  /** A timer may be postponed or stopped, so the read goes ahead after a while. */
  #readAfterTimer(served: ServedReplica, read: Parameters<ServedReplica["read"]>, endMs: number): void {
    const [level, minRevision, machine, query, done] = read;
    served.read(level, minRevision, machine, query, (error, reply) => {
      if (error !== TIMER_DUE) return done(error, reply);
      const { clock } = this.#context;
      const untilMs = Math.min(endMs, clock.nowMs() + TIMER_WAIT.totalMs);
      if (clock.nowMs() < untilMs)
        return void clock.after(TIMER_WAIT.pollMs, () => this.#readAfterTimer(served, read, untilMs));
      const despiteTimer = encodeCbor({ ...(decodeCbor(query) as object), ignoresTimer: true });
      Reader.of(query)?.waitFor(despiteTimer);
      served.read(level, minRevision, machine, despiteTimer, done);
    });
  }

  /** All groups of a turn share a batch. */
  #schedule(): Set<GroupRuns> {
    if (this.#scheduled !== null) return this.#scheduled;
    const groups = (this.#scheduled = new Set<GroupRuns>());
    const { clock, bugs } = this.#context;
    const dispatch = (): void => {
      const due = [...groups];
      groups.clear();
      for (const runs of due) bugs.guard("runs", () => runs.dispatch());
    };
    clock.endOfTurn(() => {
      // A job that has passed the gate in this turn must meet the earlier ones that have come back to it.
      dispatch();
      bugs.guard("runs", () => this.#reads!.enterNew());
      bugs.guard("runs", () => this.#shared!.gate.admit());
      this.#scheduled = null;
      dispatch();
      bugs.guard("runs", () => this.#shared!.pool.flush());
    });
    return groups;
  }

  /** A bundle that does not load is no result, because it may load on another node (deploy rule 24). */
  #explainLack({ failure }: Runner, why: string): QuorateError {
    const { node, signal } = this.#context;
    if (failure !== "" && !signal.aborted) {
      this.health.noteUnloadable(failure);
      this.#handOver();
    }
    return new QuorateError("OVERLOADED", `node ${node} cannot run the application now: ${why}`, {
      outcome: "not-applied",
    });
  }

  #handOver(): void {
    const { clock, bugs, replicas, handOver } = this.#context;
    if (clock.nowMs() < this.#handedOverMs + HAND_OVER_PAUSE_MS) return;
    this.#handedOverMs = clock.nowMs();
    bugs.guard("runs", () => handOver(replicas().filter(({ group }) => group !== MAIN_GROUP)));
  }

  #reportFault(group: number, during: MachineFault["during"], key: string, error: Error): void {
    const revision =
      this.#context
        .replicas()
        .find((each) => each.group === group)
        ?.state().revision ?? 0;
    this.#context.onFault(group, { machine: APP_MACHINE, during, revision, request: null, error, key });
  }
}
