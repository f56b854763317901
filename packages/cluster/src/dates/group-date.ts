import { checkInt, type Codec, QuorateError, showDuration, tupleCodec } from "@quorate/base";
import type { Done, Replica } from "@quorate/log";
import {
  DATE_AHEAD_MS,
  DATE_MACHINE,
  DATE_SLACK_MS,
  dateMachine,
  type Reply,
  SESSION_MACHINE,
  type SetDate,
} from "@quorate/machine";
import { quorumOf } from "@quorate/paxos";
import type { NodeContext } from "../runtime/node-context.ts";
import { type MajorityBounds, type MajorityClock, settlesDate } from "./majority-clock.ts";

/** The node request that asks the leader of a group for a step with the present date. */
export const DATE_STEP_TOPIC = "date-step";
export const groupCodec: Codec<number> = tupleCodec(checkInt(1, Number.MAX_SAFE_INTEGER));

/** A query needs a step that is at most this old. A follower relies on its leader's, so the ages add up. */
const FRESH_MS = 500;
/** If the wall clock moves this far against the monotonic one, it was set, or the machine has slept. */
const JUMP_MS = 500;

export interface GroupDateContext extends NodeContext {
  readonly majority: MajorityClock;
  /** Returns a number that no other request without a session has. */
  readonly nextNonce: () => number;
  /** Whether a machine declares dates. Otherwise, commands only need to follow the date into the log (rule 46). */
  readonly awaitsResult: boolean;
}

/** What the leader knows after it has set the date. The times are offsets from its monotonic clock. */
interface Confirmation {
  /** Null if the log has no date, because the clocks disagree. */
  readonly runningMs: number | null;
  readonly wallMs: number;
  readonly logVersion: number | undefined;
}

/** `again`: the leader has changed, or the log has no date machine. */
type Outcome = "set" | "again" | QuorateError;

/** Keeps the date of one group close to the clocks of its voters (rule 46). */
export class GroupDate {
  /** Empty unless the date stands still. */
  problem = "";
  /** The sessions that have a command which waits for the running attempt. */
  readonly waitingSessions: Set<number> = new Set();
  readonly #context: GroupDateContext;
  readonly #replica: Replica;
  #confirmation: Confirmation | null = null;
  /** When the last successful attempt to set the date began. */
  #steppedMs = -Infinity;
  /** Those who wait for the running attempt; null if none runs. */
  #waiting: ((outcome: Outcome) => void)[] | null = null;
  /** Whether the running attempt has submitted the date, and has let the commands follow it. */
  #isSubmitted = false;

  constructor(context: GroupDateContext, replica: Replica) {
    this.#context = context;
    this.#replica = replica;
    replica.followLeader(() => {
      // Log time stands still between two leaders, and the date with it.
      this.#confirmation = null;
      this.problem = "";
      this.#finish(this.#waiting, "again");
      this.confirm();
    });
  }

  get isStopped(): boolean {
    return this.#replica.state().error !== null;
  }

  /** Whether a command must wait for `beforeCommand`. */
  get holdsCommands(): boolean {
    if (this.#isSubmitted) return false;
    if (this.#confirmation !== null && Math.abs(this.#wallOffsetMs - this.#confirmation.wallMs) < JUMP_MS) return false;
    this.#confirmation = null;
    const { leader, openBallot, versions, error } = this.#replica.state();
    // A leader that has not opened yet may not have applied the activation.
    const mayHaveDate = versions.has(DATE_MACHINE) || versions.size === 0 || openBallot === 0;
    return leader === this.#context.node && error === null && mayHaveDate;
  }

  /** Calls `done` once the date is set, in the order of the calls. */
  beforeCommand(done: (error: QuorateError | null) => void): void {
    this.#set((outcome) => done(outcome instanceof QuorateError ? outcome : null));
  }

  /** Whether a query must wait for `beforeQuery`. */
  get holdsQueries(): boolean {
    return this.#context.clock.nowMs() - this.#steppedMs > FRESH_MS;
  }

  beforeQuery(done: (error: QuorateError | null) => void): void {
    if (!this.#replica.state().versions.has(DATE_MACHINE)) return done(null);
    this.#set((outcome) => {
      // A cluster with full disks must still answer reads.
      if (outcome === "set" || (outcome !== "again" && outcome.code === "DISK_FULL")) return done(null);
      const why = outcome === "again" ? "its leader has changed" : outcome.message;
      done(
        new QuorateError("NO_LEADER", `group ${this.#replica.group} cannot tell the date: ${why}`, {
          outcome: "not-applied",
        }),
      );
    });
  }

  /** Answers `DATE_STEP_TOPIC`. */
  stepForFollower(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#replica.state().leader !== this.#context.node) return reject(noLeader(this.#replica.group));
      if (!this.holdsQueries) return resolve();
      this.beforeQuery((error) => (error === null ? resolve() : reject(error)));
    });
  }

  /** Sets the date if this node leads and has not done so. Overdue timers then fire. */
  confirm(): void {
    if (this.holdsCommands) this.#set(() => undefined);
  }

  /** Compares the date with the clocks, and writes to the log only if it is off. */
  async check(): Promise<void> {
    const confirmation = this.#confirmation;
    if (confirmation === null) return;
    // Without a majority, the date goes on with log time until the next check.
    const bounds = await this.#measure().catch(() => null);
    if (bounds === null || this.#confirmation !== confirmation) return;
    const { runningMs } = confirmation;
    const isOff =
      runningMs === null
        ? settlesDate(bounds) || confirmation.logVersion !== this.#logVersion
        : runningMs < bounds.earliestMs - DATE_SLACK_MS || runningMs > bounds.latestMs + 2 * DATE_SLACK_MS;
    if (isOff || this.problem !== "") this.#set(() => undefined);
  }

  /** Whether this node leads, and calls that need the date fail because the clocks have not agreed. */
  get lacksDate(): boolean {
    return this.#confirmation?.runningMs === null;
  }

  get leads(): boolean {
    return this.#confirmation !== null;
  }

  /** Only a log with the rule `hasOneDate` stores the lower bound of clocks that disagree. */
  get #logVersion(): number | undefined {
    return this.#replica.state().versions.get(SESSION_MACHINE);
  }

  get #wallOffsetMs(): number {
    const { clock } = this.#context;
    return clock.wallMs() - clock.nowMs();
  }

  #measure(): Promise<MajorityBounds> {
    const { members } = this.#replica.state().membership;
    const isQuorum = (nodes: readonly number[]): boolean => {
      const quorum = quorumOf(members);
      const answered = members.voters.filter(({ node }) => nodes.includes(node));
      const bits = answered.reduce((sum, { node, incarnation }) => sum | quorum.bit(node, incarnation), 0);
      return quorum.isPrepareQuorum(bits) && quorum.isAcceptQuorum(bits);
    };
    const voters = members.voters.map(({ node }) => node);
    return this.#context.majority.measure(voters, isQuorum);
  }

  #set(done: (outcome: Outcome) => void): void {
    if (this.#waiting !== null) return void this.#waiting.push(done);
    const waiting = (this.#waiting = [done]);
    const beganMs = this.#context.clock.nowMs();
    const attempt = async (): Promise<void> => {
      const confirmation = await this.#attempt(() => this.#release(waiting));
      if (this.#waiting !== waiting) return;
      this.#confirmation = confirmation;
      this.#steppedMs = beganMs;
      this.#finish(waiting, "set");
    };
    this.#context.bugs.guard("dates", attempt, (error) =>
      this.#finish(waiting, error.code === "BAD_COMMAND" ? "again" : error),
    );
  }

  /** Saves the first commands of a new leader the round trip in which the date is chosen. */
  #release(waiting: ((outcome: Outcome) => void)[]): void {
    if (this.#context.awaitsResult || this.#waiting !== waiting) return;
    this.#isSubmitted = true;
    this.waitingSessions.clear();
    for (const done of waiting.splice(0)) done("set");
  }

  #finish(waiting: readonly ((outcome: Outcome) => void)[] | null, outcome: Outcome): void {
    if (waiting === null || this.#waiting !== waiting) return;
    this.#waiting = null;
    this.#isSubmitted = false;
    this.waitingSessions.clear();
    for (const done of waiting) done(outcome);
  }

  /** Returns null if another node leads, and has set the date. */
  async #attempt(onSubmitted: () => void): Promise<Confirmation | null> {
    const { node, clock, ask } = this.#context;
    const { group, leader } = this.#replica.state();
    if (leader === 0) throw noLeader(group);
    if (leader !== node) return ask(leader, DATE_STEP_TOPIC, groupCodec.encode(group)).then(() => null);
    const wallMs = this.#wallOffsetMs;
    const logVersion = this.#logVersion;
    const bounds = await this.#measure();
    const dateOf = (offsetMs: number): number => Math.max(0, Math.floor(clock.nowMs() + offsetMs));
    const reply = this.#submit([dateOf(bounds.earliestMs), dateOf(bounds.latestMs), settlesDate(bounds)]);
    onSubmitted();
    const { bytes } = await reply;
    const reading = dateMachine.codecs.result.decode(bytes);
    if (reading === null) return { runningMs: null, wallMs, logVersion };
    const [runningMs, dateMs] = reading;
    const stands = `the date of group ${group} is ${showDuration(dateMs - runningMs)} ahead of the clocks. It stands still until they reach it, or until: quorate date reset`;
    if (dateMs - runningMs > DATE_AHEAD_MS && this.problem === "") this.#context.warn("date-stopped", stands);
    this.problem = dateMs - runningMs > DATE_AHEAD_MS ? stands : "";
    return { runningMs: runningMs - clock.nowMs(), wallMs, logVersion };
  }

  /** The command needs no session: it does no harm to apply it twice. */
  #submit(command: SetDate): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const done: Done<Reply> = (error, reply) => (error === null ? resolve(reply) : reject(error));
      const request = { session: 0, number: this.#context.nextNonce() };
      this.#replica.submit(request, 0, DATE_MACHINE, dateMachine.codecs.command.encode(command), done);
    });
  }
}

export function noLeader(group: number): QuorateError {
  return new QuorateError("NO_LEADER", `the leader of group ${group} is not known`, { outcome: "not-applied" });
}
