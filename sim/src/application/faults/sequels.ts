/**
 * Draws the faults that depend on what has just happened. Independent draws would almost never line them up:
 *
 * - Just after a stale holder has woken, its successor crashes, so a third one reads what the stale one has written.
 * - A client that uses one of many shared keys twice is paused in between, until a rival is there with the same key.
 * - The clients that read at the level `stale` restart, and reach a node that is behind what they have seen.
 *
 * These draws have their own random numbers, so they do not change the runs of programs without such steps.
 */
import { Random } from "../../scenarios/random.ts";
import type { ClientStep } from "./client-step.ts";
import type { AimedFault, ApplicationFault } from "../options.ts";

/** A successor is hit within this time after the stale holder has woken. */
const WAKE_MS = 400;
/** With fewer keys, any rival soon has the same one. */
const POOL_KEYS_MIN = 5;

type Sequel = "second-failover" | "pause-for-key" | "stale-restart";

const SEQUELS_MAX: Readonly<Record<Sequel, number>> = { "second-failover": 2, "pause-for-key": 2, "stale-restart": 4 };

export class Sequels {
  /** The clients that have read at the level `stale`. */
  readonly staleReaders: Set<number> = new Set();
  readonly #seed: number;
  readonly #allows: (name: ApplicationFault) => boolean;
  readonly #mayPinClients: boolean;
  readonly #drawn: Sequel[] = [];
  /** The first client that has used each key. */
  readonly #firstUsers = new Map<string, number>();
  /** By client: its last call with a key. */
  readonly #lastUses: ClientStep[] = [];
  #hasSharedKey = false;
  #staleHolder: { readonly client: number; readonly wakesAtMs: number } | null = null;

  /** @param mayPinClients - whether a client may be tied to one node, which no other fault then stops for long. */
  constructor(seed: number, allows: (name: ApplicationFault) => boolean, mayPinClients: boolean) {
    this.#seed = seed;
    this.#allows = allows;
    this.#mayPinClients = mayPinClients;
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
    const happens = (sequel: Sequel, chance: number, ...needs: ApplicationFault[]): boolean =>
      needs.every(this.#allows) &&
      this.#drawn.filter((each) => each === sequel).length < SEQUELS_MAX[sequel] &&
      new Random(this.#seed, `${sequel} ${client} ${site} ${count}`).fraction() < chance;
    let sequel: Sequel | undefined;
    if (this.#isSuccessor(step, nowMs) && happens("second-failover", 0.7, "client-kill")) {
      this.#staleHolder = null;
      sequel = "second-failover";
    } else if (isCalm && continuesKey && this.#seed % 2 === 1 && happens("pause-for-key", 0.6, "client-stop")) {
      sequel = "pause-for-key";
    } else if (isCalm && begins !== "life" && this.#mayPinClients && this.staleReaders.has(client)) {
      if (happens("stale-restart", 0.04, "lagging-node", "client-kill")) sequel = "stale-restart";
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
    if (!this.#firstUsers.has(key)) this.#firstUsers.set(key, client);
    this.#hasSharedKey ||= this.#firstUsers.get(key) !== client;
    const isPool = this.#hasSharedKey && this.#firstUsers.size >= POOL_KEYS_MIN;
    return isPool && begins === "write" && last?.key === key && last.site !== site;
  }
}
