/** Decides which aimed fault hits a step. A search draws it, and a replay looks it up. */
import type { HostStep } from "./host-step.ts";
import { isAllowed } from "./permission.ts";
import type { VirtualTime } from "../../world/virtual-time.ts";
import type { AimedFault } from "../options.ts";
import { Aim } from "./aim.ts";
import type { ClientStep, StepId } from "./client-step.ts";
import type { HostAim } from "./host-aim.ts";
import { durationMsOf, hitsOperation, KINDS } from "./kinds/table.ts";
import type { FaultSource, Stage } from "./stage.ts";

/** Skips of time belong to no client. */
const TICK = { client: -1, site: "tick of the load" };
/** The load is extended by at most this much for clients that wait for a lost message. */
const WAITED_MS_MAX = 10_000;
/** A longer fault of a process extends the load, so that the others take over and the protocol goes on afterwards. */
const LONG_OUTAGE_MS = 1_000;
const OUTAGES_MS_MAX = 6_000;

export class Drawn implements FaultSource {
  readonly #load: Stage["load"];
  readonly #time: VirtualTime;
  readonly #aim: Aim;
  readonly #hostAim: HostAim;
  readonly #maySkip: boolean;
  #waitedMs = 0;
  #outagesMs = 0;

  constructor(
    { plan, load, hits, habits }: Pick<Stage, "plan" | "load" | "hits" | "habits">,
    hostAim: HostAim,
    time: VirtualTime,
  ) {
    this.#load = load;
    this.#time = time;
    this.#aim = new Aim(plan, load, hits, habits);
    this.#hostAim = hostAim;
    this.#maySkip = isAllowed(KINDS["time-jump"].atClients, plan.names);
  }

  atClient(step: ClientStep): AimedFault | undefined {
    return this.#load.mayDraw ? this.#aim.draw(step, this.#time.nowMs) : undefined;
  }

  atProcess(step: HostStep): AimedFault | undefined {
    const fault = this.#load.mayDraw ? this.#hostAim.draw(step, this.#time.nowMs) : undefined;
    if (fault === undefined || hitsOperation(KINDS[fault.kind].atProcesses!)) return fault;
    if (durationMsOf(fault) > LONG_OUTAGE_MS && this.#outagesMs < OUTAGES_MS_MAX) {
      this.#outagesMs += fault.ms;
      this.#load.extend(fault.ms);
    }
    return fault;
  }

  atTick(count: number, drawSkipMs: () => number): AimedFault | undefined {
    const ms = this.#maySkip && this.#load.mayDraw ? drawSkipMs() : 0;
    return ms === 0 ? undefined : { ...TICK, count, kind: "time-jump", ms, choice: 0 };
  }

  noteWait(ms: number): void {
    if (!this.#load.mayDraw) return;
    this.#waitedMs += ms;
    if (this.#waitedMs <= WAITED_MS_MAX) this.#load.extend(ms);
  }

  noteEarlyEnd(fault: AimedFault, savedMs: number): void {
    this.#aim.noteEarlyEnd(fault, savedMs, this.#time.nowMs);
  }
}

/** A replay states the length of its load, so neither waits nor early ends change that. */
export class Replayed implements FaultSource {
  readonly #faults: readonly AimedFault[];

  /** Another build may have saved kinds that this one lacks. They do not strike, so the replay counts as inexact. */
  constructor(faults: readonly AimedFault[]) {
    this.#faults = faults.filter(({ kind }) => Object.hasOwn(KINDS, kind));
  }

  atClient(step: ClientStep): AimedFault | undefined {
    return this.#find(step, "atClients");
  }

  atProcess(step: HostStep): AimedFault | undefined {
    return this.#find(step, "atProcesses");
  }

  atTick(count: number): AimedFault | undefined {
    return this.#find({ ...TICK, count }, "atClients");
  }

  noteWait(): void {}

  noteEarlyEnd(): void {}

  #find({ client, site, count }: StepId, side: "atClients" | "atProcesses"): AimedFault | undefined {
    return this.#faults.find(
      (each) => each.client === client && each.site === site && each.count === count && side in KINDS[each.kind],
    );
  }
}
