/** The default time limit of a caller, for the libraries on top of it whose calls consist of several requests. */
import { sharedByCopies } from "@quorate/base";
import type { Caller } from "./caller.ts";

const timeoutsMs = /* @__PURE__ */ sharedByCopies("defaultTimeoutsMs", new WeakMap<Caller, number>());

export function setDefaultTimeout(caller: Caller, timeoutMs: number | undefined): void {
  if (timeoutMs !== undefined) timeoutsMs.set(caller, timeoutMs || Infinity);
}

/** Returns the limit of a call without `timeoutMs`, in milliseconds: above 0, and Infinity if there is none. */
export function defaultTimeoutOf(caller: Caller, otherwiseMs: number = 10_000): number {
  return timeoutsMs.get(caller) ?? otherwiseMs;
}
