import { APP_MACHINE } from "@quorate/app";
import { backoffMs, type Code, decodeWithMaps, hasCode, Knob, QuorateError } from "@quorate/base";
import { pause, routerOf } from "@quorate/client";
import type { Replica } from "@quorate/log";
import {
  type Backlog,
  channelNameOf,
  type Delivery,
  EFFECTS_MACHINE,
  effectsAddress,
  type EffectsAnswer,
  effectsAnswers,
  effectsCommands,
  effectsQueries,
  type EffectsResult,
  effectsResults,
  type Failure,
  type PendingEffect,
  routingKeyOfTarget,
  waitingLaneOf,
} from "@quorate/keyed";
import {
  type Caller,
  clipReason,
  LOG,
  type MachineDefinition,
  QUEUE,
  REVISION_JUMP,
  routeOf,
  type Shape,
} from "@quorate/machine";
import { must } from "@quorate/paxos";
import { ALL_KEYS, KEYSPACE_MACHINE, type Span } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { unlessBug } from "../runtime/bugs.ts";
import { type Duty, IDLE } from "../runtime/duty.ts";
import { callEffects, queryEffects } from "../runtime/group-calls.ts";
import type { NodeContext } from "../runtime/node-context.ts";
import { readLocally } from "../runtime/read-locally.ts";
import type { StandbyCheck } from "../standby/standby-check.ts";
import { hasStandby, waitForStandby } from "../standby/wait-for-standby.ts";
import { Lanes } from "./lanes.ts";
import { LogDeliveries } from "./log-deliveries.ts";
import { type LongExchanges, slowdownMs } from "./long-exchanges.ts";

const NO_BACKLOG = { pending: 0, failed: 0 };
const CALL = { timeoutMs: 5_000 };
/** One look starts this many fresh channels, and as many failed ones. */
const LOOK_CHANNELS = new Knob("effects.lookChannels", 64);
const LATER_MS = 100;
/** A barrier counts as failed after this many looks, so that it does not keep its place for ever. */
const BARRIER_POLLS_MAX = 50;
const FORGET_MS = new Knob("effects.forgetMs", 2_000);
/** So many receipts of finished effects are deleted without delay. */
const PILE_RECEIPTS = new Knob("effects.pileReceipts", 1_000);
/** Errors of the target itself. Any other means that it was not reached. */
const REFUSALS: ReadonlySet<Code> = new Set<Code>([
  "BAD_COMMAND",
  "MACHINE_FAULT",
  "REFUSED",
  "TOO_LARGE",
  "UNKNOWN_MACHINE",
]);
const PAUSE_MS_MIN = 1_000;
const REFUSED_PAUSE_MS_MAX = 300_000;
const UNREACHED_PAUSE_MS_MAX = 4_000;
/** A wait for space is ordinary back pressure. It is reported only after this many attempts, or about 6 s. */
const QUIET_FAILURES = 6;
/** An effect that the target's replicas had to skip may block them again, so it waits for an operator. */
const SKIPPED: Omit<Failure, "id"> = {
  reason: "its step was skipped. Correct the target and retry it, after a minute at the earliest, or drop it",
  pauseMs: 100 * 365 * 86_400_000,
};
/** A deploy may correct the target at any time. The target turns the effect away for a minute. */
const SKIPPED_IN_APP: Omit<Failure, "id"> = { reason: "its step was skipped. Deploy a correction", pauseMs: 61_000 };

export interface CourierContext extends NodeContext {
  readonly standbyCheck: StandbyCheck;
  readonly longExchanges: LongExchanges;
  readonly onFailure: (group: number, effect: PendingEffect, reason: string) => void;
}

type Outcome = EffectsResult | QuorateError;
/** The first effects of a channel. They have no backlog in a log without budgets. */
type Run = readonly (PendingEffect & { readonly backlog?: Backlog | undefined })[];

/** Delivers the effects of one group while this node leads it. It remembers nothing that safety depends on. */
export class Courier {
  /** As last seen; 0 unless this node leads. */
  backlog: Pick<EffectsAnswer, "pending" | "failed"> = NO_BACKLOG;
  readonly duty: Duty;
  readonly #context: CourierContext;
  readonly #replica: Replica;
  readonly #lanes = new Lanes();
  readonly #logs: LogDeliveries;
  #leads: boolean;

  constructor(context: CourierContext, replica: Replica) {
    this.#context = context;
    this.#replica = replica;
    this.#logs = new LogDeliveries(replica, CALL);
    this.duty = context.duty("courier", { round: () => this.#look() });
    this.#leads = replica.state().leader === context.node;
    replica.followLeader((leader) => {
      this.#leads = leader === context.node;
      this.backlog = NO_BACKLOG;
      this.duty.wake();
    });
  }

  /** Why the effects are delayed, other than by the failure of one; empty if they are not. */
  get problem(): string {
    const { problem } = this.duty;
    return problem === "" || !this.#leads ? "" : `the effects of group ${this.#replica.group} are delayed: ${problem}`;
  }

  /** May be called within a step. */
  wake(): void {
    if (this.#leads) this.duty.wake();
  }

  async #look(): Promise<number> {
    if (!this.#leads) return IDLE;
    const query = effectsQueries.encode({ kind: "next", limit: LOOK_CHANNELS.value, ...this.#lanes.exclusions() });
    try {
      const { bytes, revision } = await readLocally(this.#replica, EFFECTS_MACHINE, query);
      if (this.#leads && !this.duty.isStopped) this.#begin(effectsAnswers.decode(bytes), revision);
    } catch (error) {
      const { error: stopped, versions } = this.#replica.state();
      if (stopped === null && versions.has(EFFECTS_MACHINE)) throw error;
      unlessBug(error);
      this.backlog = NO_BACKLOG;
    }
    return IDLE;
  }

  #begin({ pending, failed, sources, effects, backlogs }: EffectsAnswer, asOf: number): void {
    this.backlog = { pending, failed };
    const runs = new Map<string, Run>();
    for (const [index, effect] of effects.entries()) {
      const backlog = backlogs?.[index];
      if (backlog !== undefined) this.#context.longExchanges.note(effect, backlog);
      const channel = channelNameOf(effect);
      runs.set(channel, [...(runs.get(channel) ?? []), { ...effect, backlog }]);
    }
    for (const [channel, run] of runs) {
      if (this.#lanes.has(channel)) continue;
      this.#lanes.enter(run[0]!, waitingLaneOf(run[0]!) ?? { machine: routeOf(channel)[2], ...ALL_KEYS });
      // The log may have more.
      this.wake();
      this.#spawn(
        `deliver ${channel}`,
        0,
        (quorate) => this.#deliver(quorate, run, asOf),
        () => this.#lanes.leave(channel),
      );
    }
    for (const source of sources)
      this.#spawn(`forget ${source}`, FORGET_MS.value, (quorate) => this.#forget(quorate, source));
  }

  /** `work` returns false if it must pause. What it does not finish is still in the log, so the next look finds it. */
  #spawn(name: string, afterMs: number, work: (quorate: Quorate) => Promise<boolean>, onEnd?: () => void): void {
    const { clock, client, signal } = this.#context;
    const run = async (): Promise<void> => {
      if (afterMs > 0) await pause(clock, afterMs, signal);
      if (this.#leads && !(await client.use(work))) await pause(clock, LATER_MS, signal);
    };
    this.duty.spawn(name, run, () => {
      onEnd?.();
      this.duty.wake();
    });
  }

  /** Sends the first effects of a channel, and records how far it got. Returns false if it must pause. */
  async #deliver(quorate: Quorate, firsts: Run, asOf: number): Promise<boolean> {
    const { group } = this.#replica;
    const { clock } = this.#context;
    const run = cutRun(isAppend(firsts[0]!) ? await this.#logs.readChannel(firsts[0]!) : firsts);
    const { id, awaits } = run[0]!;
    const pauseMs = slowdownMs(run);
    if (pauseMs > 0) {
      await pause(clock, pauseMs);
      // An endless exchange is mostly in this pause, so an operator could not end it if a drop went unnoticed.
      if ((await queryEffects(quorate, group, { kind: "finished", ids: [id] }, CALL)).ids.length > 0) return true;
    }
    // A failover could otherwise keep an effect, and lose its cause (standby rule 12).
    await new Promise((resolve) => waitForStandby(clock, this.#replica, resolve));
    const sending = awaits === null ? this.#sendRun(quorate, run, asOf) : this.#await(quorate, run);
    const outcomes: readonly Outcome[] = await sending.catch((error: unknown) => [unlessBug(error)]);
    // The target applies an effect only after those before it.
    const doneCount = outcomes.lastIndexOf("done") + 1;
    const failure =
      doneCount === outcomes.length ? null : failureOf(run[doneCount]!, outcomes[doneCount]!, this.backlog.failed);
    if (doneCount === 0 && failure === null) return false;
    const doneTo = run[doneCount - 1]?.id ?? 0;
    if ((await callEffects(quorate, group, { kind: "settle", doneTo, failure }, CALL)) !== "done") return false;
    if (failure === null) return true;
    const failed = run[doneCount]!;
    const outcome = outcomes[doneCount]!;
    // The stop is in the log of each node already.
    if (!hasCode(outcome, "MACHINE_STOPPED") && (!mustWait(outcome) || failed.failures >= QUIET_FAILURES))
      this.#context.onFailure(group, failed, failure.reason);
    return true;
  }

  async #sendRun(quorate: Quorate, run: Run, asOf: number): Promise<Outcome[]> {
    const { group } = this.#replica;
    const [, , machine, key] = routeOf(run[0]!.channel);
    const { from, end } = await locateTarget(quorate, machine, key);
    this.#lanes.enter(run[0]!, { machine, from, end });
    this.wake();
    if (machine === LOG) return this.#logs.deliver(quorate, key, run);
    const target = this.#context.machines.find(({ name }) => name === machine);
    const { client } = quorate;
    const caller = machine === QUEUE ? client : client.groups.callerOf(machine, key, { endsWithClient: false });
    return Promise.all(
      run.map(({ id, channel, bytes, exchange = null, backlog }, index) => {
        const after = run[index - 1]?.id ?? 0;
        must(after < id, "the effects of a channel are sent in the order of their ids");
        const fields = { group, id, asOf, after, channel, bytes };
        const sender = backlog && { load: backlog.load, exchange };
        return send(caller, { kind: "deliver", ...fields, version: versionFor(target, bytes), sender }).catch(
          unlessBug,
        );
      }),
    );
  }

  /** Waits until the sender's previous group has finished its effects (rule 49). */
  async #await(quorate: Quorate, barriers: Run): Promise<Outcome[]> {
    const { group, id } = barriers[0]!.awaits!;
    const awaited = barriers.map(({ awaits }) => awaits!.id);
    for (let polls = 0; polls < BARRIER_POLLS_MAX && !this.duty.isStopped; polls++) {
      const { ids } = await queryEffects(quorate, group, { kind: "finished", ids: awaited }, CALL);
      const finished = new Set(ids);
      const waitingAt = awaited.findIndex((each) => !finished.has(each));
      if (waitingAt !== 0) return Array<Outcome>(waitingAt < 0 ? awaited.length : waitingAt).fill("done");
      await pause(this.#context.clock, LATER_MS);
    }
    return [
      new QuorateError("DEADLINE", `it waits for effect ${group}:${id}, from before a move`, {
        outcome: "not-applied",
      }),
    ];
  }

  /** Deletes the receipts of the effects that `source` has finished (rule 48). */
  async #forget(quorate: Quorate, source: number): Promise<boolean> {
    const { group } = this.#replica;
    for (;;) {
      const receipts = await queryEffects(quorate, group, { kind: "receipts", group: source }, CALL);
      const { ids, revision } = await findNeedless(quorate, source, receipts.ids);
      if (ids.length === 0) return true;
      const isPile = ids.length >= PILE_RECEIPTS.value;
      // After a failover, the source could otherwise send them again. But a standby may be down for days.
      if (hasStandby(this.#replica) && !(await this.#context.standbyCheck.isStored([source])) && !isPile) return true;
      const result = await callEffects(quorate, group, { kind: "forget", group: source, asOf: revision, ids }, CALL);
      // Each `forget` turns away the deliveries that are under way, so go on only while receipts pile up.
      if (result !== "done" || !isPile) return true;
    }
  }
}

function isAppend({ channel }: PendingEffect): boolean {
  return routeOf(channel)[2] === LOG;
}

/** Returns the effects before the first barrier, or else the leading barriers that wait for the same group. */
function cutRun(effects: Run): Run {
  const otherAt = effects.findIndex(({ awaits }) => awaits?.group !== effects[0]!.awaits?.group);
  return otherAt < 0 ? effects : effects.slice(0, otherAt);
}

/** Returns the range whose lane a target belongs to (rule 53). */
async function locateTarget({ client }: Quorate, machine: string, key: string): Promise<Span> {
  if (machine === QUEUE) return ALL_KEYS;
  return routerOf(client).locate(machine === LOG ? KEYSPACE_MACHINE : machine, routingKeyOfTarget(machine, key), CALL);
}

/** Returns the receipts that no effect of `source` needs, as of its `revision` (rule 48). */
async function findNeedless(
  quorate: Quorate,
  source: number,
  receipts: readonly number[],
): Promise<{ readonly ids: readonly number[]; readonly revision: number }> {
  // An effect that a failover has lost looks finished, but its receipt also covers the earlier ones of its channel.
  const { ids, revision, pending } = await queryEffects(quorate, source, { kind: "finished", ids: receipts }, CALL);
  const mayBeLost = (id: number): boolean => id < revision - REVISION_JUMP / 2;
  if (pending === 0 || !ids.some(mayBeLost)) return { ids, revision };
  const listed = await queryEffects(quorate, source, { kind: "list", after: 0, onlyFailed: false }, CALL);
  const oldestId = listed.effects[0]?.id ?? Infinity;
  return { ids: ids.filter((id) => !mayBeLost(id) || id < oldestId), revision: listed.revision };
}

async function send(caller: Caller, delivery: Delivery): Promise<EffectsResult> {
  try {
    const reply = await caller.call(effectsAddress(delivery), effectsCommands.encode(delivery), CALL);
    return effectsResults.decode(reply.bytes);
  } catch (error) {
    // Groups upgrade one by one, so the target may have no budgets yet.
    if (delivery.sender === undefined || unlessBug(error).code !== "NOT_ACTIVE") throw error;
    return send(caller, { ...delivery, sender: undefined });
  }
}

/** This node runs the code that has made the command, or newer code, so it can tell as a client would. */
function versionFor(target: MachineDefinition<Shape> | undefined, command: Uint8Array): number {
  if (target === undefined || target.version === 1) return 1;
  try {
    const needed = Math.ceil(target.versionFor!(decodeWithMaps(command)));
    return needed >= 1 && needed <= target.version ? needed : target.version;
  } catch {
    // The target says what is wrong with the command, once all of its replicas run the same code.
    return target.version;
  }
}

/** Whether the target is stopped, or lacks space or the deploy of the sender. */
function mustWait(outcome: Outcome): boolean {
  if (!(outcome instanceof QuorateError)) return false;
  return outcome.code === "MACHINE_STOPPED" || outcome.reason === "backlog-full" || outcome.reason === "deploy-behind";
}

/** Returns null if the effect can simply be sent again. */
function failureOf(effect: Run[number], outcome: Outcome, failedCount: number): Failure | null {
  const { id, channel, failures, backlog } = effect;
  if (outcome === "skipped") return { id, ...(routeOf(channel)[2] === APP_MACHINE ? SKIPPED_IN_APP : SKIPPED) };
  if (!(outcome instanceof QuorateError)) return null;
  const reason = clipReason(`${outcome.code}: ${outcome.message}`);
  if (mustWait(outcome)) {
    // An exchange that is stuck in many channels makes only about one attempt per millisecond.
    const crowdMs = Math.min(failedCount, Math.ceil(backlog?.exchangeSize ?? 0));
    return { id, reason, pauseMs: Math.max(crowdMs, backoffMs(LATER_MS, failures, UNREACHED_PAUSE_MS_MAX)) };
  }
  // A log runs no code of the application, so a further attempt costs little, and its followers wait.
  const pauseMsMax = REFUSALS.has(outcome.code) && !isAppend(effect) ? REFUSED_PAUSE_MS_MAX : UNREACHED_PAUSE_MS_MAX;
  return { id, reason, pauseMs: backoffMs(PAUSE_MS_MIN, failures, pauseMsMax) };
}
