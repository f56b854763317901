import { type Clock, QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";

const POLL_MS = 200;

/** What a procedure on members gets from its caller, which is a command or a program. */
export interface MemberTask {
  readonly clock: Pick<Clock, "after" | "nowMs">;
  /** The limit of each wait. 0 means none. */
  readonly timeoutMs: number;
  /** Once it has aborted, no further change is requested. */
  readonly signal?: AbortSignal;
  /** Names the caller in advice. */
  readonly caller: "command" | "program";
  readonly warn: (message: string) => void;
  /** Gets what the procedure waits for, each time that it finds out. */
  readonly onWaiting?: (what: string) => void;
}

export function deadlineOf({ clock, timeoutMs }: MemberTask): number {
  return clock.nowMs() + (timeoutMs || Infinity);
}

export function limitOf({ timeoutMs, signal }: MemberTask): Pick<MemberTask, "timeoutMs" | "signal"> {
  return signal === undefined ? { timeoutMs } : { timeoutMs, signal };
}

export function adviseRepeat({ caller }: MemberTask): string {
  return caller === "command" ? "run the command again" : "call again";
}

export function throwIfAborted({ signal }: MemberTask): void {
  if (signal?.aborted === true)
    throw new QuorateError("ABORTED", "the caller has stopped waiting", { outcome: "unknown" });
}

export async function untilNextPoll(task: MemberTask): Promise<void> {
  await pause(task.clock, POLL_MS, task.signal);
  throwIfAborted(task);
}
