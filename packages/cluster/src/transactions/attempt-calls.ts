import { type Clock, type Code, type InnerReason, Knob, QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { pause, routerOf } from "@quorate/client";
import {
  type Abort,
  type Attempt,
  COMMIT_ADDRESS,
  type CommitRequest,
  commitRequests,
  fitWrites,
  type RangesCommand,
  type RangesQuery,
  type RangesResult,
  readAbort,
  type Verdict,
} from "@quorate/keyed";
import { clipReason } from "@quorate/machine";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { type AtRevision, callRanges, queryGroup, type ReportFor } from "../runtime/group-calls.ts";
import type { NodeContext } from "../runtime/node-context.ts";
import { OwnClient } from "../runtime/own-client.ts";

const LIMIT = { timeoutMs: 5_000 };
const CLAIM_LIMIT = { timeoutMs: 2_000 };
/** Opening the sessions again would add a round trip to a transaction, so they outlast the usual gaps between two. */
const IDLE_MS = new Knob("transactions.idleMs", 60_000);
/** A paused group is asked again this often, for as long as a pause can last. */
const PAUSE_POLL_MS = 20;
const PAUSE_POLLS_MAX = 250;
/** Errors that another attempt would meet again. */
const FINAL_CODES: ReadonlySet<Code> = new Set<Code>([
  "BAD_COMMAND",
  "DISK_FULL",
  "MACHINE_FAULT",
  "MEMORY_FULL",
  "NOT_ACTIVE",
  "TOO_LARGE",
]);

/**
 * Sends the steps of attempts to their groups. A session applies each step once (rule 34). These sessions are not those
 * of the node's other work, behind which a step would wait while keys are reserved.
 */
export class AttemptCalls {
  readonly #clock: Clock;
  readonly #client: OwnClient;

  constructor({ clock, connect }: NodeContext) {
    this.#clock = clock;
    this.#client = new OwnClient(clock, connect);
  }

  use<T>(work: (quorate: Quorate) => Promise<T>): Promise<T> {
    return this.#client.use(work, IDLE_MS.value);
  }

  call(group: number, command: RangesCommand, timeoutMs: number = LIMIT.timeoutMs): Promise<AtRevision<RangesResult>> {
    return this.use((quorate) => callRanges(quorate, group, command, { timeoutMs }));
  }

  ask<Q extends NonNullable<RangesQuery>>(
    group: number,
    query: Q,
  ): Promise<ReportFor<Q> & { readonly readAt: number }> {
    return this.use((quorate) => queryGroup(quorate, group, query, LIMIT));
  }

  /** For commands that the clean-up repeats, or that an expiry replaces. Returns null if the group does not take it. */
  async tryCall(group: number, command: RangesCommand): Promise<RangesResult | null> {
    try {
      return await this.call(group, command);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // If the nodes limit the size of commands, a vague receipt is better than keys that stay reserved.
      if (error.code !== "TOO_LARGE" || command.kind !== "resolve" || command.writes === undefined) return null;
      const writes = fitWrites(command.writes, 0);
      const isShorter = JSON.stringify(writes).length < JSON.stringify(command.writes).length;
      return isShorter ? this.tryCall(group, { ...command, writes }) : null;
    }
  }

  /**
   * Sends a claim as a client does, so the reply does not wait for a standby. Returns its revision; null if the group
   * does not take it.
   */
  async tryClaim(group: number, request: Exclude<CommitRequest, { kind: "commit" }>): Promise<number | null> {
    try {
      const bytes = commitRequests.encode(request);
      return (await this.use(({ client }) => routerOf(client).callerOf(group).call(COMMIT_ADDRESS, bytes, CLAIM_LIMIT)))
        .revision;
    } catch (error) {
      if (error instanceof QuorateError) return null;
      throw error;
    }
  }

  /** Returns whether all `groups` have resolved the attempt. */
  async resolve(
    groups: readonly number[],
    id: string,
    committedAt: number,
    writes?: Verdict["writes"],
  ): Promise<boolean> {
    const resolveAt = async (group: number): Promise<boolean> => {
      for (let polls = 0; ; polls++) {
        const result = await this.tryCall(group, { kind: "resolve", id, committedAt, writes });
        if (result === null) return this.#isLost(group);
        if (result.kind !== "declined" || polls === PAUSE_POLLS_MAX) return result.kind === "done";
        await pause(this.#clock, PAUSE_POLL_MS);
      }
    };
    return (await Promise.all(groups.map(resolveAt))).every(Boolean);
  }

  /** Asks the coordinator for the outcome, and passes it on (rule 35). Returns null without an answer. */
  async inquire(attempt: Attempt, participants: readonly number[]): Promise<number | null> {
    const verdict = await this.tryCall(attempt.coordinator, { kind: "inquire", attempt });
    if (verdict?.kind !== "verdict") return null;
    await this.resolve(participants, attempt.id, verdict.committedAt, verdict.writes);
    return verdict.committedAt;
  }

  close(): Promise<void> {
    return this.#client.close();
  }

  /** A main group that lost the end of its log may have forgotten an added group, which then never answers. */
  async #isLost(group: number): Promise<boolean> {
    try {
      const { groups } = await this.use((quorate) => quorate.machine(catalogMachine).read(null, LIMIT));
      return group >= FIRST_KEYED_GROUP + groups.length;
    } catch (error) {
      if (error instanceof QuorateError) return false;
      throw error;
    }
  }
}

export interface RequestAbort extends Abort {
  /** That of the error which has caused the abort. Logs and replies do not hold it. */
  readonly innerReason?: InnerReason;
}

/** Returns the abort that follows from the error of a request to `group`. */
export function abortOf(error: unknown, group: number, part: number): RequestAbort {
  if (!(error instanceof QuorateError)) throw error;
  const reason = clipReason(`group ${group}: ${error.message}`);
  if (error.code === "WRONG_GROUP") return { cause: "moved", part, reason };
  // A group that nodes of two releases have begun gets `quorate.ranges` after the upgrade.
  const code = error.code === "UNKNOWN_MACHINE" ? "NOT_ACTIVE" : error.code;
  const { innerReason } = error;
  const cause = FINAL_CODES.has(code) ? code : "silent";
  return readAbort(error) ?? { cause, part, reason, ...(innerReason !== undefined && { innerReason }) };
}
