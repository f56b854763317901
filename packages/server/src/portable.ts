/** The parts of the server that use no sockets, files or timers. The simulator runs them. */
export { ClientAccess } from "./security/client-access.ts";
export { hashOf, type StoredToken } from "./security/tokens.ts";
export { type CreateConnection, type PrivateFile, registerSimulator, type Simulation } from "./simulation.ts";
export { downloadCluster } from "./snapshot/download.ts";
export { restoreFolders } from "./snapshot/restore-folders.ts";
export { planSalvage } from "./snapshot/salvage-cluster.ts";
export { toSavedCluster } from "./snapshot/saved-cluster.ts";
export {
  type OnSnapshot,
  readSnapshots,
  type SavedGroup,
  type WriteSnapshot,
  writeSnapshots,
} from "./snapshot/saved-snapshots.ts";
