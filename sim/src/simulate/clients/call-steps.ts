/** Turns the calls that one life makes to Quorate into steps for faults, and into events of the story. */
import { QuorateError } from "@quorate/base";
import { decodeLeaseId, HeldLock, type Lease, type WithdrawOptions } from "@quorate/lock";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { findKey } from "../story/call-hints.ts";
import { describeBeginning, noteCall, noteError, noteJob, noteResult } from "./call-notes.ts";
import type { StepId } from "../faults/client-step.ts";
import type { Steps } from "./steps.ts";
import { COUNTED, type StoryEvent } from "../story/story.ts";
import type { CallFault } from "../faults/kinds/kind.ts";
import type { ClientStage } from "./stage.ts";
import { type CallWatcher, type Invoke, type WatchedCall } from "../story/watched-calls.ts";

/** Time must pass, or a client that retries at once would never end. */
const LEFT_OUT_MS = 10;
const WAIT_TICK_MS = 200;
/** If shrinking has left no more calls than this, the report shows them all. */
const FEW_CALLS = 12;
/** Deeper values may be cyclic. */
const COPY_DEPTH_MAX = 8;
export const LEFT_OUT = "The simulator has left this call out.";

export class CallSteps implements CallWatcher {
  readonly #stage: ClientStage;
  readonly #steps: Steps;
  readonly #machine: ClientMachine;
  readonly #name: string;
  readonly #number: number;
  /** Makes the call that waits for the end of a pause, if there is one. */
  #sendDeferred: (() => void) | null = null;

  constructor(stage: ClientStage, steps: Steps, machine: ClientMachine, name: string, number: number) {
    this.#stage = stage;
    this.#steps = steps;
    this.#machine = machine;
    this.#name = name;
    this.#number = number;
  }

  show(value: unknown): string {
    return this.#stage.story.show(value);
  }

  run(call: WatchedCall, original: Invoke): unknown {
    const { story, keptCalls, draws } = this.#stage;
    // The calls of a client keep their order.
    this.#sendDeferred?.();
    const place = this.#steps.counter.next(call.shape, call.site);
    const id = `${place.client + 1}: ${place.site} #${place.count}`;
    if (call.isOptional) {
      if (keptCalls?.has(id) === false) return this.#leaveOut(call, place);
      story.sentCalls.push(id);
      draws.noteCall(this.#number, true);
    }
    const values = noteCall(this.#stage, this.#machine, place.client, call);
    const invoke: Invoke = (given = values) => original(given);
    // A fault for a write must be in place before the request leaves.
    if (call.isWrite || call.isOptional) return this.#await(call, place, invoke);
    const result = invoke();
    if (result instanceof Promise) return this.#await(call, place, () => result);
    if (result === undefined) story.endCall(story.add("call", this.#name, call.text, call.site.line), "done", false);
    return result;
  }

  async runCallback(call: WatchedCall, values: readonly unknown[], invoke: () => unknown): Promise<unknown> {
    const first = values.find((value) => !(value instanceof AbortSignal));
    const { shape, site } = call;
    const place = this.#steps.counter.next(`function of ${shape}`, site);
    const given = first === undefined || first instanceof HeldLock ? "" : ` with ${this.show(first)}`;
    if (first instanceof HeldLock) this.#watchLock(first, true);
    else this.#stage.story.add("note", this.#name, `runs the function of ${shape}${given}`, site.line);
    if (shape.endsWith(".work")) noteJob(this.#stage.story, first);
    const noteEnd = shape === "schedule" ? this.#stage.dueTimes.noteRun(this.#machine, call) : undefined;
    this.#steps.holdings += 1;
    try {
      await this.#steps.pass(place, "before", `as the function of ${shape} begins`, site.line);
      const result = await invoke();
      await this.#steps.pass(place, "after", `as the function of ${shape} returns`, site.line);
      return result;
    } finally {
      this.#steps.holdings -= 1;
      noteEnd?.();
    }
  }

  async #await(call: WatchedCall, place: StepId, invoke: Invoke): Promise<unknown> {
    const { story } = this.#stage;
    const { line } = call.site;
    // Recipes make many calls in the background.
    const event = line === "" ? null : story.add("call", this.#name, call.text, line);
    if (event !== null) event.site = place.site;
    let fault: CallFault | undefined;
    let endWait: (() => void) | undefined;
    story.count(COUNTED.calls);
    try {
      fault = this.#steps.strike(
        place,
        "before",
        `before it sends ${call.shape}`,
        line,
        describeBeginning(call),
        findKey(call),
      );
      if (fault?.endLoss !== undefined) endWait = this.#countWait();
      const perform = fault?.isDeferred === true ? this.#defer : fault?.perform;
      const result = await (perform === undefined ? invoke() : perform(invoke, call.values));
      const isNecessary = call.isOptional && (this.#stage.keptCalls?.size ?? Infinity) <= FEW_CALLS;
      if (event !== null) story.endCall(event, call.shape === "replicate" ? "replica" : call.show(result), isNecessary);
      if (result instanceof HeldLock) this.#watchLock(result, false);
      this.#followLease(call, result, event);
      noteResult(this.#stage, this.#machine, call, result, event);
      return result;
    } catch (error) {
      const isOwn = error instanceof QuorateError;
      noteError(story, call, error);
      if (call.shape === "lock.extend" && isOwn && error.code === "LOCK_LOST") this.#loseLease(call, event);
      if (event !== null)
        story.endCall(event, isOwn ? `${error.code}, ${error.outcome}` : String(error).slice(0, 100), true);
      throw error;
    } finally {
      fault?.endLoss?.();
      endWait?.();
      await this.#steps.pass(place, "after", `right after ${call.shape}`, line);
    }
  }

  /** Makes a call once the client runs again. The caller goes on until its next wait, and may change the arguments. */
  readonly #defer = (invoke: Invoke, values: readonly unknown[]): Promise<unknown> => {
    const copies = values.map((value) => copyPlainParts(value, 0));
    return new Promise((resolve) => {
      const send = (): void => {
        if (this.#sendDeferred !== send) return;
        this.#sendDeferred = null;
        resolve((async () => invoke(copies))());
      };
      this.#sendDeferred = send;
      this.#machine.process.enter(send);
    });
  };

  /** Without this, one lost reply could use up the whole load. Returns the function that ends the wait. */
  #countWait(): () => void {
    const { source, cluster } = this.#stage;
    const { clock } = this.#machine.process;
    const tick = (): void => {
      source.noteWait(Math.ceil(WAIT_TICK_MS / cluster.clients.length));
      cancel = clock.after(WAIT_TICK_MS, tick);
    };
    let cancel = clock.after(WAIT_TICK_MS, tick);
    return () => cancel();
  }

  async #leaveOut({ text, site }: WatchedCall, place: StepId): Promise<never> {
    this.#stage.story.add("left-out", this.#name, text, site.line).site = place.site;
    this.#stage.draws.noteCall(this.#number, false);
    await new Promise<void>((resolve) => this.#machine.process.clock.after(LEFT_OUT_MS, resolve));
    throw new QuorateError("DEADLINE", LEFT_OUT, { outcome: "not-applied" });
  }

  /** A lease is meant to outlive its client, so it is never a leak. */
  #followLease(call: WatchedCall, result: unknown, event: StoryEvent | null): void {
    const { leases } = this.#steps;
    if (call.shape === "lock.lease") this.#stage.story.count(COUNTED.locksHeld);
    if (call.shape === "lock.lease" || call.shape === "lock.extend") leases.set((result as Lease).id, result as Lease);
    if (call.shape === "lock.withdraw") {
      const secret = (call.values[1] as WithdrawOptions).requestId.replaceAll("-", "").toLowerCase();
      for (const id of leases.keys()) if (decodeLeaseId(id).secret === secret) leases.delete(id);
    }
    if (call.shape !== "lock.release") return;
    if (result === true) leases.delete(call.values[0] as string);
    else this.#loseLease(call, event);
  }

  #loseLease({ values: [id] }: WatchedCall, event: StoryEvent | null): void {
    this.#steps.leases.delete(id as string);
    this.#stage.story.count(COUNTED.locksLost);
    if (event !== null) event.isNotable = true;
  }

  #watchLock(held: HeldLock, tellsGrant: boolean): void {
    const { story } = this.#stage;
    const lock = `the lock ${held.names.map((name) => JSON.stringify(name)).join(", ")}`;
    this.#steps.holdings += 1;
    story.count(COUNTED.locksHeld);
    if (tellsGrant) story.add("note", this.#name, `gets ${lock}, token ${held.token}`);
    held.onState((state) => {
      if (state !== "lost" && state !== "released") return;
      this.#steps.holdings -= 1;
      if (state === "lost") story.count(COUNTED.locksLost);
      story.add("note", this.#name, `${state === "lost" ? "has lost" : "releases"} ${lock}`).isNotable =
        state === "lost";
    });
  }
}

/** Keeps signals, entries and other instances of classes, which the call needs as they are. */
function copyPlainParts(value: unknown, depth: number): unknown {
  if (typeof value !== "object" || value === null || depth > COPY_DEPTH_MAX) return value;
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value);
  if (Array.isArray(value)) return value.map((each) => copyPlainParts(each, depth + 1));
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const fields = Object.entries(value).map(([name, field]) => [name, copyPlainParts(field, depth + 1)]);
  return { ...value, ...Object.fromEntries(fields) };
}
