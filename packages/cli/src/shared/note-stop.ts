import type { QuorateError } from "@quorate/base";
import { printMessage } from "./output.ts";

/** Says on standard error that what follows is the state of a stopped machine. */
export function noteStop(machine: string): void {
  printMessage(`machine "${machine}" is stopped. This is the state with which it would resume. See: quorate status`);
}

/** Returns the `onStopped` of `readingStopped`, which notes the stop once. */
export function noteStopOnce(): (error: QuorateError) => void {
  let isNoted = false;
  return ({ detail }) => {
    if (!isNoted) noteStop(String(detail["machine"]));
    isNoted = true;
  };
}
