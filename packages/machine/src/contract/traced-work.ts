import type { CallTracer, MachineWork } from "./machine-calls.ts";

/** Runs code of a machine that is not a `MachineCall`, so that the tracer can measure it. */
export function traceWork<T>(
  tracer: CallTracer | null | undefined,
  machine: string,
  work: MachineWork,
  run: () => T,
): T {
  return tracer?.measure === undefined ? run() : tracer.measure(machine, work, run);
}

/** The same for the items of a snapshot, which are encoded when they are read. */
export function traceItems<T>(tracer: CallTracer | null, machine: string, items: Iterable<T>): Iterable<T> {
  if (tracer?.measure === undefined) return items;
  return {
    [Symbol.iterator]() {
      const iterator = items[Symbol.iterator]();
      const next = (): IteratorResult<T> => iterator.next();
      return {
        next: () => traceWork(tracer, machine, "snapshot", next),
        return: () => iterator.return?.() ?? { done: true, value: undefined },
      };
    },
  };
}
