/** Positions, routing keys, spans, and maps of their owners. */
export {
  FIRST_KEYED_GROUP,
  initialGroupMap,
  initialPositions,
  type GroupMap,
  groupOf,
  GROUPS_MAX,
  groupsOf,
  type KeyRange,
  laterMap,
  MAIN_GROUP,
  type PositionRange,
} from "./group-map.ts";
export { groupMapField, RANGES_MAX } from "./group-map-codec.ts";
export { keyAtPosition, positionOf, POSITIONS } from "./position.ts";
export { type Interval, IntervalMap, type Join } from "./interval-map.ts";
export {
  ALL_KEYS,
  covers,
  hasKey,
  intersect,
  isOneKey,
  overlaps,
  positionBound,
  LOG_KEYSPACES,
  positionsOfSpan,
  roomOfRoutingKey,
  ROUTING_END,
  routingKeyOfRoom,
  type Span,
  spanOfKey,
  spanOfPositions,
  spanOfPrefix,
  tenantPrefix,
} from "./span.ts";
export {
  hintsOfMap,
  initialHints,
  KEYSPACE_MACHINE,
  mergeHints,
  META_KEYS,
  type RangeHint,
  showBound,
  tenantOf,
} from "./hints.ts";
