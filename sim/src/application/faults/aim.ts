/**
 * Aims faults at the steps of the user's code: its calls, its timers, and the ends of its callbacks.
 *
 * A fault at a random time rarely falls between two given lines, and is rarely longer than a session. So:
 * 1. Each run has a theme of a few kinds, and short lifetimes and deadlines. The themes take turns.
 * 2. A step is hit with a chance that falls each time that its place in the code is reached. So a rare branch, such as a
 *    retry, is hit as often as a busy loop.
 * 3. A long fault outlasts the session and every lifetime that the code has named, and the load goes on meanwhile.
 * 4. Some pauses end at a step of another client, most usefully at the line at which the paused one stands.
 * 5. After a write was hit, the client's next writes mostly pass. Otherwise a second fault would hide the harm of the first.
 * 6. Some faults follow from what has just happened (`sequels.ts`), or skip to a date that the code waits for (`due-times.ts`).
 *
 * A replay lists the faults that have struck, so that shrinking can drop or move each.
 */
import { Random } from "../../scenarios/random.ts";
import type { ClientStep } from "./client-step.ts";
import type { AimedFault, ApplicationFault, ApplicationRun, HostFaultKind } from "../options.ts";
import { Sequels } from "./sequels.ts";

type AimedKind = Exclude<AimedFault["kind"], HostFaultKind | "pause-for-key" | "stale-restart">;

/** For each kind: the entry of the option `faults` that allows it, its chance at a new site, and how many a run may have. */
const KINDS: Readonly<Record<AimedKind, { needs: ApplicationFault; chance: number; most: number }>> = {
  "long-pause": { needs: "client-stop", chance: 0.04, most: 5 },
  "short-pause": { needs: "client-stop", chance: 0.1, most: 12 },
  "pause-for-rival": { needs: "client-stop", chance: 0.12, most: 10 },
  "pause-for-steps": { needs: "client-stop", chance: 0.08, most: 10 },
  disconnect: { needs: "client-cut", chance: 0.04, most: 2 },
  "short-disconnect": { needs: "client-cut", chance: 0.08, most: 10 },
  crash: { needs: "client-kill", chance: 0.12, most: 12 },
  "lost-reply": { needs: "lost-reply", chance: 0.4, most: 12 },
  "lost-request": { needs: "lost-request", chance: 0.4, most: 12 },
  "late-request": { needs: "lost-request", chance: 0.3, most: 12 },
  refusal: { needs: "lost-request", chance: 0.25, most: 12 },
  overload: { needs: "overload", chance: 0.25, most: 8 },
  "slow-read": { needs: "slow-read", chance: 0.4, most: 12 },
  lag: { needs: "lagging-node", chance: 0.1, most: 5 },
  conflict: { needs: "conflict", chance: 0.4, most: 8 },
  compaction: { needs: "compaction", chance: 0.25, most: 4 },
  "clock-offset": { needs: "wall-jump", chance: 0.7, most: 12 },
  "late-effects": { needs: "late-step", chance: 0.2, most: 4 },
  "wrong-clock": { needs: "wall-jump", chance: 0.05, most: 4 },
  "time-jump": { needs: "time-jump", chance: 0.02, most: 1 },
  restart: { needs: "kill", chance: 0.04, most: 3 },
  "cut-off": { needs: "isolate", chance: 0.05, most: 3 },
};

const OF_WRITES: readonly AimedKind[] = ["lost-reply", "lost-request", "late-request", "refusal", "late-effects"];

/** The steps to which the other kinds are limited. */
const BEGINNINGS: Partial<Record<AimedKind, readonly ClientStep["begins"][]>> = {
  ...Object.fromEntries(OF_WRITES.map((kind) => [kind, ["write", "transaction"]])),
  overload: ["read", "request"],
  "slow-read": ["read"],
  conflict: ["transaction"],
  "clock-offset": ["life"],
};

/** `hasSchedule`: the run also has faults of the cluster at random times. */
const THEMES: readonly { readonly kinds: readonly AimedKind[]; readonly hasSchedule?: true }[] = [
  { kinds: ["lost-reply", "refusal", "crash", "short-pause", "overload", "short-disconnect"], hasSchedule: true },
  { kinds: ["long-pause", "wrong-clock", "compaction", "slow-read"] },
  { kinds: ["lost-reply", "late-request", "restart", "conflict", "lag", "clock-offset"] },
  { kinds: ["crash", "short-pause", "late-effects", "pause-for-steps", "compaction", "clock-offset"] },
  { kinds: ["lost-request", "refusal", "cut-off", "time-jump", "overload", "slow-read", "clock-offset"] },
  { kinds: ["pause-for-rival", "long-pause", "short-pause", "conflict"] },
  { kinds: ["disconnect", "crash", "compaction", "clock-offset"], hasSchedule: true },
  { kinds: ["pause-for-rival", "pause-for-steps", "lost-reply", "crash", "lag", "slow-read", "short-disconnect"] },
];

/** The lock delay, and time for another client to do some work. */
const TAKEOVER_MS = 1_600;
/** Some long faults last up to this long, for leases that the simulator cannot see. */
const LONG_MS_MAX = 11_000;
/** The cost of a run grows with its load, so no long fault begins once that is extended by this much. */
const BUSY_MS_MAX = 13_000;
/** A rival needs this much longer to come across the same key. */
const SAME_KEY_MS = 2_000;
/** A write of a stale holder is the classic bug, and a holder takes far more steps at timers than at writes. */
const HOLDER_WRITE_CHANCE = 0.35;
/** The site of the skips, which belong to no client. */
const SKIP_SITE = "tick of the load";
const SPARED_WRITES = [0, 1, 2, 4, 4];
/** The load is extended by at most this much for clients that wait for a lost message. */
const WAITED_MS_MAX = 10_000;
const LIFETIME_MS_MAX = 30_000;
/** The load goes on for this long after a long fault. */
export const AFTERMATH_MS = 300;
/** Runs begin at 22:13 UTC, so the longer jumps pass midnight. None outlasts an idempotency key. */
const JUMPS_MS = [61_000, 7_200_000, 46_800_000];

export class Aim {
  /** The faults that have hit something, with their times. */
  readonly struck: Map<AimedFault, number> = new Map();
  /** Whether nodes may restart, which needs frequent snapshots. */
  readonly restartsNodes: boolean;
  readonly hasSchedule: boolean;
  /** Whether the cluster soon forgets its past. */
  readonly hasShortHistory: boolean;
  /** Whether the clients stay at followers, which may lag. */
  readonly usesFollowers: boolean;
  /** Empty if the clients have the lifetimes and deadlines of production. */
  readonly limits: { readonly sessionTtlMs?: number; readonly timeoutMs?: number };
  /** The delay between a client and the nodes. It widens races, and makes a busy loop cheaper. */
  readonly latencyMs: number;
  /** The end of the last long fault. */
  busyUntilMs = 0;
  /** The sum of the long faults and waits, which does not count as time of the load. */
  busyMs = 0;
  readonly sequels: Sequels;
  readonly #seed: number;
  readonly #maySkip: boolean;
  readonly #kinds: readonly AimedKind[];
  readonly #planned: readonly AimedFault[] | null;
  /** By client. */
  readonly #sparedWrites: number[] = [];
  /** The clients that have been at each place. */
  readonly #visitors = new Map<string, Set<number>>();
  /** The clients that share code with another one. */
  readonly #rivals = new Set<number>();
  readonly #historyUsers = new Set<number>();
  /** The pauses that a step of another client has ended. */
  readonly #endedEarly = new Set<AimedFault>();
  #lifetimeMs: number;
  #waitedMs = 0;

  constructor(run: ApplicationRun, allowed: readonly ApplicationFault[] | undefined) {
    const { seed, aimed = [] } = run;
    const allows = (name: ApplicationFault): boolean => allowed?.includes(name) ?? true;
    const themes = THEMES.map((theme) => ({
      ...theme,
      kinds: theme.kinds.filter((kind) => allows(KINDS[kind].needs)),
    })).filter(({ kinds }) => kinds.length > 0);
    const { kinds = [], hasSchedule = allowed !== undefined } = themes[seed % themes.length] ?? {};
    const random = new Random(seed, "lifetimes");
    const limits = { sessionTtlMs: random.pick([600, 800, 1_000]), timeoutMs: random.pick([500, 800, 1_500]) };
    this.#seed = seed;
    this.#kinds = run.keepsHistory === true ? kinds.filter((kind) => kind !== "compaction") : kinds;
    this.#planned = aimed;
    this.hasSchedule = run.hasSchedule ?? hasSchedule;
    this.restartsNodes = this.hasSchedule || kinds.includes("restart");
    this.hasShortHistory = this.#kinds.includes("compaction");
    this.usesFollowers = kinds.includes("lag") && !this.hasSchedule;
    this.sequels = new Sequels(seed, allows, !this.hasSchedule && !this.usesFollowers);
    this.#maySkip = allows("time-jump");
    this.limits = kinds.some((kind) => /^(?:client|lost)-/u.test(KINDS[kind].needs)) ? limits : {};
    this.latencyMs = allows("client-slow") ? random.pick([3, 8, 15]) : 0;
    this.#lifetimeMs = limits.sessionTtlMs;
  }

  /** Learns of a time to live or a lock delay that the user's code has asked for. */
  noteLifetime(ms: number): void {
    if (ms <= LIFETIME_MS_MAX) this.#lifetimeMs = Math.max(this.#lifetimeMs, ms);
  }

  /** Learns that a client watches keys, or reads their past. */
  noteHistoryUse(client: number): void {
    this.#historyUsers.add(client);
  }

  /** Learns that a step of another client has ended a pause `savedMs` before its limit. */
  noteEarlyEnd(fault: AimedFault, savedMs: number, nowMs: number): void {
    this.#endedEarly.add(fault);
    if (this.#planned !== null || !isLong(fault)) return;
    this.busyUntilMs = nowMs + AFTERMATH_MS;
    this.busyMs -= Math.floor(savedMs);
  }

  /** Learns of time in which the clients could do nothing. */
  noteWait(ms: number): void {
    this.#waitedMs += ms;
    if (this.#planned === null && this.#waitedMs <= WAITED_MS_MAX) this.busyMs += ms;
  }

  /** Returns the fault for a step, if any. The caller adds it to `struck` once it has hit something. */
  choose(step: ClientStep, nowMs: number, mayDraw: boolean): AimedFault | undefined {
    const { client, site, count } = step;
    if (this.#planned !== null)
      return this.#planned.find((each) => each.client === client && each.site === site && each.count === count);
    if (!mayDraw || this.#kinds.length === 0) return undefined;
    this.#noteVisit(step);
    const random = new Random(this.#seed, `aim ${client} ${site} ${count}`);
    const sequel = this.#chooseSequel(step, nowMs);
    if (sequel !== undefined) return sequel;
    if ((step.begins === "write" || step.begins === "transaction") && this.#sparedWrites[client]! > 0) {
      this.#sparedWrites[client]! -= 1;
      return undefined;
    }
    const kind = this.#kinds.find((each) => random.fraction() < this.#chanceOf(each, step, nowMs));
    if (kind === undefined) return undefined;
    if (OF_WRITES.includes(kind)) this.#sparedWrites[client] = random.pick(SPARED_WRITES);
    const fault = { client, site, count, kind, ms: this.#drawMs(kind, random), choice: random.below(2520) };
    if (isLong(fault)) this.busyUntilMs = nowMs + fault.ms + AFTERMATH_MS;
    if (isLong(fault) || kind === "crash") this.busyMs += fault.ms;
    if (kind === "long-pause" || kind === "disconnect") this.sequels.noteLongFault(step, fault, nowMs);
    return fault;
  }

  /** Returns the skip of time for a tick of the load, if any. `drawSkipMs` returns 0 for none. */
  chooseSkip(count: number, drawSkipMs: () => number): AimedFault | undefined {
    if (this.#planned !== null) return this.#planned.find((each) => each.site === SKIP_SITE && each.count === count);
    const ms = this.#maySkip ? drawSkipMs() : 0;
    return ms === 0 ? undefined : { client: -1, site: SKIP_SITE, count, kind: "time-jump", ms, choice: 0 };
  }

  #chooseSequel(step: ClientStep, nowMs: number): AimedFault | undefined {
    const { client, site, count } = step;
    const sequel = this.sequels.draw(step, nowMs, nowMs >= this.busyUntilMs && this.busyMs <= BUSY_MS_MAX);
    if (sequel === undefined) return undefined;
    const random = new Random(this.#seed, `sequel ${client} ${site} ${count}`);
    const takeoverMs = this.#lifetimeMs + TAKEOVER_MS;
    const fault = (kind: AimedFault["kind"], ms: number, lastsMs: number): AimedFault => {
      this.busyUntilMs = Math.max(this.busyUntilMs, nowMs + lastsMs + AFTERMATH_MS);
      this.busyMs += lastsMs;
      return { client, site, count, kind, ms, choice: random.below(2520) };
    };
    if (sequel === "second-failover") return fault("crash", drawDowntimeMs(random), takeoverMs);
    const ms = sequel === "pause-for-key" ? takeoverMs + SAME_KEY_MS : drawMs(random, 400, 1_500);
    return fault(sequel, ms, ms);
  }

  #noteVisit({ client, place, begins }: ClientStep): void {
    if (begins === "life") return;
    const visitors = this.#visitors.get(place) ?? new Set();
    this.#visitors.set(place, visitors.add(client));
    if (visitors.size > 1) for (const visitor of visitors) this.#rivals.add(visitor);
  }

  #chanceOf(kind: AimedKind, { client, site, count, begins, isHolder }: ClientStep, nowMs: number): number {
    const { chance, most } = KINDS[kind];
    const earlier = [...this.struck.keys()].filter((fault) => fault.kind === kind);
    if (earlier.length >= most) return 0;
    if (!(BEGINNINGS[kind]?.includes(begins) ?? begins !== "life")) return 0;
    if (kind === "clock-offset") return chance;
    if (kind === "compaction" && !this.#historyUsers.has(client)) return 0;
    if (kind === "lag" && !this.usesFollowers) return 0;
    // A wait for a rival that does not come is dear.
    if (kind === "pause-for-rival") {
      const misses = earlier.filter((fault) => !this.#endedEarly.has(fault)).length;
      if (!this.#rivals.has(client) || misses >= 2) return 0;
    }
    // A restart matters once there is some state.
    if (kind === "restart") return count > 3 ? chance : 0;
    if (!isLong({ kind })) return chance / Math.sqrt(count);
    // Another client must be free to take over. A run has few long faults, so each gets a site of its own.
    if (nowMs < this.busyUntilMs || this.busyMs > BUSY_MS_MAX || earlier.some((fault) => fault.site === site)) return 0;
    if (isHolder && kind === "long-pause" && begins === "write") return HOLDER_WRITE_CHANCE;
    return isHolder ? 4 * chance : chance / Math.sqrt(count);
  }

  #drawMs(kind: AimedKind, random: Random): number {
    const takeoverMs = this.#lifetimeMs + TAKEOVER_MS;
    if (isLong({ kind })) {
      const isLonger = random.below(6) === 0;
      return takeoverMs + (isLonger ? drawMs(random, 1_000, LONG_MS_MAX - TAKEOVER_MS) : random.below(400));
    }
    if (kind === "crash") {
      const isAway = [...this.struck.keys()].some((fault) => fault.kind === kind && fault.ms > TAKEOVER_MS);
      return random.below(8) === 0 && !isAway ? takeoverMs : drawDowntimeMs(random);
    }
    if (kind === "short-disconnect") return drawMs(random, 150, 500);
    if (kind === "clock-offset") return random.pick([-1, 1]) * drawMs(random, 20, 3_000);
    if (kind === "compaction" || kind === "slow-read" || kind === "lag") return drawMs(random, 60, 600);
    if (kind === "time-jump") return random.pick(JUMPS_MS);
    if (kind === "wrong-clock") return random.pick([-1, 1]) * random.pick([3_000, ...JUMPS_MS]);
    return drawMs(random, kind === "short-pause" || kind === "late-request" ? 40 : 300, 1_400);
  }
}

/** The usual time for which a killed client stays down. */
export function drawDowntimeMs(random: Random): number {
  return drawMs(random, 1, 600);
}

/** Each order of magnitude is equally likely. */
function drawMs(random: Random, least: number, most: number): number {
  return Math.round(least * (most / least) ** random.fraction());
}

export function isLong({ kind }: Pick<AimedFault, "kind">): boolean {
  return kind === "long-pause" || kind === "pause-for-rival" || kind === "pause-for-key" || kind === "disconnect";
}
