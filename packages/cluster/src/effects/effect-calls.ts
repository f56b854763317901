import { QuorateError } from "@quorate/base";
import type { PendingEffect } from "@quorate/keyed";
import { type CallOptions, LOG, QUEUE, routeOf } from "@quorate/machine";
import { type Connection, queryEffects } from "../runtime/group-calls.ts";

const TARGET_WORDS = new Map([
  [QUEUE, "queue"],
  [LOG, "log"],
]);

/** Yields the effects that a group has not delivered, oldest first. */
export async function* listEffects(
  quorate: Connection,
  group: number,
  onlyFailed: boolean,
  options: CallOptions,
): AsyncGenerator<PendingEffect> {
  if (!(await hasEffects(quorate, group, options))) return;
  for (let after = 0; ;) {
    const { effects } = await queryEffects(quorate, group, { kind: "list", after, onlyFailed }, options);
    if (effects.length === 0) return;
    yield* effects;
    after = effects.at(-1)!.id;
  }
}

/** Whether the log of a group has `quorate.effects`. */
export async function hasEffects(quorate: Connection, group: number, options: CallOptions): Promise<boolean> {
  try {
    await queryEffects(quorate, group, { kind: "finished", ids: [] }, options);
    return true;
  } catch (error) {
    if (error instanceof QuorateError && error.code === "UNKNOWN_MACHINE") return false;
    throw error;
  }
}

/** Names the sender and the target of a channel: `holds "a1"` and `queue "mails"`. */
export function nameEnds(channel: string): readonly [from: string, to: string] {
  const [fromMachine, fromKey, toMachine, toKey] = routeOf(channel);
  return [nameRoom(fromMachine, fromKey), nameRoom(TARGET_WORDS.get(toMachine) ?? toMachine, toKey)];
}

export function nameRoom(machine: string, key: string): string {
  return key === "" ? machine : `${machine} ${JSON.stringify(key)}`;
}
