import { checkInt, checkKinds, checkList, checkOneOf, checkText, checkTuple, tupleCodec } from "@quorate/base";
import type { Activation } from "../contract/batch.ts";
import { corruptImage } from "../contract/record-image.ts";
import { type MachineStops, STOP_CAUSES, type Suspect, Timing } from "../contract/stops.ts";
import { MACHINE_NAME_LENGTH_MAX } from "../contract/versions.ts";

/** The activation with this name carries an order. No machine can have it, because of the `@`. */
export const ORDER_ACTIVATION = "@stops";

/** What a leader tells all replicas about the machines that differ. `round` is the one for which it was made (stop rule 6). */
export type StopOrder =
  /** Without suspects, it only names another keeper. */
  | { readonly kind: "stop"; readonly round: number; readonly keeper: number; readonly suspects: readonly Suspect[] }
  | { readonly kind: "settle"; readonly round: number }
  | { readonly kind: "resume"; readonly round: number; readonly machine: string }
  /** Raises the `Timing` of machines. It belongs to no round. */
  | { readonly kind: "time"; readonly timings: MachineStops["untimed"] };

const STOP = 1;
const SETTLE = 2;
const RESUME = 3;
const TIME = 4;
const MACHINES_MAX = 1_000;

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const checkName = checkText(MACHINE_NAME_LENGTH_MAX);
const checkSuspects = checkList(checkTuple(checkName, checkOneOf(...STOP_CAUSES), natural), MACHINES_MAX);
const orderCodec = tupleCodec(
  checkKinds({
    [STOP]: checkTuple(checkOneOf(STOP), natural, natural, checkSuspects),
    [SETTLE]: checkTuple(checkOneOf(SETTLE), natural),
    [RESUME]: checkTuple(checkOneOf(RESUME), natural, checkName),
    [TIME]: checkTuple(checkOneOf(TIME), checkList(checkTuple(checkName, checkInt(0, Timing.commands)), MACHINES_MAX)),
  }),
);

/** Returns the part of a batch that carries `order`. Only for a log with `MachineStops.isInForce`. */
export function orderActivation(order: StopOrder): Activation {
  return { machine: ORDER_ACTIVATION, version: 1, image: encodeOrder(order) };
}

function encodeOrder(order: StopOrder): Uint8Array {
  switch (order.kind) {
    case "stop": {
      const suspects = order.suspects.map(
        ({ machine, cause, revisionFrom }) => [machine, cause, revisionFrom] as const,
      );
      return orderCodec.encode([STOP, order.round, order.keeper, suspects]);
    }
    case "settle":
      return orderCodec.encode([SETTLE, order.round]);
    case "resume":
      return orderCodec.encode([RESUME, order.round, order.machine]);
    case "time":
      return orderCodec.encode([TIME, order.timings]);
  }
}

/** @throws QuorateError `LOG_CORRUPT` for bytes that `orderActivation` cannot have made. */
export function decodeOrder(bytes: Uint8Array): StopOrder {
  let tuple: ReturnType<typeof orderCodec.decode>;
  try {
    tuple = orderCodec.decode(bytes);
  } catch (cause) {
    throw corruptImage("an order to stop or resume a machine cannot be decoded", cause);
  }
  switch (tuple[0]) {
    case STOP: {
      const suspects = tuple[3].map(([machine, cause, revisionFrom]) => ({ machine, cause, revisionFrom }));
      return { kind: "stop", round: tuple[1], keeper: tuple[2], suspects };
    }
    case SETTLE:
      return { kind: "settle", round: tuple[1] };
    case RESUME:
      return { kind: "resume", round: tuple[1], machine: tuple[2] };
    case TIME:
      return { kind: "time", timings: tuple[1] };
  }
}
