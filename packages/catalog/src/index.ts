export { catalogMachine, type CatalogQuery, mapOfCatalog, REMOVED_MAX } from "./catalog.ts";
export { type CatalogCommand, type CatalogResult, ZONE_LENGTH_MAX } from "./catalog-command.ts";
export type { CatalogNode, CatalogState, NodeDisk, CatalogGroup, NodeState } from "./catalog-state.ts";
export { chooseFirstMembers, FIRST_MEMBER_COUNT, zoneWithSite } from "./first-members.ts";
export { type RangeCatalog, rangesOf } from "./range-state.ts";
export {
  explainMissingSites,
  isSiteName,
  nodesBySite,
  REPLICA_COUNTS,
  SITE_NAME_RULE,
  type SiteSettings,
} from "./sites.ts";
