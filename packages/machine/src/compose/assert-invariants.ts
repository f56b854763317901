import type { Composite } from "../contract/composite.ts";
import { must } from "../invariants.ts";
import { machinesOf } from "./compose.ts";

/**
 * Checks the whole state of a log after a complete batch, or after a restore. For the simulator and for tests.
 *
 * @throws StateInvariantError for the first invariant that does not hold.
 */
export function assertStateInvariants(composite: Composite): void {
  const { table, firstCalls, all, versions, rowTables, stops } = machinesOf(composite);
  // A log of the first release follows other rules, until its first activation.
  if (versions.size === 0) return;
  table.assertInvariants(composite);
  firstCalls.assertInvariants(composite);
  stops.assertInvariants();
  for (const rows of rowTables) rows.assertInvariants();
  for (const { definition, machine, version } of all) {
    must(versions.get(definition.name) === version, "a machine runs at the version in force", definition.name);
    machine.assertInvariants?.(composite);
  }
}
