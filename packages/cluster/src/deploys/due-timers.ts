import type { QuorateError } from "@quorate/base";
import type { GroupReplica, Inspector } from "@quorate/log";
import { type Duty, IDLE } from "../runtime/duty.ts";
import type { NodeContext } from "../runtime/node-context.ts";
import type { CodeHealth } from "./code-health.ts";
import { readLeadership } from "./leadership.ts";
import type { Lane } from "./runner-pool.ts";

const UNDER_WAY_MAX = 1_000;
/** Timers that may hang must not fill `UNDER_WAY_MAX`. */
const UNDER_WAY_MAX_BY_LANE = { fast: Infinity, trial: 100, slow: 1 };
/** The least pause between two looks, and so between two run records of a timer that stays due. */
const SOON_MS = 5;
/** The date may be set, and the version of the log raised, without a wake. */
const LOOK_MS_MAX = 1_000;
/** After a look has passed over so many timers, the next one waits a millisecond longer. */
const SKIPPED_PER_MS = 100;

export interface DueTimersContext extends NodeContext {
  readonly health: CodeHealth;
  /** Whether the timer of the room is under way, or calls that fire it themselves. */
  readonly isBusy: (key: string) => boolean;
  readonly fire: (key: string, lane: Lane, done: (error: QuorateError | null) => void) => void;
}

/** Starts the timers of a group when they are due, while this node leads it (deploy rule 19). */
export class DueTimers {
  readonly duty: Duty;
  readonly #context: DueTimersContext;
  readonly #inspector: Inspector;
  #leads: boolean;
  /** The date of the first timer that was not due at the last look. */
  #nextDateMs = Infinity;
  #underWay = 0;
  readonly #underWayByLane = { fast: 0, trial: 0, slow: 0 };
  #pausedUntilMs = -Infinity;

  constructor(context: DueTimersContext, replica: GroupReplica) {
    this.#context = context;
    this.duty = context.duty("timers", { round: () => this.#look(), wakeMs: SOON_MS });
    this.#inspector = replica.inspect(() => this.wake());
    this.#leads = replica.state().leader === context.node;
    replica.followLeader((leader) => {
      this.#leads = leader === context.node;
      this.wake();
    });
    this.wake();
  }

  wake(): void {
    if (this.#leads) this.duty.wake();
  }

  /** May be called within a step. */
  noteTimer(dateMs: number): void {
    if (dateMs < this.#nextDateMs) this.wake();
  }

  #look(): number {
    const { clock, health, isBusy } = this.#context;
    this.#nextDateMs = Infinity;
    if (!this.#leads) return IDLE;
    if (clock.nowMs() < this.#pausedUntilMs) return this.#pausedUntilMs - clock.nowMs();
    const leadership = readLeadership(this.#inspector);
    // A leader that was just elected soon takes commands.
    if (leadership === null) return this.#inspector.composite === null ? LOOK_MS_MAX / 20 : LOOK_MS_MAX;
    const { dateMs, rooms } = leadership;
    if (dateMs === null) return LOOK_MS_MAX / 20;
    let [skipped, isComplete] = [0, false];
    const visit = (key: string, dueMs: number, isReserved: boolean): boolean => {
      if (dueMs > dateMs) this.#nextDateMs = dueMs;
      if (dueMs > dateMs || this.#underWay >= UNDER_WAY_MAX) return false;
      const lane = health.laneOf(key, "timer");
      if (isReserved || isBusy(key) || this.#underWayByLane[lane] >= UNDER_WAY_MAX_BY_LANE[lane]) skipped++;
      else this.#fire(key, lane);
      return true;
    };
    this.#inspector.attempt(() => (isComplete = rooms.visitTimers(visit)));
    const untilNextMs = Math.max(1, this.#nextDateMs - dateMs);
    if (skipped > 0) return Math.min(untilNextMs, 4 * SOON_MS + skipped / SKIPPED_PER_MS);
    return isComplete && untilNextMs === Infinity ? IDLE : Math.min(untilNextMs, LOOK_MS_MAX);
  }

  #fire(key: string, lane: Lane): void {
    this.#underWay++;
    this.#underWayByLane[lane]++;
    this.#context.fire(key, lane, (error) => {
      this.#underWayByLane[lane]--;
      // A full disk would refuse all others too.
      if (error !== null && error.reason !== "key-reserved" && error.code !== "WRONG_GROUP")
        this.#pausedUntilMs = this.#context.clock.nowMs() + LOOK_MS_MAX / 4;
      if (--this.#underWay <= UNDER_WAY_MAX / 2 || lane === "slow") this.wake();
    });
  }
}
