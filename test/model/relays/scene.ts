/** What the log has really done in a run of the model of relays, and what each client has seen of it. */
import assert from "node:assert/strict";
import type { QuorateError } from "@quorate/base";
import { Patience } from "../harness/patience.ts";
import type { Caller, Run } from "../harness/run.ts";
import type { Entry } from "./journal.ts";

export const SESSION_TTL_MS = 3_000;
const TIMEOUT_MS_DEFAULT = 10_000;
/** For a backlog that passes a window of one, while each refusal costs a pause. */
const BACKLOG_MS = 1_200;
/** A client needs this long to give up a node that is silent for good. */
const WALLED_MS = 9_000;

const LOOKUP_PAUSE_MS = 200;
/** A call of several requests gives each at least a millisecond. */
const GRACE_MS = 3;

/** How the caller limits a request. */
export interface Limit {
  readonly timeoutMs: number | undefined;
  /** Its signal fires this long after the call; -1 means before it. */
  readonly abortMs: number | undefined;
}

export class Scene {
  readonly run: Run;
  readonly limits: Readonly<Record<string, number>>;
  readonly entries: Entry[] = [];
  readonly endedSessions = new Set<number>();
  /** The callers that can never reach one of the nodes again. */
  readonly walled = new Set<Caller>();
  readonly patience: Patience;
  readonly #seenRevisions = new Map<Caller, number>();
  #lastId = 0;

  constructor(run: Run) {
    this.run = run;
    this.limits = run.world.lowLimits;
    this.patience = new Patience(run);
  }

  nextId(): number {
    return ++this.#lastId;
  }

  /** The number of entries up to a revision. */
  countAt(revision: number): number {
    return this.entries.filter((entry) => entry[1] <= revision).length;
  }

  /** A read of level `session` must not go back behind this. */
  seenBy(caller: Caller): number {
    return this.#seenRevisions.get(caller) ?? 0;
  }

  noteSeen(caller: Caller, revision: number): void {
    this.#seenRevisions.set(caller, Math.max(revision, this.seenBy(caller)));
  }

  /** How much longer than a single request the caller may need for something. */
  extraMsOf(caller: Caller): number {
    return this.walled.has(caller) ? WALLED_MS : BACKLOG_MS;
  }

  /** Runs a check within a machine, where a throw would count as the machine's fault. */
  check(isRight: boolean, what: () => string): void {
    if (!isRight) this.run.spawn(Promise.reject(new assert.AssertionError({ message: what() })));
  }

  /**
   * Makes a request, and demands that it ends in time. Returns its value or its error, and whether the caller's own
   * limits explain that error.
   */
  async request<T>(caller: Caller, what: string, { timeoutMs, abortMs }: Limit, send: (options) => Promise<T>) {
    const { world } = this.run;
    const controller = new AbortController();
    const limitMs = (timeoutMs ?? TIMEOUT_MS_DEFAULT) || Infinity;
    const deadlineMs = world.nowMs + limitMs;
    let isOver = false;
    const demandEnd = async (why: string): Promise<void> => {
      await caller.sleep(GRACE_MS);
      assert.ok(isOver, `${what} outlasts ${why}`);
    };
    if (abortMs === -1) controller.abort();
    else if (abortMs !== undefined)
      this.run.spawn(caller.sleep(abortMs).then(() => (controller.abort(), demandEnd("its signal"))));
    if (limitMs < TIMEOUT_MS_DEFAULT) this.run.spawn(caller.sleep(limitMs).then(() => demandEnd("its deadline")));
    const isMet = () => isOver || this.walled.has(caller) !== wasWalled;
    const wasWalled = this.walled.has(caller);
    this.patience.expect(caller.client, `${what} ends`, isMet, this.extraMsOf(caller));
    try {
      const value = await send({ timeoutMs, signal: abortMs === undefined ? undefined : controller.signal });
      assert.notEqual(abortMs, -1, `${what} ignores its signal`);
      return { value, error: null, isExplained: false };
    } catch (thrown) {
      const error = thrown as QuorateError;
      if (error.name !== "QuorateError") throw error;
      const isShed = error.outcome === "not-applied" && (limitMs < Infinity || "client.waitingMax" in this.limits);
      const explanations = {
        ABORTED: controller.signal.aborted,
        CLOSED: caller.isClosed,
        OVERLOADED: isShed && /was not sent/u.test(error.message),
      };
      // A lookup of a range fails at once if its next pause would outlast the deadline.
      const isLookupLate = /was not found/u.test(error.message) && world.nowMs + LOOKUP_PAUSE_MS >= deadlineMs;
      const isExplained = explanations[error.code] === true || isLookupLate || world.nowMs >= deadlineMs - 0.001;
      return { value: null, error, isExplained };
    } finally {
      isOver = true;
    }
  }
}
