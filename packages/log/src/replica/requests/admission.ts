import type { QuorateError, RequestId } from "@quorate/base";
import { type BatchCommand, DATE_MACHINE, MACHINE_ADDRESS_LENGTH_MAX, SESSION_MACHINE } from "@quorate/machine";
import { malformed, noLeader, overloaded, tooLarge } from "../../errors.ts";
import type { ShortageLevel } from "../../shortage.ts";
import type { Applier } from "../apply/applier.ts";
import { type Batcher, LOW_SPACE_BATCH_SHARE } from "./batcher.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { FullDiskPolicy } from "./full-disk.ts";
import { findMemoryRefusal, findReadRefusal } from "./full-memory.ts";
import { findImportRefusal } from "./large-imports.ts";
import type { PendingRequests } from "./pending-requests.ts";
import { admits, type CommandTraits } from "./shortage-policy.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/** A new leader must set the date before a room with dates can be deleted. Each query would set it too. */
const FULL_DISK_DATE_MS = 60_000;

/** Decides whether this replica can accept a command now. */
export class Admission {
  readonly #context: ReplicaContext;
  readonly #view: EngineView;
  readonly #batcher: Batcher;
  readonly #fullDisk: FullDiskPolicy;
  readonly #applier: Applier;
  /** As of the last turn. */
  #diskLevel: ShortageLevel = "none";
  #dateAdmittedMs = -Infinity;

  constructor(context: ReplicaContext, view: EngineView, batcher: Batcher, fullDisk: FullDiskPolicy, applier: Applier) {
    this.#context = context;
    this.#view = view;
    this.#batcher = batcher;
    this.#fullDisk = fullDisk;
    this.#applier = applier;
  }

  /**
   * Whether this node leads. Also true if it was just elected and must not propose commands yet. It
   * then queues them for its first batch.
   */
  get leadsOrWasElected(): boolean {
    return this.#batcher.openBallot !== 0 || this.#view.leader === this.#context.node;
  }

  /** Why a command cannot be submitted here now; `null` if it can. */
  findRefusal(request: RequestId, releasedTo: number, machine: string, command: Uint8Array): QuorateError | null {
    const { group, limits, clock } = this.#context;
    const { waitingCommandsMax, waitingBytesMax } = limits;
    if (!this.leadsOrWasElected)
      return noLeader(group, this.#view.findLeaderHint(clock.nowMs()), "not-applied", request);
    const invalidRequestError =
      this.#findSizeRefusal(request, command) ?? findMalformedError(group, request, releasedTo, machine);
    if (invalidRequestError !== null) return invalidRequestError;
    const fullDiskRefusal = this.#findSpaceRefusal(request, machine, command);
    if (fullDiskRefusal !== null) return fullDiskRefusal;
    const { waitingCount, waitingBytes } = this.#batcher;
    if (waitingCount >= waitingCommandsMax || waitingBytes >= waitingBytesMax) {
      const room = this.#batcher.gate.mayUseReserve(request.session, machine, command) ? 2 : 1;
      if (waitingCount >= room * waitingCommandsMax)
        return overloaded(group, "waitingCommandsMax", waitingCommandsMax, request);
      if (waitingBytes >= room * waitingBytesMax) return overloaded(group, "waitingBytesMax", waitingBytesMax, request);
    }
    const { composite } = this.#applier;
    const imported = composite.countImportedValues?.(request, machine, command) ?? 0;
    const importRefusal = imported === 0 ? null : findImportRefusal(this.#context, imported, request);
    if (importRefusal !== null) return importRefusal;
    const { rows } = composite;
    const readRefusal =
      rows?.isWhole === false ? findReadRefusal(this.#context, rows.weigh(machine, command), request) : null;
    if (readRefusal !== null || !this.#context.directory.hasFullMemory) return readRefusal;
    const { members } = this.#view.membership;
    return findMemoryRefusal(this.#context, members, request, this.#traitsOf(request, machine, command));
  }

  /** Whether `findRefusal` would admit each call of a run. False in each shortage, where that depends on what a call does. */
  admitsAll(calls: readonly BatchCommand[]): boolean {
    const { limits, directory } = this.#context;
    const { composite } = this.#applier;
    const last = calls[calls.length - 1]!;
    if (directory.hasFullMemory || composite.rows?.isWhole === false) return false;
    if (this.#fullDisk.findRefusal(this.#view.membership.members, last.request) !== null) return false;
    const { commandBytesLowest } = directory;
    let bytes = this.#batcher.waitingBytes;
    for (const { request, machine, command } of calls) {
      if (command.length > commandBytesLowest || composite.countImportedValues?.(request, machine, command))
        return false;
      bytes += command.length;
    }
    if (this.#batcher.waitingCount + calls.length > limits.waitingCommandsMax || bytes > limits.waitingBytesMax)
      return false;
    return this.findRefusal(last.request, last.releasedTo, last.machine, last.command) === null;
  }

  /**
   * Slows the batches while space is low. When a shortage begins or grows, checks the waiting commands
   * again, because they could exceed the margin. Call in each turn.
   */
  followSpace(requests: PendingRequests): void {
    const before = this.#diskLevel;
    const level = (this.#diskLevel = this.#fullDisk.findLevel(this.#view.membership.members));
    this.#batcher.mustSaveSpace = level !== "none";
    this.#batcher.isOverdrawn = level === "overdrawn";
    if (level === "none" || level === "low" || level === before || before === "overdrawn") return;
    for (const pending of this.#batcher.removeWaiting()) {
      const { request, machine, command, isProposed, isSettled } = pending;
      const refusal = isProposed || isSettled ? null : this.#findSpaceRefusal(request, machine, command);
      if (refusal === null) this.#batcher.add(pending);
      else requests.refuse(pending, refusal);
    }
  }

  /** Full disks still take some commands, because checkpoints regain the log (rule 65). */
  #findSpaceRefusal(request: RequestId, machine: string, command: Uint8Array): QuorateError | null {
    const { members } = this.#view.membership;
    const refusal = this.#fullDisk.findRefusal(members, request);
    if (refusal === null || refusal.code === "NO_LEADER") return refusal;
    const level = this.#fullDisk.findLevel(members);
    const hasLogSpace = this.#fullDisk.hasLogSpace(members);
    if (level === "overdrawn" && !hasLogSpace) return refusal;
    if (!admits("disk", level, this.#traitsOf(request, machine, command))) return refusal;
    // The client repeats the command until the checkpoints have freed a segment.
    return hasLogSpace ? null : noLeader(this.#context.group, 0, "not-applied", request);
  }

  #traitsOf(request: RequestId, machine: string, command: Uint8Array): CommandTraits {
    const { composite } = this.#applier;
    return {
      freesSpace: () => this.#helpsToFreeSpace(request, machine, command),
      needsMemory: () => composite.needsMemory(request, machine, command),
      coordinates: () => {
        if (machine === SESSION_MACHINE || machine === DATE_MACHINE) return true;
        // The margin is planned for batches of this size.
        const isSmall = command.length <= this.#batcher.entryBytesMax * LOW_SPACE_BATCH_SHARE;
        return isSmall && composite.coordinates?.(request, machine, command) === true;
      },
    };
  }

  #helpsToFreeSpace(request: RequestId, machine: string, command: Uint8Array): boolean {
    if (machine !== DATE_MACHINE) return this.#applier.composite.freesSpace?.(request, machine, command) === true;
    const nowMs = this.#context.clock.nowMs();
    if (nowMs - this.#dateAdmittedMs < FULL_DISK_DATE_MS) return false;
    this.#dateAdmittedMs = nowMs;
    return true;
  }

  /** Refuses a command that exceeds the `commandBytesMax` of any member. */
  #findSizeRefusal(request: RequestId, command: Uint8Array): QuorateError | null {
    const { group, directory } = this.#context;
    if (command.length <= directory.commandBytesLowest) return null;
    const { voters, nonVoters } = this.#view.membership.members;
    const { node, value } = directory.findLowestLimit("commandBytesMax", [...voters, ...nonVoters]);
    return command.length > value ? tooLarge(group, command.length, value, node, request) : null;
  }
}

function findMalformedError(
  group: number,
  request: RequestId,
  releasedTo: number,
  machine: string,
): QuorateError | null {
  const numbers = [request.session, request.number, releasedTo];
  if (!numbers.every((number) => Number.isSafeInteger(number) && number >= 0) || request.number === 0) {
    const words = "session and releasedTo must be integers of at least 0, and number an integer of at least 1";
    return malformed(group, words, request);
  }
  // `machine` may also contain the version that the command needs, as in `jobs@2`.
  if (machine.length > MACHINE_ADDRESS_LENGTH_MAX) {
    const words = `the name and version of the state machine have more than ${MACHINE_ADDRESS_LENGTH_MAX} characters`;
    return malformed(group, words, request);
  }
  return null;
}
