import type { InvariantClass } from "../../../sim/src/world/facts/catalogue.ts";

/** What the programs of one model in one world have found, in a turn of the soak. */
export interface Report {
  readonly name: string;
  /** Those that have passed. */
  readonly programs: number;
  /** By name: the programs in which it held. */
  readonly conditions: Readonly<Record<string, number>>;
  readonly failures: readonly { readonly seed: number; readonly kind: InvariantClass; readonly error: string }[];
}
