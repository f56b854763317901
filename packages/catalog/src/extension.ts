import type { At } from "@quorate/machine";
import type { CatalogState } from "./catalog-state.ts";

/** A family of commands that need version 2 of the catalog. */
export interface CatalogExtension<Command extends { readonly kind: string }, Result> {
  readonly kinds: readonly Command["kind"][];
  /** Checks an object with one of `kinds` that a client sent. Throws `TypeError` if it is invalid. */
  check(command: Readonly<Record<string, unknown>>): Command;
  apply(state: CatalogState, command: Command, at: At): readonly [CatalogState, Result];
}
