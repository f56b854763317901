/** Stand-ins for the neighbours of a host's parts. */
import { type Code, QuorateError } from "@quorate/base";
import { type DiskFault, type DiskOperation, MemoryDisk } from "@quorate/log";
import type { Sender } from "@quorate/paxos";
import type { Turns } from "../turns.ts";

export const senderOf = (node: number, life = 1): Sender => ({
  node,
  incarnation: node * 100,
  life,
  unit: 0,
  unitAtStart: 0,
});

export const errorOf = (code: Code): QuorateError =>
  new QuorateError(code, `an error ${code}`, { outcome: "not-applied" });

/** Returns a disk whose operations each end in a turn of their own. */
export const diskOf = (turns: Turns): MemoryDisk => new MemoryDisk({ runLater: turns.later });

/** Lets all operations of this kind fail whose path begins with `path`. */
export function breakDisk(
  disk: MemoryDisk,
  kind: DiskOperation["kind"],
  path = "",
  fault: DiskFault["kind"] = "error",
): void {
  disk.fault = (operation) =>
    operation.kind === kind && operation.path.startsWith(path) ? { kind: fault, position: 0 } : null;
}

export function mendDisk(disk: MemoryDisk): void {
  disk.fault = () => null;
}

/** Records calls as text: the name, and those arguments that are numbers. */
export class Calls {
  readonly #calls: string[] = [];
  readonly #callbacks = new Map<string, (...values: unknown[]) => void>();

  /** Returns a function that records its calls under `name`. */
  to<Result = void>(name: string, result?: Result): (...values: unknown[]) => Result {
    return (...values) => {
      const call = [name, ...values.filter((value) => typeof value === "number")].join(" ");
      const callback = values.findLast((value) => typeof value === "function");
      this.#calls.push(call);
      if (callback !== undefined) this.#callbacks.set(call, callback as never);
      return result!;
    };
  }

  /** Returns an object with these methods, which record their calls. */
  of(...names: string[]): Record<string, (...values: unknown[]) => void> {
    return Object.fromEntries(names.map((name) => [name, this.to(name)]));
  }

  /** Returns the calls since the last `take`. */
  take(): string[] {
    return this.#calls.splice(0);
  }

  /** Runs the callback that was passed to a call. */
  finish(call: string, ...values: unknown[]): void {
    this.#callbacks.get(call)!(...values);
  }
}
