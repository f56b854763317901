import type { FairQueueEntry, RequestId } from "@quorate/base";
import type { BatchCommand, Reply } from "@quorate/machine";
import type { Done } from "../../disk/disk.ts";

/**
 * A request that at least one caller waits for. The object also serves as the request's command in
 * a batch.
 */
export interface PendingRequest extends BatchCommand {
  readonly request: RequestId;
  /** Lower than in the client's request if that one released results of pending requests. */
  readonly releasedTo: number;
  readonly machine: string;
  readonly command: Uint8Array;
  readonly count: 1;
  /** The length of `command`. */
  readonly bytes: number;
  /** The callbacks of all callers that sent this request while it was pending. */
  readonly callbacks: Done<Reply>[];
  /**
   * Whether this node has proposed the request. If so, the request may still be applied, even if
   * this node no longer leads. If this node then refuses the request, it must report the outcome as
   * `unknown` (rule 24).
   */
  isProposed: boolean;
  /** Whether the callbacks were called. */
  isSettled: boolean;
  /** Whether it takes the urgent lane (see `CommandGate`). */
  isUrgent: boolean;
  /** The time that applying it is expected to take. Set by `CommandGate`. */
  applyMs: number;
  /** Null unless `CommandGate` has held it. */
  heldEntry: FairQueueEntry<number | string, PendingRequest> | null;
}
