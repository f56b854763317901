import { LOG_KEYSPACES, routingKeyOfRoom, tenantPrefix } from "@quorate/ranges";
import { channelOf, LOG, routeOf } from "@quorate/machine";

/** The pending effects of one sender for one target, or those of all senders for one log. */
export interface Channel {
  readonly name: string;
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

/** A busy sender asks for the same route again and again. */
let lastShared = { route: "", name: "" };

/** Returns the name of the channel in which an effect waits. All appends of a group to one log share one (rule 71). */
export function channelNameOf({ channel: route }: { readonly channel: string }): string {
  if (route === lastShared.route) return lastShared.name;
  if (!route.includes(LOG)) return route;
  const [, , machine, log] = routeOf(route);
  if (machine !== LOG) return route;
  lastShared = { route, name: channelOf(["", "", LOG, log]) };
  return lastShared.name;
}

export function routingKeyOfTarget(machine: string, key: string): string {
  return machine === LOG ? tenantPrefix(LOG_KEYSPACES + key, "") : routingKeyOfRoom(key);
}

export function emptyChannel(name: string): Channel {
  const [fromMachine, fromKey, machine, key] = routeOf(name);
  const from = `${fromMachine}@${fromKey}`;
  return {
    name,
    ids: [],
    from,
    origin: from,
    to: `${machine}@${key}`,
    machine,
    routingKey: routingKeyOfTarget(machine, key),
  };
}
