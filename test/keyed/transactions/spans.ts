/** Short spans for tests: `a` is one key, and `a-c` the keys from `a` up to `c`. */
import { type Span, spanOfKey } from "@quorate/ranges";

export function span(text: string): Span {
  const [from, end] = text.split("-");
  return end === undefined ? spanOfKey(from) : { from, end };
}

export const writing = (text: string, machine = "m") => ({ machine, span: span(text), writes: true });
export const reading = (text: string, machine = "m") => ({ machine, span: span(text), writes: false });
