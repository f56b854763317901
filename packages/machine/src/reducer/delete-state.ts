import { mistakeOfReducer } from "@quorate/base";

/**
 * Return this in place of the next state to delete a room. It then begins again with `initial`. In a machine that is not
 * keyed, the state becomes `undefined`.
 *
 * @example
 * ```ts
 * import { DELETE_STATE, fromReducer, keyed } from "quorate";
 *
 * export const codes = keyed(
 *   fromReducer({
 *     name: "codes",
 *     version: 1,
 *     initial: { code: "", endMs: Infinity },
 *     apply: (_old, code: string, at) => [{ code, endMs: at.logTimeMs + 60_000 }, null],
 *     timer: { dueMs: ({ endMs }) => endMs, fire: () => DELETE_STATE },
 *   }),
 * );
 * ```
 */
export const DELETE_STATE: unique symbol = /* @__PURE__ */ Symbol.for("quorate.delete-state");

export function missingState(name: string): TypeError {
  return mistakeOfReducer(
    `"${name}" returned no state. Return the next state, or the old one to keep it. To delete it, return DELETE_STATE from "quorate".`,
  );
}
