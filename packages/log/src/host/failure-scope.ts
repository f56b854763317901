import { type Code, QuorateError } from "@quorate/base";

/**
 * The group that every node of the cluster has a replica of. If this replica fails, the whole node
 * stops.
 */
export const MAIN_GROUP = 1;

/**
 * Codes of errors that concern only the log, the snapshot or the state machines of one group. After
 * any other error, such as a broken invariant, the state of all groups in this
 * process may be wrong.
 */
const GROUP_ERRORS: ReadonlySet<Code> = new Set<Code>([
  "BAD_OPTION",
  "LOG_CORRUPT",
  "LOG_NEWER",
  "LOG_OLDER",
  "NOT_ACTIVE",
  "OUT_OF_RESOURCES",
  "TOO_LARGE",
  "UNKNOWN_MACHINE",
]);

/**
 * Returns whether an error of the replica of `group` stops only this replica. Otherwise, it stops
 * the node.
 */
export function stopsOnlyGroup(group: number, { code }: QuorateError): boolean {
  return group !== MAIN_GROUP && GROUP_ERRORS.has(code);
}

/**
 * Returns an error that also names the group, so that an operator can find the request that caused
 * it. Errors of the main group stay as they are.
 */
export function withGroup(group: number, error: QuorateError): QuorateError {
  if (group === MAIN_GROUP) return error;
  const { code, outcome, message, detail, request } = error;
  return new QuorateError(code, outcome, `Group ${group}: ${message}`, { ...detail, group }, request, error);
}
