import type { FramePart } from "@quorate/log";
import { combineObservers, IgnoringObserver, type Observer } from "./observer.ts";

/** The group id of messages that belong to no group, such as heartbeats between nodes. */
const NO_GROUP = 0;

/** The events that belong to one group. Their last argument is the number of the group. */
const GROUP_EVENTS = [
  "messageSent",
  "diskReplaced",
  "replicaBegan",
  "output",
  "roleChanged",
  "readsAsked",
  "readsAnswered",
  "chosenKnown",
  "applied",
  "snapshotBegun",
  "snapshotTaken",
  "snapshotInstalled",
  "promiseProbed",
  "settled",
  "requestSent",
  "callInvoked",
  "callAnswered",
  "callFailed",
  "watchDelivered",
] as const satisfies readonly (keyof Observer)[];

const FRAME_EVENTS = ["frameSent", "frameDelivered", "frameLost"] as const satisfies readonly (keyof Observer)[];

type Listeners = Record<string, (...event: unknown[]) => void>;

const IGNORING = IgnoringObserver.prototype as unknown as Listeners;

/**
 * Combines the observers of several groups into one. Each observer receives the events of its own
 * group, and the events that belong to no group.
 *
 * A frame may contain messages of several groups. Each observer receives the frame with only those
 * messages that it may see. If there are none, it does not receive the frame.
 *
 * @param observers - the observers by group.
 */
export function combineGroupObservers(observers: ReadonlyMap<number, Observer>): Observer {
  const [first] = observers.values();
  if (observers.size === 1) return first!;
  const combined = combineObservers([...observers.values()]);
  const listeners = combined as unknown as Listeners;
  for (const name of GROUP_EVENTS) {
    const notifyAll = listeners[name]!;
    if (notifyAll === IGNORING[name]) continue;
    const position = IGNORING[name]!.length - 1;
    listeners[name] = (...event) => {
      const group = event[position] as number;
      if (group === NO_GROUP) notifyAll(...event);
      else (observers.get(group) as unknown as Listeners | undefined)?.[name]!(...event);
    };
  }
  for (const name of FRAME_EVENTS) {
    if (listeners[name] === IGNORING[name]) continue;
    combined[name] = (frame, from, to, parts) => {
      for (const [group, observer] of observers) {
        const visibleParts = partsOf(group, parts);
        if (visibleParts.length > 0 || parts.length === 0) observer[name](frame, from, to, visibleParts);
      }
    };
  }
  return combined;
}

/** Returns the messages of a frame that belong to this group or to none. */
function partsOf(group: number, parts: readonly FramePart[]): readonly FramePart[] {
  const isVisible = (part: FramePart): boolean => part.group === group || part.group === NO_GROUP;
  return parts.every(isVisible) ? parts : parts.filter(isVisible);
}
