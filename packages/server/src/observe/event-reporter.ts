import { guardCallback } from "../guard-callback.ts";
import type { NodeOptions } from "../node-options.ts";
import { printLine } from "../print-error.ts";
import type { NodeEvent } from "./node-event.ts";

/**
 * Returns the function that tells the program of an event. A node without a vote answers calls like any other, so it
 * also says on stderr that it has none, unless the program has taken over the reporting of both events and errors.
 */
export function createEventReporter({ id, autoRejoin, onEvent, onError }: NodeOptions): (event: NodeEvent) => void {
  const report = onEvent === undefined ? null : guardCallback("onEvent", onEvent, ({ kind }) => kind);
  const prints = onEvent === undefined || onError === undefined;
  const exception = autoRejoin === true ? "If it returns after a failover, it adds itself. " : "";
  return (event) => {
    if (prints && event.kind === "not-a-member")
      printLine(
        `node ${id} is not a member, so it has no vote and does not count as a copy. ${exception}If it was removed, close it. Otherwise, before ` +
          `another node stops, await node.members.add(${id}), or run: quorate member add ${id} --endpoints ${event.endpoint}`,
      );
    report?.(event);
  };
}
