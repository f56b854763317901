import { encodeAnswer, QuorateError, runUniformly } from "@quorate/base";
import type { ActiveMachine, ActiveMachines } from "./active-machines.ts";
import { keyOf } from "./command-decoding.ts";
import type { MachineFault, OnMachineFault } from "./compose-options.ts";
import { Later, type Soon, whenKnown } from "../contract/later.ts";
import type { MachineCalls } from "../contract/machine-calls.ts";
import { decodeRequest, notUnderstood, refusedRequest, wrongGroup } from "../contract/refusals.ts";
import type { At, Watcher } from "../contract/state-machine.ts";
import { traceWork } from "../contract/traced-work.ts";

/** Decodes a query, asks the machine, and encodes its answer. Errors: see `Composite.query`. */
export function answerQuery(
  machines: ActiveMachines,
  active: ActiveMachine,
  query: Uint8Array,
  at: At,
  onFault: OnMachineFault,
  calls: MachineCalls,
): Uint8Array {
  const { definition, machine } = active;
  const { name, codecs, positions, sharding } = definition;
  if (machine.query === undefined) throw notUnderstood(name, "it answers no queries");
  calls.beginQuery(name, "");
  const decode = (): unknown => codecs.query.decode(query);
  const decoded = decodeRequest(name, active.account === null ? decode : () => runUniformly(decode));
  calls.beginQuery(name, keyOf(active, decoded));
  const { ranges } = machines;
  if (ranges !== null && sharding !== undefined && (positions === undefined || !ranges.isPlain)) {
    const spans = sharding.spansOfQuery(decoded);
    for (const span of spans) ranges.requireReadable(name, span, spans.length === 1);
  } else if (!machines.owns(positions?.ofQuery(decoded) ?? null)) throw wrongGroup(name);
  const encode = (answer: unknown): Uint8Array => encodeAnswer(name, codecs.answer, answer, machines.resultBytesMax);
  return askMachine(name, "query", onFault, () => whenKnown(machine.query!(decoded, at), encode));
}

/** Opens a watch on the machine and encodes its events. Errors: see `Composite.watch`. */
export function openWatch(
  machines: ActiveMachines,
  { definition, machine }: ActiveMachine,
  request: Uint8Array,
  wake: () => void,
  waitsUpTo: number,
  onFault: OnMachineFault,
): Watcher<Uint8Array> {
  const { name, codecs } = definition;
  if (machine.watch === undefined) throw refusedRequest(name, "it cannot be watched");
  const decoded = decodeRequest(name, () => codecs.watch.decode(request));
  requireWatchable(machines, definition, decoded, waitsUpTo);
  const watcher = askMachine(name, "watch", onFault, () => machine.watch!(decoded, wake));
  const encode = (event: unknown): Uint8Array => encodeAnswer(name, codecs.event, event, machines.resultBytesMax);
  return {
    pull: (bytesMax) =>
      traceWork(machines.tracer, name, "queries", () =>
        askMachine(name, "watch", onFault, () => whenKnown(watcher.pull(bytesMax), (events) => events.map(encode))),
      ),
    close: () => watcher.close(),
  };
}

/** Throws unless this log owns the watched keys, and has the outcomes of their transactions up to `waitsUpTo`. */
export function requireWatchable(
  machines: ActiveMachines,
  { name, positions, sharding }: ActiveMachine["definition"],
  request: unknown,
  waitsUpTo: number,
): void {
  const { ranges } = machines;
  if (ranges !== null && sharding !== undefined) {
    for (const span of sharding.spansOfWatch(request)) {
      ranges.requireOwned(name, span);
      ranges.requireResolved(name, span, waitsUpTo);
    }
  } else if (!machines.owns(positions?.ofWatch(request) ?? null)) throw wrongGroup(name);
}

/**
 * Runs `call`, which calls a machine. If `call` throws, passes the error to `onFault` and throws it
 * again. A QuorateError is not passed to `onFault`, because it only refuses the request and is no
 * fault of the machine. If `call` returns a `Later`, throws that.
 */
function askMachine<T>(
  machine: string,
  during: MachineFault["during"],
  onFault: OnMachineFault,
  call: () => Soon<T>,
): T {
  let value: Soon<T>;
  try {
    value = call();
  } catch (error) {
    if (!(error instanceof QuorateError)) onFault(machine, during, error);
    throw error;
  }
  // oxlint-disable-next-line typescript/only-throw-error -- each read would pay for a stack trace
  if (value instanceof Later) throw value;
  return value;
}
