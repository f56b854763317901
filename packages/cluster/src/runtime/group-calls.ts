import { type Clock, type Code, QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { routerOf } from "@quorate/client";
import {
  type Abort,
  type Caller,
  type CallOptions,
  clipReason,
  COMMIT_ADDRESS,
  type CommitRequest,
  commitRequests,
  decodeReport,
  fitWrites,
  RANGES_ADDRESS,
  RANGES_MACHINE,
  type RangesCommand,
  rangesCommands,
  rangesQueries,
  type RangesQuery,
  type RangesReport,
  type RangesResult,
  rangesResults,
  readAbort,
  type Verdict,
} from "@quorate/machine";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { delay } from "./timers.ts";

const CALL_TIMEOUT_MS = 5_000;
const CLAIM_TIMEOUT_MS = 2_000;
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

/** Sends commands and queries to `quorate.ranges` of any group. Sessions of this node apply each command once (rule 34). */
export class GroupCalls {
  readonly #clock: Clock;
  readonly #connect: () => Quorate;
  #quorate: Quorate | null = null;
  #isClosed = false;

  constructor(clock: Clock, connect: () => Quorate) {
    this.#clock = clock;
    this.#connect = connect;
  }

  async call(
    group: number,
    command: RangesCommand,
    timeoutMs: number = CALL_TIMEOUT_MS,
  ): Promise<RangesResult & { readonly revision: number }> {
    const { bytes, revision } = await this.#callerOf(group).call(RANGES_ADDRESS, rangesCommands.encode(command), {
      timeoutMs,
    });
    return { ...rangesResults.decode(bytes), revision };
  }

  async ask<K extends RangesReport["kind"]>(
    group: number,
    query: RangesQuery & { readonly kind: K },
    options: CallOptions = {},
  ): Promise<{ readonly report: Extract<RangesReport, { kind: K }>; readonly revision: number }> {
    const { bytes, revision } = await this.#callerOf(group).read(RANGES_MACHINE, rangesQueries.encode(query), {
      timeoutMs: CALL_TIMEOUT_MS,
      ...options,
    });
    return { report: decodeReport<K>(query.kind, bytes), revision };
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
      const options = { timeoutMs: CLAIM_TIMEOUT_MS };
      return (await this.#callerOf(group).call(COMMIT_ADDRESS, commitRequests.encode(request), options)).revision;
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
        await delay(this.#clock, PAUSE_POLL_MS);
      }
    };
    return (await Promise.all(groups.map(resolveAt))).every(Boolean);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#quorate?.close();
  }

  /** A main group that lost the end of its log may have forgotten an added group, which then never answers. */
  async #isLost(group: number): Promise<boolean> {
    try {
      const { groups } = await this.#connected().machine(catalogMachine).read(null, { timeoutMs: CALL_TIMEOUT_MS });
      return group >= FIRST_KEYED_GROUP + groups.length;
    } catch (error) {
      if (error instanceof QuorateError) return false;
      throw error;
    }
  }

  #callerOf(group: number): Caller {
    return routerOf(this.#connected().client).callerOf(group);
  }

  #connected(): Quorate {
    if (this.#isClosed) throw new QuorateError("CLOSED", "not-applied", "the node stops");
    return (this.#quorate ??= this.#connect());
  }
}

/** Returns the abort that follows from the error of a request to `group`. */
export function abortOf(error: unknown, group: number, part: number): Abort {
  if (!(error instanceof QuorateError)) throw error;
  const reason = clipReason(`group ${group}: ${error.message}`);
  if (error.code === "WRONG_GROUP") return { cause: "moved", part, reason };
  // A group that nodes of two releases have begun gets `quorate.ranges` after the upgrade.
  const code = error.code === "UNKNOWN_MACHINE" ? "NOT_ACTIVE" : error.code;
  return readAbort(error) ?? { cause: FINAL_CODES.has(code) ? code : "silent", part, reason };
}
