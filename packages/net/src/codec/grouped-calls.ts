/**
 * The item `calls`, which stands for several `call` items that differ only in their commands, and whose ids and numbers
 * each rise by one. The decoder expands it, so rights, limits and answers are those of single calls.
 */
import { expectBytes, expectInt, expectList } from "@quorate/base";
import type { CallFrame, ClientFrame, Route } from "@quorate/client";
import { BadFrame, checkItemSize, type Item, readNatural, readText } from "./check.ts";
import { ClientTag } from "./tags.ts";

/** For all `calls` items of a message. An empty command takes one byte there, but much more memory once it is expanded. */
export const GROUPED_CALLS_MAX = 4_096;

/** Returns how many frames from `start` on can share a `calls` item, up to `countMax`. Less than 2 means none. */
export function countGroupable(frames: readonly ClientFrame[], start: number, countMax: number): number {
  const first = frames[start]!;
  if (first.kind !== "call") return 0;
  let count = 0;
  while (count < countMax && isInGroup(first, frames[start + count], count)) count += 1;
  return count;
}

function isInGroup(first: CallFrame, frame: ClientFrame | undefined, offset: number): boolean {
  return (
    frame?.kind === "call" &&
    frame.isPatient !== true &&
    frame.id === first.id + offset &&
    frame.number === first.number + offset &&
    frame.session === first.session &&
    frame.releasedTo === first.releasedTo &&
    frame.machine === first.machine &&
    frame.group === first.group &&
    frame.passOn === first.passOn
  );
}

export function encodeCalls(calls: readonly CallFrame[]): Item {
  const { id, session, number, releasedTo, machine } = calls[0]!;
  return [ClientTag.calls, id, session, number, releasedTo, machine, calls.map(({ command }) => command)];
}

/** Decoded calls are copies of this, because V8 may create literals that outlive a round trip in its old generation. */
export const BLANK_CALL: CallFrame = {
  kind: "call",
  id: 0,
  group: 0,
  passOn: false,
  session: 0,
  number: 0,
  releasedTo: 0,
  machine: "",
  command: /* @__PURE__ */ new Uint8Array(0),
};

/** @param countMax - what the earlier items of the message have left of `GROUPED_CALLS_MAX`. */
export function decodeCalls(item: Item, { group, passOn }: Route, countMax: number): readonly CallFrame[] {
  checkItemSize(item, 7);
  const commands = expectList(item[6], Infinity);
  if (commands.length === 0) throw new BadFrame("an item of calls has no command");
  if (commands.length > countMax)
    throw new BadFrame(`more than ${GROUPED_CALLS_MAX} grouped calls in a message: send the others in the next one`);
  const firstMax = Number.MAX_SAFE_INTEGER - (commands.length - 1);
  const id = expectInt(item[1], 1, firstMax);
  const session = readNatural(item[2]);
  const number = expectInt(item[3], 1, firstMax);
  const releasedTo = readNatural(item[4]);
  const machine = readText(item[5]);
  return commands.map((command, offset) => ({
    ...BLANK_CALL,
    id: id + offset,
    group,
    passOn,
    session,
    number: number + offset,
    releasedTo,
    machine,
    command: expectBytes(command),
  }));
}
