/** How a step addresses an effect. */
import { checkText, checkTuple, STORED_WORDS } from "@quorate/base";

/** The reason with which a command or a delivery is refused if there is no space for its effects. */
export const BACKLOG_FULL: string = STORED_WORDS["backlog-full"];
/** The target machine of a job, whose key is then the name of the queue. */
export const QUEUE = "";
/** The target machine of an append, whose key is then the name of the log. No machine has `@` in its name. */
export const LOG = "@log";

/** A sender and a target. A machine without keys has the empty key. */
export type Route = readonly [fromMachine: string, fromKey: string, toMachine: string, toKey: string];

export function channelOf(route: Route): string {
  return JSON.stringify(route);
}

const anyText = checkText(Infinity);
const checkRoute = checkTuple(anyText, anyText, anyText, anyText);

export function routeOf(channel: string): Route {
  return checkRoute(JSON.parse(channel));
}
