/** The state machine that records nodes, groups, sites and the root table. Begin with `catalog.ts`. */
export { catalogMachine, type CatalogQuery, isSameDisk, REMOVED_MAX } from "./catalog.ts";
export { type CatalogCommand, type CatalogResult, ZONE_LENGTH_MAX } from "./catalog-command.ts";
export type {
  CatalogGroup,
  CatalogNode,
  CatalogState,
  CatalogTimeline,
  NodeDisk,
  NodeState,
  SiteSettings,
  StandbySettings,
} from "./catalog-state.ts";
export { chooseFirstMembers, chooseLeastUsed, FIRST_MEMBER_COUNT, zoneWithSite } from "./first-members.ts";
export { MOVE_TEXT_LENGTH_MAX } from "./range-checks.ts";
export { countRootRanges, type RangeCommand } from "./range-commands.ts";
export { mapOfCatalog, mayMove, rangesOf, runnableMoves } from "./range-catalog.ts";
export type {
  Assignment,
  Cut,
  GroupRepair,
  MachineRange,
  MoveOrder,
  RangeCatalog,
  RangeMove,
  RepairedSpan,
  RepairPlan,
  RepairReport,
} from "./range-state.ts";
export { encodeSplitReason, splitReasonOf } from "./split-reasons.ts";
export { type FailoverProof, findInvitedNodes, isTimelineRedundant, KEPT_TIMELINES_MAX } from "./rejoin.ts";
export { NOT_STARTED, restoredCatalog } from "./restored-catalog.ts";
export { explainMissingSites, isSiteName, nodesBySite, REPLICA_COUNTS, SITE_NAME_RULE } from "./sites.ts";
export {
  addressesOfArbiter,
  explainLargeSite,
  FAILOVER_AFTER_MS,
  QUICK_FAILOVER_AFTER_MS,
  nameArbiter,
  PARTICIPANTS_MAX,
  type StandbyCommand,
  termsOf,
} from "./standby.ts";
