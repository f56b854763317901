import { routingKeyOfRoom } from "@quorate/ranges";
import { routeOf } from "@quorate/machine";

/** The pending effects of one sender for one target. */
export interface Channel {
  /** In ascending order. */
  readonly ids: number[];
  /** The sender and the target, as `MACHINE@KEY`. No machine has `@` in its name. */
  readonly from: string;
  readonly to: string;
  /** Of its first effect. */
  origin: string;
  /** Of the target. */
  readonly machine: string;
  readonly routingKey: string;
}

export function emptyChannel(name: string): Channel {
  const [fromMachine, fromKey, machine, key] = routeOf(name);
  const from = `${fromMachine}@${fromKey}`;
  return {
    ids: [],
    from,
    origin: from,
    to: `${machine}@${key}`,
    machine,
    routingKey: routingKeyOfRoom(key),
  };
}
