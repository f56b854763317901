import { decodeCbor, QuorateError } from "@quorate/base";
import { notReadyError, repeatRefusal } from "@quorate/machine";
import type { ReadAnswer } from "./messages.ts";

/** Returns the value of a read, or throws as its code would have in this process. */
export function valueOfRead([ending, value]: ReadAnswer): unknown {
  if (typeof value !== "string") return decodeCbor(value);
  if (ending === "refusal") repeatRefusal(value);
  if (ending === "fault") throw new Error(value);
  throw ending === "not-ready"
    ? notReadyError(value)
    : new QuorateError("TOO_LARGE", "The answer is too large. Ask for less at once.", { outcome: "not-applied" });
}
