import { concatenate } from "@quorate/base";
import { type ActiveMachines, rowsOf } from "@quorate/machine";
import type { RangesCommand } from "./commands.ts";
import type { RangesState } from "./ranges-state.ts";

/** Requests the rows that a step of a transaction or move reads, apart from those of its commands. */
export function prefetchStep(machines: ActiveMachines, state: RangesState, step: RangesCommand): void {
  switch (step.kind) {
    case "apply":
    case "reserve":
    case "decide":
      for (const part of step.parts) {
        if (part.kind === "read") rowsOf(machines, part.machine)?.prefetchSpan(part.span, part.keys + 2);
      }
      return;
    case "reserve-slice": {
      const shardable = machines.find(step.slice.machine)?.shardable;
      return shardable?.findPinned && shardable.rows?.prefetchSpan(step.slice.span, Infinity);
    }
    case "import": {
      const exported = concatenate([...(state.uploads.get(step.attempt.id)?.pieces ?? []), step.rest]);
      return rowsOf(machines, step.slice.machine)?.prefetchImport(step.slice.span, exported);
    }
    case "resolve": {
      const intent = step.committedAt === 0 ? undefined : state.intents.get(step.id);
      for (const { machine, bytes } of intent?.changes ?? []) rowsOf(machines, machine)?.prefetchChanges(bytes);
      if (intent?.slice) rowsOf(machines, intent.slice.machine)?.prefetchSpan(intent.slice.span, Infinity);
      return;
    }
    default:
  }
}
