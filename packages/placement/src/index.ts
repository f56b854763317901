/**
 * Plans where replicas and leaders are (`plan.ts`, `rules/`), and carries the plan out (`controller/`).
 * `sites/` and `standby/` spread them over data centres, and `ranges/` plans splits and merges.
 * `forecast/` says what happens without some nodes.
 */
export {
  CONTROLLER_LOCK,
  type ControllerClient,
  type ControllerOptions,
  PlacementController,
} from "./controller/controller.ts";
export { type AskNode, type CatalogClient, readView, TOPICS, NO_CONTENT } from "./controller/read-cluster.ts";
export { addHealth, askHealth } from "./controller/read-health.ts";
export { readFindingsFor, readStandbyReports } from "./controller/read-findings.ts";
export { readSiteStatus, readStandbyStatus } from "./controller/read-sites.ts";
export { RoundTripMeter } from "./controller/round-trip-meter.ts";
export { planDeparture } from "./departed.ts";
export { describeRisk } from "./forecast/describe-risk.ts";
export { forecastWithout, STANDBY_RISKS, type StandbyRisk } from "./forecast/forecast.ts";
export { forecastMainGroup, type MainGroupForecast } from "./forecast/main-group.ts";
export {
  afterRemoval,
  describeHindrances,
  forDeparture,
  readArbiterAndPermit,
  type Situation,
  situationOf,
} from "./forecast/situation.ts";
export { describeObstacles, findWriteObstacle, type WriteObstacle } from "./forecast/write-obstacle.ts";
export { type GroupState, groupsOf, lacksVoters, type MemberState } from "./groups.ts";
export { LAG_SLOTS_MAX, REPLICAS } from "./limits.ts";
export { forwardedRequestCodec } from "./messages/forwarded-request.ts";
export { healthReportCodec } from "./messages/node-health.ts";
export { nodeReportCodec } from "./messages/node-report.ts";
export { roundTripCodecs } from "./messages/round-trips.ts";
export {
  type StepStatus,
  encodePlacementStatus,
  placementRequestCodec,
  type PlacementStatus,
  placementStatusCodec,
} from "./messages/status.ts";
export { stepCodec } from "./messages/step.ts";
export { findGroupsLackingVoters } from "./node/missing-copies.ts";
export { startStep } from "./node/start-step.ts";
export { NodeReporter, type NodeReporterOptions } from "./node/node-reporter.ts";
export { nameGroups, showNote } from "./notes.ts";
export { plan } from "./plan.ts";
export { findFewerCopies, survivesFewer } from "./fewer-copies.ts";
export { findMissingMachine } from "./missing-machine.ts";
export { findRemovalObstacle } from "./removal.ts";
export { describeLoss, describeSurvival } from "./sites/describe-sites.ts";
export { Links } from "./sites/links.ts";
export { type SiteLink, type SiteState, type SiteStatus, siteStatusOf } from "./sites/site-status.ts";
export {
  type GroupReport,
  type HealthReport,
  NO_MEMBERSHIP,
  type NodeReport,
  type Note,
  type Plan,
  type Step,
  type View,
  type ViewedNode,
} from "./view.ts";
export {
  chooseCut,
  chooseEvenCut,
  chooseMachines,
  chooseMiddlePosition,
  chooseShare,
  countPositions,
  weightOf,
} from "./ranges/choose-cut.ts";
export {
  countGroupsFor,
  countGroupsForBytes,
  countGroupsForNodes,
  countLeadingNodes,
  findVotingNodes,
} from "./ranges/group-count.ts";
export { type Forecast, forecastFor } from "./ranges/forecast.ts";
export { ByteShares, sharingOf } from "./ranges/share-bytes.ts";
export { RANGE_LIMITS, type RangeLimits } from "./ranges/limits.ts";
export { layoutOf, needsLayout } from "./ranges/node-loads.ts";
export { LoadHistory } from "./ranges/load-history.ts";
export { adviseMerge, planRanges } from "./ranges/plan-ranges.ts";
export type { RangePlanView, RangeStep, SplitBy } from "./ranges/plan-view.ts";
export { type ClosedGroup, planRepair } from "./ranges/plan-repair.ts";
export {
  bytesOf,
  type GroupRanges,
  type MoveProgress,
  RANGE_TOPICS,
  rangeCodecs,
  type SplitRules,
  type RangeReport,
  type Segment,
  type SizedRange,
  type SurveyRequest,
} from "./ranges/report.ts";
export { briefReportRequestCodec, toBriefReport } from "./messages/brief-report.ts";
export { membersField, membershipField } from "./messages/membership.ts";
export { type StandbyGroupReport, type StandbyReport, standbyReportCodec } from "./messages/standby-report.ts";
export { countWantedStandby } from "./standby/plan-standby.ts";
export { describeFailover, describeStandby, type StandbyStatus } from "./standby/standby-status.ts";
