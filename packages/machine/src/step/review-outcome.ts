/**
 * Tells a step what the leader's review has decided about the commands of its batch (rule 76).
 *
 * A command is named by the index of its request in the batch, and by its part: the request's own command has 0, and
 * those that it carries count from 1, in the order of `SystemMachine.inner`. A step decodes them in that order.
 */
import { checkBoolean, checkInt, checkList, checkText, checkTuple, sameBytes, tupleCodec } from "@quorate/base";
import type { BatchCommand } from "../contract/batch.ts";
import { corruptImage } from "../contract/record-image.ts";
import type { ReviewedCommand } from "../contract/review.ts";
import { MACHINE_NAME_LENGTH_MAX } from "../contract/versions.ts";

/** A request has at most one, because a transaction ends at its first invalid part. */
export type Rejection = readonly [index: number, part: number, needsUpgrade: boolean];

/** The oldest release that has accepted the commands of a machine, if it is newer than the version in force. */
export type Acceptance = readonly [machine: string, version: number];

/** What this process has learned about a command in its own review. */
export interface Finding extends ReviewedCommand {
  readonly index: number;
  readonly part: number;
  /** `UNDECODED` if the step must decode the command itself. */
  decoded: unknown;
  /** Why this release rejects the command; null if it does not. */
  reason: string | null;
}

export const UNDECODED: unique symbol = Symbol("undecoded");

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const outcomeCodec = tupleCodec(
  checkTuple(
    checkList(checkTuple(natural, natural, checkBoolean), Infinity),
    checkList(checkTuple(checkText(MACHINE_NAME_LENGTH_MAX), natural), Infinity),
  ),
);

export function encodeOutcome(rejections: readonly Rejection[], acceptances: readonly Acceptance[]): Uint8Array {
  return outcomeCodec.encode([rejections, acceptances]);
}

export class ReviewOutcome {
  readonly #commands: readonly BatchCommand[];
  readonly #rejections: readonly Rejection[] = [];
  readonly #acceptances: readonly Acceptance[] = [];
  readonly #findings: readonly Finding[];
  #index = 0;
  #part = -1;
  #rejectionAt = 0;
  #findingAt = 0;

  /**
   * @param findings - empty unless this process has proposed the batch.
   * @throws QuorateError `LOG_CORRUPT` for bytes that `encodeOutcome` cannot have returned.
   */
  constructor(commands: readonly BatchCommand[], bytes: Uint8Array | undefined, findings: readonly Finding[]) {
    this.#commands = commands;
    this.#findings = findings;
    try {
      if (bytes !== undefined) [this.#rejections, this.#acceptances] = outcomeCodec.decode(bytes);
    } catch (cause) {
      throw corruptImage("the review of a batch cannot be decoded", cause);
    }
  }

  /** Must be called before each request, in the order of the batch. */
  beginRequest(command: BatchCommand): void {
    this.#index = this.#commands.indexOf(command, this.#index);
    this.#part = -1;
  }

  /** Must be called once for each command that the request decodes. Returns null if the review has not rejected it. */
  beginCommand(): Rejection | null {
    this.#part += 1;
    const rejections = this.#rejections;
    while (this.#rejectionAt < rejections.length && rejections[this.#rejectionAt]![0] < this.#index)
      this.#rejectionAt += 1;
    const rejection = rejections[this.#rejectionAt];
    return rejection?.[0] === this.#index && rejection[1] === this.#part ? rejection : null;
  }

  /** Returns each finding at most once, because a machine may change the command that it gets. */
  takeFinding(machine: string, command: Uint8Array): Finding | null {
    for (; this.#findingAt < this.#findings.length; this.#findingAt++) {
      const finding = this.#findings[this.#findingAt]!;
      const distance = finding.index - this.#index || finding.part - this.#part;
      if (distance > 0) break;
      if (distance < 0) continue;
      this.#findingAt += 1;
      return finding.machine === machine && sameBytes(finding.command, command) ? finding : null;
    }
    return null;
  }

  /** Returns the version of `Acceptance`; 0 if a release of the version in force has reviewed the commands. */
  findAcceptingVersion(machine: string): number {
    return this.#acceptances.find(([name]) => name === machine)?.[1] ?? 0;
  }
}
