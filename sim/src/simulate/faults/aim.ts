/**
 * Aims faults at the steps of the user's code: its calls, its timers, and the ends of its callbacks.
 *
 * A fault at a random time rarely falls between two given lines, and is rarely longer than a session. So:
 * 1. Each run has a theme of a few kinds, and short lifetimes and deadlines. The themes take turns (`plan.ts`).
 * 2. A step is hit with a chance that falls each time that its place in the code is reached. So a rare branch, such as a
 *    retry, is hit as often as a busy loop.
 * 3. A long fault outlasts the session and every lifetime that the code has named, and the load goes on meanwhile.
 * 4. Some pauses end at a step of another client, most usefully at the line at which the paused one stands.
 * 5. After a write was hit, the client's next writes mostly pass. Otherwise a second fault would hide the harm of the first.
 * 6. Some faults follow from what has just happened (`sequels.ts`), or skip to a date that the code waits for (`due-times.ts`).
 *
 * A replay lists the faults that have struck, so that shrinking can drop or move each.
 */
import type { RunPlan } from "./run-plan.ts";
import { Random } from "../../world/facts/random.ts";
import type { ClientStep } from "./client-step.ts";
import type { AimedFault } from "../options.ts";
import type { Habits } from "./habits.ts";
import type { Kind, Occasion } from "./kinds/kind.ts";
import { drawDowntimeMs } from "./kinds/lengths.ts";
import { KINDS } from "./kinds/table.ts";
import type { AimedHits } from "./aimed-hits.ts";
import { AFTERMATH_MS, type Load } from "./load.ts";
import { Sequels } from "./sequels.ts";

/** The cost of a run grows with its load, so no long fault begins once that is extended by this much. */
const EXTENDED_MS_MAX = 13_000;
const SPARED_WRITES = [0, 1, 2, 4, 4];
/** Each number up to 10 divides it, so the remainders of a `choice` are equally likely. */
const CHOICES = 2520;

export class Aim {
  readonly #plan: RunPlan;
  readonly #load: Load;
  readonly #hits: AimedHits;
  readonly #habits: Habits;
  readonly #sequels: Sequels;
  /** By client. */
  readonly #sparedWrites: number[] = [];
  readonly #endedEarly = new Set<AimedFault>();
  /** The end of the last long fault. */
  #busyUntilMs = 0;

  constructor(plan: RunPlan, load: Load, hits: AimedHits, habits: Habits) {
    this.#plan = plan;
    this.#load = load;
    this.#hits = hits;
    this.#habits = habits;
    this.#sequels = new Sequels(plan, habits);
  }

  noteEarlyEnd(fault: AimedFault, savedMs: number, nowMs: number): void {
    this.#endedEarly.add(fault);
    if (!isLong(fault.kind)) return;
    this.#busyUntilMs = nowMs + AFTERMATH_MS;
    this.#load.extend(-Math.floor(savedMs));
  }

  draw(step: ClientStep, nowMs: number): AimedFault | undefined {
    const { client, site, count } = step;
    const { seed, kinds } = this.#plan;
    if (kinds.length === 0) return undefined;
    this.#habits.noteVisit(step);
    const sequel = this.#drawSequel(step, nowMs);
    if (sequel !== undefined) return sequel;
    if ((step.begins === "write" || step.begins === "transaction") && this.#sparedWrites[client]! > 0) {
      this.#sparedWrites[client]! -= 1;
      return undefined;
    }
    const random = new Random(seed, `aim ${client} ${site} ${count}`);
    const kind = kinds.find((each) => random.fraction() < this.#chanceOf(each, step, nowMs));
    if (kind === undefined) return undefined;
    const { drawMs, sparesNextWrites, extendsLoad, leavesStaleHolder } = KINDS[kind].atClients!;
    if (sparesNextWrites) this.#sparedWrites[client] = random.pick(SPARED_WRITES);
    const ms = drawMs(random, this.#occasionOf(kind, step));
    const fault = { client, site, count, kind, ms, choice: random.below(CHOICES) };
    if (isLong(kind)) this.#reserve(ms, nowMs);
    else if (extendsLoad) this.#load.extend(ms);
    if (leavesStaleHolder) this.#sequels.noteLongFault(step, fault, nowMs);
    return fault;
  }

  #drawSequel(step: ClientStep, nowMs: number): AimedFault | undefined {
    const { client, site, count } = step;
    const sequel = this.#sequels.draw(step, nowMs, this.#mayBeginLongFault(nowMs));
    if (sequel === undefined) return undefined;
    const random = new Random(this.#plan.seed, `sequel ${client} ${site} ${count}`);
    if (sequel === "second-failover") {
      this.#reserve(this.#habits.takeoverMs, nowMs);
      return { client, site, count, kind: "crash", ms: drawDowntimeMs(random), choice: random.below(CHOICES) };
    }
    const ms = KINDS[sequel].atClients!.drawMs(random, this.#occasionOf(sequel, step));
    this.#reserve(ms, nowMs);
    return { client, site, count, kind: sequel, ms, choice: random.below(CHOICES) };
  }

  /** Extends the load by `ms`, in which no other long fault begins. */
  #reserve(ms: number, nowMs: number): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, nowMs + ms + AFTERMATH_MS);
    this.#load.extend(ms);
  }

  /** Another client must be free to take over. */
  #mayBeginLongFault(nowMs: number): boolean {
    return nowMs >= this.#busyUntilMs && this.#load.extendedMs <= EXTENDED_MS_MAX;
  }

  #occasionOf(kind: Kind, step: ClientStep): Occasion {
    const earlier = this.#hits.all.map(({ fault }) => fault).filter((fault) => fault.kind === kind);
    return { plan: this.#plan, habits: this.#habits, step, earlier, endedEarly: this.#endedEarly };
  }

  #chanceOf(kind: Kind, step: ClientStep, nowMs: number): number {
    const { site, count, begins, isHolder } = step;
    const { chance, hasSteadyChance, holderWriteChance, most, before, applies } = KINDS[kind].atClients!;
    if (!(before?.includes(begins) ?? begins !== "life")) return 0;
    const occasion = this.#occasionOf(kind, step);
    if (occasion.earlier.length >= most || applies?.(occasion) === false) return 0;
    if (isLong(kind)) {
      // A run has few long faults, so each gets a site of its own.
      if (!this.#mayBeginLongFault(nowMs) || occasion.earlier.some((fault) => fault.site === site)) return 0;
      if (isHolder && begins === "write" && holderWriteChance !== undefined) return holderWriteChance;
      if (isHolder) return 4 * chance;
    }
    return hasSteadyChance ? chance : chance / Math.sqrt(count);
  }
}

function isLong(kind: Kind): boolean {
  return KINDS[kind].lasts === "beyond-the-session";
}
