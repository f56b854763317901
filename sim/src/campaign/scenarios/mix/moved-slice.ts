import type { Delivery, MachineSpan } from "@quorate/keyed";
import { routeOf } from "@quorate/machine";
import { hasKey, KEYSPACE_MACHINE, routingKeyOfRoom } from "@quorate/ranges";
import type { LogInside } from "../../../world/state/observed-composite.ts";
import { findLoss, judge, listEffects, readKeys, readRooms } from "./state-view.ts";

/** A slice that its target has just imported, and that its source has not deleted yet. */
export interface MovedSlice extends MachineSpan {
  readonly source: LogInside;
  readonly target: LogInside;
  /** The source when it reserved the slice. */
  readonly reserved: { readonly revision: number; readonly logTimeMs: number; readonly dateMs: number };
}

/**
 * Describes what the target lacks (rules 39 to 42); null if it has everything.
 *
 * @param deliveries - those that have been applied in any group.
 */
export function findSliceLoss(move: MovedSlice, deliveries: readonly Delivery[]): string | null {
  const { target, reserved, machine } = move;
  if (target.position.revision <= reserved.revision) return `its revision is not above ${reserved.revision}`;
  if (machine === KEYSPACE_MACHINE) return findKeyLoss(move);
  if ((target.date?.nowMs ?? Infinity) < reserved.dateMs) return `its date is before ${reserved.dateMs}`;
  return findRoomLoss(move) ?? (target.outbox === null ? null : findEffectLoss(move, deliveries));
}

function findKeyLoss({ source, target, span, reserved }: MovedSlice): string | null {
  const [given, taken] = [readKeys(source, span), readKeys(target, span)];
  const expected = given.map((key, index) => {
    const leftMs = Math.max(1, key[6] - reserved.logTimeMs);
    return key[6] === 0 ? key : [...key.slice(0, 6), roundedTo(taken[index]?.[6], target.position.logTimeMs + leftMs)];
  });
  return findLoss({ keys: expected }, { keys: taken }, null);
}

/** The clock of a room continues where it stopped, and its sessions end. */
function findRoomLoss({ source, target, machine, span, reserved }: MovedSlice): string | null {
  const taken = readRooms(target, machine, span).map((room) => ({
    ...room,
    clockMs: target.position.logTimeMs + (room.extras.clockOffsetMs ?? NaN),
    endedCount: room.extras.ended.length,
  }));
  const expected = readRooms(source, machine, span).map(({ sessions, extras, ...room }, index) => ({
    ...room,
    clockMs: roundedTo(taken[index]?.clockMs, reserved.logTimeMs + (extras.clockOffsetMs ?? 0)),
    endedCount: extras.ended.length + sessions.length,
  }));
  return findLoss({ rooms: expected }, { rooms: taken }, null);
}

function findEffectLoss({ source, target, machine, span }: MovedSlice, deliveries: readonly Delivery[]): string | null {
  const hasMoved = (name: string, key: string): boolean => name === machine && hasKey(span, routingKeyOfRoom(key));
  for (const delivery of deliveries) {
    const [, , name, key] = routeOf(delivery.channel);
    if (hasMoved(name, key) && judge(target, delivery) === "due")
      return `it would apply effect ${delivery.id} of group ${delivery.group} to ${name}@${key} again`;
  }
  const waiting = listEffects(target).filter(({ awaits }) => awaits?.group === source.group);
  for (const { id, channel } of listEffects(source)) {
    const [name, key] = routeOf(channel);
    if (hasMoved(name, key) && !waiting.some((each) => each.channel === channel && each.awaits!.id >= id))
      return `the next effects of ${name}@${key} would not wait for effect ${id}`;
  }
  return null;
}

/** Returns `foundMs` if it is `exactMs`, rounded up at most to the next millisecond. */
function roundedTo(foundMs: number | undefined, exactMs: number): number {
  return foundMs !== undefined && foundMs > exactMs - 0.001 && foundMs < exactMs + 1.001 ? foundMs : exactMs;
}
