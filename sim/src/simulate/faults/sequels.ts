/**
 * Draws the faults that depend on what has just happened. Independent draws would almost never line them up:
 *
 * - Just after a stale holder has woken, its successor crashes, so a third one reads what the stale one has written.
 * - A client that uses one of many shared keys twice is paused in between, until a rival is there with the same key.
 * - The clients that read at the level `stale` restart, and reach a node that is behind what they have seen.
 *
 * These draws have their own random numbers, so they do not change the runs of programs without such steps.
 */
import type { RunPlan } from "./run-plan.ts";
import { isAllowed } from "./permission.ts";
import { Random } from "../../world/facts/random.ts";
import type { ClientStep } from "./client-step.ts";
import type { AimedFault } from "../options.ts";
import type { Habits } from "./habits.ts";
import type { AtClients } from "./kinds/kind.ts";
import { KINDS } from "./kinds/table.ts";

/** A successor is hit within this time after the stale holder has woken. */
const WAKE_MS = 400;
/** With fewer keys, any rival soon has the same one. */
const POOL_KEYS_MIN = 5;

type Sequel = "second-failover" | "pause-for-key" | "stale-restart";

const SEQUELS: Readonly<Record<Sequel, AtClients>> = {
  "second-failover": { ...KINDS.crash.atClients!, chance: 0.7, most: 2 },
  "pause-for-key": KINDS["pause-for-key"].atClients!,
  "stale-restart": KINDS["stale-restart"].atClients!,
};

export class Sequels {
  readonly #plan: RunPlan;
  readonly #habits: Habits;
  readonly #drawn: Sequel[] = [];
  /** The first client that has used each key. */
  readonly #firstUsers = new Map<string, number>();
  /** By client: its last call with a key. */
  readonly #lastUses: ClientStep[] = [];
  #hasSharedKey = false;
  #staleHolder: { readonly client: number; readonly wakesAtMs: number } | null = null;

  constructor(plan: RunPlan, habits: Habits) {
    this.#plan = plan;
    this.#habits = habits;
  }

  /** Learns of a fault that outlasts the session of its client. */
  noteLongFault({ client, isHolder, begins }: ClientStep, { choice, ms }: AimedFault, nowMs: number): void {
    // A write to an outside database follows a timer, but so does most other code.
    const isLikely = begins === "write" || begins === "transaction" || choice % 5 === 0;
    if (isHolder && isLikely) this.#staleHolder = { client, wakesAtMs: nowMs + ms };
  }

  /** @param isCalm - whether a long fault may begin. */
  draw(step: ClientStep, nowMs: number, isCalm: boolean): Sequel | undefined {
    const continuesKey = this.#noteKey(step);
    const { client, site, count, begins } = step;
    const { seed, names, mode } = this.#plan;
    // In the other modes, a further fault could stop the only node of a client for long.
    const mayPinClients = mode === "aimed";
    const happens = (sequel: Sequel): boolean =>
      isAllowed(SEQUELS[sequel], names) &&
      this.#drawn.filter((each) => each === sequel).length < SEQUELS[sequel].most &&
      new Random(seed, `${sequel} ${client} ${site} ${count}`).fraction() < SEQUELS[sequel].chance;
    let sequel: Sequel | undefined;
    if (this.#isSuccessor(step, nowMs) && happens("second-failover")) {
      this.#staleHolder = null;
      sequel = "second-failover";
    } else if (isCalm && continuesKey && seed % 2 === 1 && happens("pause-for-key")) {
      sequel = "pause-for-key";
    } else if (isCalm && begins !== "life" && mayPinClients && this.#habits.staleReaders.has(client)) {
      if (happens("stale-restart")) sequel = "stale-restart";
    }
    if (sequel !== undefined) this.#drawn.push(sequel);
    return sequel;
  }

  #isSuccessor({ client, isHolder }: ClientStep, nowMs: number): boolean {
    if (this.#staleHolder === null || !isHolder || client === this.#staleHolder.client) return false;
    return nowMs >= this.#staleHolder.wakesAtMs && nowMs < this.#staleHolder.wakesAtMs + WAKE_MS;
  }

  /** Returns whether the step writes one of many shared keys, which the client has just used at another line. */
  #noteKey(step: ClientStep): boolean {
    const { client, key, site, begins } = step;
    if (key === undefined) return false;
    const last = this.#lastUses[client];
    this.#lastUses[client] = step;
    const firstUser = this.#firstUsers.getOrInsert(key, client);
    this.#hasSharedKey ||= firstUser !== client;
    const isPool = this.#hasSharedKey && this.#firstUsers.size >= POOL_KEYS_MIN;
    return isPool && begins === "write" && last?.key === key && last.site !== site;
  }
}
