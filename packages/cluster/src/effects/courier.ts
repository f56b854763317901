import { type Clock, type Code, decodeCbor, QuorateError } from "@quorate/base";
import type { Replica } from "@quorate/log";
import {
  clipReason,
  type Delivery,
  type EffectId,
  EFFECTS_MACHINE,
  type EffectsAnswer,
  effectsAnswers,
  effectsCommands,
  effectsQueries,
  type EffectsResult,
  effectsResults,
  type Failure,
  type MachineDefinition,
  type PendingEffect,
  QUEUE,
  routeOf,
  type Shape,
} from "@quorate/machine";
import { must } from "@quorate/paxos";
import type { Quorate } from "@quorate/sdk";
import { type Bugs, unlessBug } from "../runtime/bugs.ts";
import type { OwnClient } from "../runtime/own-client.ts";
import type { StandbyCheck } from "../standby/standby-check.ts";
import { hasStandby, waitForStandby } from "../standby/wait-for-standby.ts";
import { delay } from "../runtime/timers.ts";
import { callEffects, queryEffects } from "./effect-calls.ts";

const CALL = { timeoutMs: 5_000 };
/** The channels that are delivered at the same time. */
const CHANNELS_MAX = 128;
/** Those whose first effect has failed come on top. */
const RETRIES_MAX = 64;
const LATER_MS = 100;
/** A barrier counts as failed after this many looks, so that it does not keep its place for ever. */
const BARRIER_POLLS_MAX = 50;
const FORGET_MS = 2_000;
/** So many receipts of finished effects are deleted without delay. */
const PILE_RECEIPTS = 1_000;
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
/** An effect that the target's replicas had to skip may block them again, so it waits for an operator. */
const SKIPPED: Omit<Failure, "id"> = {
  reason: "its step was skipped. Correct the target and retry it, after a minute at the earliest, or drop it",
  pauseMs: 100 * 365 * 86_400_000,
};

export interface CourierContext {
  readonly node: number;
  readonly clock: Clock;
  readonly bugs: Bugs;
  readonly client: OwnClient;
  readonly standbyCheck: StandbyCheck;
  readonly machines: readonly MachineDefinition<Shape>[];
  readonly onFailure: (group: number, effect: PendingEffect, reason: string) => void;
}

type Outcome = EffectsResult | QuorateError;

/** Delivers the effects of one group while this node leads it. It remembers nothing that safety depends on. */
export class Courier {
  /** As last seen; 0 unless this node leads. */
  backlog: Pick<EffectsAnswer, "pending" | "failed"> = { pending: 0, failed: 0 };
  /** Why the last round failed, other than by the failure of an effect; empty if it did not. */
  problem = "";
  readonly #context: CourierContext;
  readonly #replica: Replica;
  /** The first effect of each channel that is being delivered. */
  readonly #busy = new Map<string, PendingEffect>();
  /** The groups whose receipts are about to be checked. */
  readonly #forgetting = new Set<number>();
  readonly #timers = new Set<() => void>();
  #leads: boolean;
  #isWoken = false;
  #isClosed = false;

  constructor(context: CourierContext, replica: Replica) {
    this.#context = context;
    this.#replica = replica;
    this.#leads = replica.state().leader === context.node;
    replica.followLeader((leader) => {
      this.#leads = leader === context.node;
      this.backlog = { pending: 0, failed: 0 };
      this.problem = "";
      this.wake();
    });
  }

  /** May be called within a step. */
  wake(): void {
    if (this.#isWoken || !this.#leads || this.#isClosed) return;
    this.#isWoken = true;
    this.#context.clock.endOfTurn(() => {
      this.#isWoken = false;
      this.#guard(() => this.#look());
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const cancel of this.#timers) cancel();
  }

  #guard(look: () => void): void {
    this.#context.bugs.guard("courier", look, (error) => {
      this.problem = this.#describe(error);
      this.#after(LATER_MS, () => this.wake());
    });
  }

  #describe({ message }: QuorateError): string {
    return `the effects of group ${this.#replica.group} are delayed: ${message}`;
  }

  #look(): void {
    const busy = [...this.#busy.values()];
    const retries = busy.filter(({ failures }) => failures > 0).length;
    const query = effectsQueries.encode({
      kind: "next",
      busy: busy.map(({ id }) => id),
      limit: Math.max(0, CHANNELS_MAX - (busy.length - retries)),
      retryLimit: Math.max(0, RETRIES_MAX - retries),
    });
    this.#replica.read("stale", 0, EFFECTS_MACHINE, query, (error, reply) => {
      if (!this.#leads || this.#isClosed) return;
      if (error === null) return this.#guard(() => this.#begin(effectsAnswers.decode(reply.bytes), reply.revision));
      const state = this.#replica.state();
      if (state.error !== null) this.backlog = { pending: 0, failed: 0 };
      else if (state.versions.has(EFFECTS_MACHINE)) this.#after(LATER_MS, () => this.wake());
    });
  }

  #begin({ pending, failed, sources, effects }: EffectsAnswer, asOf: number): void {
    this.backlog = { pending, failed };
    if (pending === 0) this.problem = "";
    const runs = new Map<string, PendingEffect[]>();
    for (const effect of effects) runs.set(effect.channel, [...(runs.get(effect.channel) ?? []), effect]);
    for (const [channel, run] of runs) {
      if (this.#busy.has(channel)) continue;
      this.#busy.set(channel, run[0]!);
      void this.#work((quorate) => this.#deliver(quorate, run, asOf)).then(() => {
        this.#busy.delete(channel);
        this.wake();
      });
    }
    for (const source of sources) {
      if (this.#forgetting.has(source)) continue;
      this.#forgetting.add(source);
      this.#after(FORGET_MS, () => {
        void this.#work((quorate) => this.#forget(quorate, source)).then(() => {
          this.#forgetting.delete(source);
          this.wake();
        });
      });
    }
  }

  /** What `work` does not finish is still in the log, so the next look finds it again. */
  async #work(work: (quorate: Quorate) => Promise<boolean>): Promise<void> {
    const { client, bugs } = this.#context;
    const outcome = this.#leads && (await client.use(work).catch((error: unknown) => bugs.triage("courier", error)));
    const isFinished = outcome === true;
    if (this.#leads) this.problem = outcome instanceof QuorateError ? this.#describe(outcome) : "";
    if (!isFinished && !this.#isClosed) await new Promise<void>((resolve) => this.#after(LATER_MS, resolve));
  }

  /** Sends the first effects of a channel, and records how far it got. Returns false if it must pause. */
  async #deliver(quorate: Quorate, effects: readonly PendingEffect[], asOf: number): Promise<boolean> {
    const { group } = this.#replica;
    // A failover could otherwise keep an effect, and lose its cause (standby rule 12).
    await new Promise((resolve) => waitForStandby(this.#context.clock, this.#replica, resolve));
    const barrierAt = effects.findIndex(({ awaits }) => awaits !== null);
    const run = barrierAt < 0 ? effects : effects.slice(0, Math.max(1, barrierAt));
    const outcomes = await Promise.all(
      run.map(({ id, channel, bytes, awaits }, index) => {
        const after = run[index - 1]?.id ?? 0;
        must(after < id, "the effects of a channel are sent in the order of their ids");
        const delivery = { kind: "deliver", group, id, asOf, after, channel, bytes } as const;
        return (awaits === null ? this.#send(quorate, delivery) : this.#await(quorate, awaits)).catch(unlessBug);
      }),
    );
    // The target applies an effect only after those before it.
    const doneCount = outcomes.lastIndexOf("done") + 1;
    const failure = doneCount === run.length ? null : failureOf(run[doneCount]!, outcomes[doneCount]!);
    if (doneCount === 0 && failure === null) return false;
    const doneTo = run[doneCount - 1]?.id ?? 0;
    if ((await callEffects(quorate, group, { kind: "settle", doneTo, failure }, CALL)) !== "done") return false;
    if (failure !== null) this.#context.onFailure(group, run[doneCount]!, failure.reason);
    return true;
  }

  async #send({ client }: Quorate, delivery: Omit<Delivery, "version">): Promise<Outcome> {
    const [, , machine, key] = routeOf(delivery.channel);
    const target = this.#context.machines.find(({ name }) => name === machine);
    const command = effectsCommands.encode({ ...delivery, version: versionFor(target, delivery.bytes) });
    const caller = machine === QUEUE ? client : client.groups.callerOf(machine, key, { endsWithClient: false });
    return effectsResults.decode((await caller.call(EFFECTS_MACHINE, command, CALL)).bytes);
  }

  /** Waits until the sender's previous group has finished its effects (rule 49). */
  async #await(quorate: Quorate, { group, id }: EffectId): Promise<Outcome> {
    for (let polls = 0; polls < BARRIER_POLLS_MAX && !this.#isClosed; polls++) {
      const { ids } = await queryEffects(quorate, group, { kind: "finished", ids: [id] }, CALL);
      if (ids.length > 0) return "done";
      await delay(this.#context.clock, LATER_MS);
    }
    return new QuorateError("DEADLINE", "not-applied", `it waits for effect ${group}:${id}, from before a move`);
  }

  /** Deletes the receipts of the effects that `source` has finished (rule 48). */
  async #forget(quorate: Quorate, source: number): Promise<boolean> {
    const { group } = this.#replica;
    for (;;) {
      const receipts = await queryEffects(quorate, group, { kind: "receipts", group: source }, CALL);
      const { ids, revision } = await queryEffects(quorate, source, { kind: "finished", ids: receipts.ids }, CALL);
      if (ids.length === 0) return true;
      const isPile = ids.length >= PILE_RECEIPTS;
      // After a failover, the source could otherwise send them again. But a standby may be down for days.
      if (hasStandby(this.#replica) && !(await this.#context.standbyCheck.isStored([source])) && !isPile) return true;
      const result = await callEffects(quorate, group, { kind: "forget", group: source, asOf: revision, ids }, CALL);
      // Each `forget` turns away the deliveries that are under way, so go on only while receipts pile up.
      if (result !== "done" || !isPile) return true;
    }
  }

  #after(ms: number, run: () => void): void {
    const cancel = this.#context.clock.after(ms, () => {
      this.#timers.delete(cancel);
      run();
    });
    this.#timers.add(cancel);
  }
}

/** This node runs the code that has made the command, or newer code, so it can tell as a client would. */
function versionFor(target: MachineDefinition<Shape> | undefined, command: Uint8Array): number {
  if (target === undefined || target.version === 1) return 1;
  try {
    const needed = Math.ceil(target.versionFor!(decodeCbor(command)));
    return needed >= 1 && needed <= target.version ? needed : target.version;
  } catch {
    // The target says what is wrong with the command, once all of its replicas run the same code.
    return target.version;
  }
}

/** Returns null if the effect can simply be sent again. */
function failureOf({ id, failures }: PendingEffect, outcome: Outcome): Failure | null {
  if (typeof outcome === "string") return outcome === "skipped" ? { id, ...SKIPPED } : null;
  const { code, message } = outcome;
  const pauseMsMax = REFUSALS.has(code) ? REFUSED_PAUSE_MS_MAX : UNREACHED_PAUSE_MS_MAX;
  return { id, reason: clipReason(`${code}: ${message}`), pauseMs: Math.min(pauseMsMax, PAUSE_MS_MIN * 2 ** failures) };
}
