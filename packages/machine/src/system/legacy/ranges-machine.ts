/** The machine of ranges with the types that 0.1.0 exported. Its other messages are internal. */
import type { PositionRange } from "@quorate/ranges";
import { type OwnedPositions, rangesMachine as wholeMachine } from "../transactions/ranges-machine.ts";
import type { MachineDefinition } from "../../contract/state-machine.ts";

export interface RangesShape {
  command: never;
  result: null;
  query: null;
  answer: OwnedPositions;
  watch: never;
  event: null;
}

export function rangesMachine(owned: readonly PositionRange[]): MachineDefinition<RangesShape> {
  return wholeMachine(owned) as unknown as MachineDefinition<RangesShape>;
}
