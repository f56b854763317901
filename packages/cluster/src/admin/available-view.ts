import { hasClass } from "@quorate/base";
import { catalogMachine, type CatalogState } from "@quorate/catalog";
import { isTransient, type Quorate } from "@quorate/sdk";
import { addReports, type ClusterView } from "../groups/cluster-view.ts";

/**
 * How long a command that only shows the cluster waits for the leader of the main group, in
 * milliseconds. Elections normally take less time.
 */
const LEADER_TIMEOUT_MS = 2_000;

/** Returns the state of the cluster for a command that only shows it (see `readAvailableCatalog`). */
export async function readAvailableView(
  quorate: Quorate,
  limit: { readonly timeoutMs: number },
  warn: (message: string) => void,
): Promise<ClusterView> {
  return addReports(quorate, await readAvailableCatalog(quorate, limit, warn));
}

/**
 * Returns the catalog. While the main group has no leader, reads that of any node, and warns that it may
 * be out of date. The keyed groups may still work then, and their reports are always new.
 */
export async function readAvailableCatalog(
  quorate: Quorate,
  limit: { readonly timeoutMs: number },
  warn: (message: string) => void,
): Promise<CatalogState> {
  const catalog = quorate.machine(catalogMachine);
  let state: CatalogState;
  try {
    state = await catalog.read(null, { ...limit, timeoutMs: Math.min(limit.timeoutMs || Infinity, LEADER_TIMEOUT_MS) });
  } catch (error) {
    if (!mayLackLeader(error)) throw error;
    state = await catalog.read(null, { ...limit, level: "stale" });
    warn(
      "the main group does not answer, so the list of nodes and their states may be out of date. To see why, run: quorate status",
    );
  }
  return state;
}

/**
 * Whether a read has failed in a way that a stale one may not. A read that times out has the code of its last refusal,
 * which may come from a single halted node.
 */
export function mayLackLeader(error: unknown): boolean {
  return isTransient(error) || hasClass(error, "stopped");
}
