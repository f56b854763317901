import { expectText, MACHINE_NAME_LENGTH_MAX } from "@quorate/machine";
import type { CatalogExtension } from "./extension.ts";
import { rangesOf } from "./range-state.ts";

/** Lets the rooms of a keyed machine move. */
export type RangeCommand = { readonly kind: "allow-moves"; readonly machine: string };

export type RangeResult = { readonly kind: "done" };

export const rangeCommands: CatalogExtension<RangeCommand, RangeResult> = {
  kinds: ["allow-moves"],
  check: (command) => ({ kind: "allow-moves", machine: expectText(command["machine"], MACHINE_NAME_LENGTH_MAX) }),
  apply(state, { machine }) {
    const ranges = rangesOf(state);
    if (state.groups.length === 0 || ranges.movable.includes(machine)) return [state, { kind: "done" }];
    return [{ ...state, ranges: { ...ranges, movable: [...ranges.movable, machine] } }, { kind: "done" }];
  },
};
