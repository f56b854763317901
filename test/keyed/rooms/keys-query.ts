import type { KeyedPageQuery } from "@quorate/keyed";
import { POSITIONS } from "@quorate/ranges";

/** Asks a log that owns all positions for the keys of its rooms. */
export function keysQuery(limit: number, after: string = ""): KeyedPageQuery<never> {
  return { kind: "page", positions: [[0, POSITIONS]], prefix: "", after, limit, content: "keys" };
}
