import type { QuorateError, RequestId } from "@quorate/base";
import { MACHINE_ADDRESS_LENGTH_MAX } from "@quorate/machine";
import { malformed, noLeader, overloaded, tooLarge } from "../errors.ts";
import type { Applier } from "./applier.ts";
import type { Batcher } from "./batcher.ts";
import type { EngineView } from "./engine-view.ts";
import type { FullDiskPolicy } from "./full-disk.ts";
import { findMemoryRefusal } from "./full-memory.ts";
import type { ReplicaContext } from "./replica-context.ts";

/** Decides whether this replica can accept a command now. */
export class Admission {
  readonly #context: ReplicaContext;
  readonly #view: EngineView;
  readonly #batcher: Batcher;
  readonly #fullDisk: FullDiskPolicy;
  readonly #applier: Applier;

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
    const fullDiskRefusal = this.#fullDisk.findRefusal(this.#view.membership.members, request);
    if (fullDiskRefusal !== null) return fullDiskRefusal;
    if (this.#batcher.waitingCount >= waitingCommandsMax)
      return overloaded(group, "waitingCommandsMax", waitingCommandsMax, request);
    if (this.#batcher.waitingBytes >= waitingBytesMax)
      return overloaded(group, "waitingBytesMax", waitingBytesMax, request);
    if (!this.#context.directory.hasFullMemory) return null;
    const { members } = this.#view.membership;
    return findMemoryRefusal(this.#context, members, this.#applier.composite, {
      request,
      releasedTo,
      machine,
      command,
    });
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
