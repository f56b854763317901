import { showDuration } from "@quorate/base";

/** `showDuration` cuts to tenths of a second. That would hide a short fault, and show a timeout of 1.5 s on a fast clock as 1.4 s. */
export function showTimeSpan(ms: number): string {
  return ms > 0 && ms < 100 ? `${Math.ceil(ms)} ms` : showDuration(Math.round(ms / 100) * 100);
}
