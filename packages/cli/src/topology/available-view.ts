import { catalogMachine, type CatalogState } from "@quorate/catalog";
import { isTransient, type Quorate } from "@quorate/sdk";
import { addReports, type ClusterView } from "@quorate/cluster";
import { printMessage } from "../shared/output.ts";

/**
 * How long a command that only shows the cluster waits for the leader of the main group, in
 * milliseconds. Elections normally take less time.
 */
const LEADER_TIMEOUT_MS = 2_000;

/** Returns the state of the cluster for a command that only shows it (see `readAvailableCatalog`). */
export async function readAvailableView(quorate: Quorate, limit: { readonly timeoutMs: number }): Promise<ClusterView> {
  return addReports(quorate, await readAvailableCatalog(quorate, limit));
}

/**
 * Returns the catalog. While the main group has no leader, reads that of any node, and warns that it may
 * be out of date. The keyed groups may still work then, and their reports are always new.
 */
export async function readAvailableCatalog(
  quorate: Quorate,
  { timeoutMs }: { readonly timeoutMs: number },
): Promise<CatalogState> {
  const catalog = quorate.machine(catalogMachine);
  let state: CatalogState;
  try {
    state = await catalog.read(null, { timeoutMs: Math.min(timeoutMs || Infinity, LEADER_TIMEOUT_MS) });
  } catch (error) {
    if (!isTransient(error)) throw error;
    state = await catalog.read(null, { timeoutMs, level: "stale" });
    printMessage(
      "the main group does not answer, so the list of nodes and their states may be out of date. To see why, run: quorate status",
    );
  }
  return state;
}
