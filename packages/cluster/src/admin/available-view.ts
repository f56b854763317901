import { hasClass, isOutage } from "@quorate/base";
import { catalogMachine, type CatalogState } from "@quorate/catalog";
import { isTransient, type Quorate } from "@quorate/sdk";
import { addReports, type ClusterView } from "../groups/cluster-view.ts";

/**
 * How long a command that only shows the cluster waits for the leader of the main group, in
 * milliseconds. Elections normally take less time.
 */
const LEADER_TIMEOUT_MS = 2_000;
/** How long any other node may take to answer, once one has halted. The client may have to dial it again. */
const AFTER_HALT_MS = 5_000;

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
  try {
    return await quorate.machine(catalogMachine).read(null, shorten(limit, LEADER_TIMEOUT_MS));
  } catch (error) {
    const state = await readStaleCatalog(quorate, limit, error);
    warn(
      "the main group does not answer, so the list of nodes and their states may be out of date. To see why, run: quorate status",
    );
    return state;
  }
}

/**
 * Returns the catalog of any node, after a read from the leader has failed with `error`; or throws that error.
 *
 * A read that times out has the code of its last refusal. So the code of a halt may concern one replica, or all.
 */
export async function readStaleCatalog(
  quorate: Quorate,
  limit: { readonly timeoutMs: number },
  error: unknown,
): Promise<CatalogState> {
  const catalog = quorate.machine(catalogMachine);
  if (isTransient(error)) return catalog.read(null, { ...limit, level: "stale" });
  if (!hasClass(error, "stopped")) throw error;
  return catalog.read(null, { ...shorten(limit, AFTER_HALT_MS), level: "stale" }).catch((later: unknown) => {
    throw isOutage(later) ? error : later;
  });
}

function shorten(limit: { readonly timeoutMs: number }, msMax: number): { readonly timeoutMs: number } {
  return { ...limit, timeoutMs: Math.min(limit.timeoutMs || Infinity, msMax) };
}
