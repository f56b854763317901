import { STORED_SPLIT_REASONS } from "./split-reasons.ts";
import { type Check, checkBoolean, checkInt, checkList, checkNullable, checkText } from "@quorate/base";
import { MACHINE_NAME_LENGTH_MAX } from "@quorate/machine";
import { FIRST_KEYED_GROUP, GROUPS_MAX, RANGES_MAX, type Span } from "@quorate/ranges";

/** Maximum length of the reason of a move, and of its problem. */
export const MOVE_TEXT_LENGTH_MAX = 1_000;

/** Returns a check for an object with these properties. It drops all others. */
function checkObject<T>(checks: { readonly [K in keyof T]: Check<T[K]> }): Check<T> {
  return (value) => {
    if (typeof value !== "object" || value === null) throw new TypeError("expected an object");
    const entries = Object.entries<Check<unknown>>(checks);
    return Object.fromEntries(entries.map(([name, check]) => [name, check(value[name as keyof object])])) as T;
  };
}

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const group = checkInt(FIRST_KEYED_GROUP, FIRST_KEYED_GROUP + GROUPS_MAX - 1);
const nodes = checkList(checkInt(1, 1_023), 1_023);
const bound = checkText(16_384);
const text = checkText(MOVE_TEXT_LENGTH_MAX);
const checkName = checkText(MACHINE_NAME_LENGTH_MAX);
const machine: Check<string> = (value) => {
  if (value === "") throw new TypeError("expected the name of a machine");
  return checkName(value);
};

function checkSpanWith<T>(checks: { readonly [K in keyof T]: Check<T[K]> }): Check<T & Span> {
  const check = checkObject<Span>({ ...checks, from: bound, end: bound }) as Check<T & Span>;
  return (value) => {
    const span = check(value);
    if (span.from >= span.end) throw new TypeError("expected a span whose end is above its start");
    return span;
  };
}

const range = checkSpanWith({ machine });
const groupRepair = checkObject({
  group,
  closedAt: natural,
  commits: checkList(checkObject({ id: checkText(64), committedAt: natural }), Infinity),
  assignments: checkList(checkSpanWith({ machine, group }), Infinity),
});

const checkPlainOrder = checkObject({
  from: group,
  to: group,
  spans: checkList(range, RANGES_MAX),
  bytes: natural,
  why: text,
});

/** Drops an unknown reason, as version 2 drops any: a refusal would differ between replicas. */
function checkOrder(value: unknown): object {
  const order = checkPlainOrder(value);
  const reason = STORED_SPLIT_REASONS.find((known) => known === (value as { reason?: unknown }).reason);
  return reason === undefined ? order : { ...order, reason };
}

/** The checks of the properties of each command, except `kind`. */
export const RANGE_COMMAND_CHECKS: Readonly<Record<string, Check<object>>> = {
  "allow-moves": checkObject({ machine }),
  "add-groups": checkObject({
    count: checkInt(1, GROUPS_MAX),
    existing: natural,
    nodes,
    isKept: checkBoolean,
  }),
  "recreate-groups": checkObject({ groups: checkList(checkObject({ group, nodes }), GROUPS_MAX), plannedAt: natural }),
  "order-move": checkObject({
    order: checkOrder,
    cut: checkNullable(checkObject({ machine, key: bound })),
    plannedAt: checkNullable(natural),
  }),
  "end-move": checkObject({ id: natural, problem: text }),
  "add-cut": checkObject({ machine, key: bound }),
  "drop-cuts": checkObject({ within: range }),
  "set-ranges": checkObject({ machine, ranges: checkList(checkSpanWith({ group, revision: natural }), RANGES_MAX) }),
  "begin-repair": checkObject({
    plannedAt: natural,
    plan: checkObject({ groups: checkList(groupRepair, GROUPS_MAX) }),
    report: checkObject({
      groups: checkList(checkObject({ group, lastRevision: natural }), GROUPS_MAX),
      spans: checkList(checkSpanWith({ machine, group, owners: checkList(group, GROUPS_MAX) }), Infinity),
      uncertain: checkList(group, GROUPS_MAX),
    }),
  }),
  "end-repair": checkObject({ plannedAt: natural }),
  "clear-report": checkObject({}),
};
