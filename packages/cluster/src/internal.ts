/**
 * Builds a node (`assemble-node.ts`), and does its background work.
 *
 * - `runtime/`: the context and the duties that all parts share.
 * - `health/`: stalled disks and slow leaders.
 * - `groups/`: creates and opens the keyed groups.
 * - `standby/`: the arbiter, and failovers.
 * - `dates/`, `effects/`, `transactions/`, `ranges/`: the drivers of these protocols.
 * - `deploys/`: runs the calls and timers of deployed rooms.
 * - `admin/`: what operators' commands do.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export type { PassSigner } from "./actor-passes.ts";
export { type LocalNode, type LocalState, openLocalState } from "./local-state.ts";
export { isPassingRefusal, passingRefusal } from "./admin/passing-refusal.ts";
export { type AssembledNode, assembleNode } from "./assemble-node.ts";
export { probeArbiter, readSituation } from "./admin/read-situation.ts";
export { CatchUp } from "./groups/catch-up.ts";
export {
  addReports,
  type ClusterView,
  createAskNode,
  findNode,
  groupsOn,
  readClusterView,
} from "./groups/cluster-view.ts";
export { GroupMachines, isBuiltInMachine } from "./groups/group-machines.ts";
export type { GroupCounts } from "./groups/group-replicas.ts";
export { GROUPS_FILE } from "./groups/groups-file.ts";
export { ACTIVATE_TOPIC, activationCodecs } from "./groups/group-upgrades.ts";
export type { Pulse } from "./health/machine-meter.ts";
export type { NodeHooks } from "./node-options.ts";
export { NodeAccess } from "./groups/node-access.ts";
export { readAvailableCatalog, readAvailableView } from "./admin/available-view.ts";
export { changeMember } from "./admin/members/change-member.ts";
export type {
  ClusterMembers,
  MemberVoteOptions,
  MemberOptions,
  MemberRemovalOptions,
} from "./admin/members/cluster-members.ts";
export { createClusterMembers } from "./admin/members/member-calls.ts";
export { describeMembers, type MemberInfo, reportsOf } from "./admin/members/member-reports.ts";
export type { MemberTask } from "./admin/members/member-task.ts";
export { untilCaughtUp } from "./admin/members/member-wait.ts";
export { beginRemoval, changeNodeState, findGroupsToVacate } from "./admin/members/remove-node.ts";
export { isLeftBehind, requireOneCluster } from "./admin/rivals.ts";
export { changeSiteSettings } from "./admin/site-settings.ts";
export type { NodeTransactions } from "./transactions/node-transactions.ts";
export { FREEZE_TOPIC, freezeCodec } from "./transactions/backup-images.ts";
export { SnapshotLeases } from "./transactions/snapshot-leases.ts";
export { type BackupSources, findSources } from "./transactions/backup-sources.ts";
export { blameGroup, freezeGroups, type FrozenGroup } from "./transactions/freeze-groups.ts";
export { callEffects, callGroup, queryGroup } from "./runtime/group-calls.ts";
export { OwnClient } from "./runtime/own-client.ts";
export { promiseOf } from "./runtime/promise-of.ts";
export { type LossReport, readLossReport, untilRepaired } from "./ranges/repair-report.ts";
export { readForecast } from "./admin/read-forecast.ts";
export type { RangeCounts } from "./ranges/node-ranges.ts";
export type { MoveRequest, MoveResult } from "./ranges/slice-move.ts";
export { type Moved, RangeOperator } from "./admin/range-operations.ts";
export { listRanges, type OwnedRange, rangesByMachine, type RangeView } from "./ranges/range-view.ts";
export { judge } from "./standby/judge.ts";
export {
  type ArbiterRecord,
  arbiterRecordCodec,
  type Decision,
  type FailoverResult,
  type NodeHoldings,
} from "./standby/messages.ts";
export { StandbyOperator } from "./admin/standby-operations.ts";
export { raiseRevisions } from "./admin/raise-revisions.ts";
export { resetDates } from "./admin/reset-dates.ts";
export { WRONG_MS } from "./dates/majority-clock.ts";
export { hasEffects, listEffects, nameEnds } from "./effects/effect-calls.ts";
export {
  applyDeploy,
  type Bundle,
  type DeployOptions,
  type DeployPlan,
  type GroupDeploy,
  planDeploy,
  readDeploys,
} from "./admin/deploy.ts";
export { type About, aboutOf, callCode, queryCode } from "./deploys/code-calls.ts";
export { LocalRunner } from "./admin/local-runner.ts";
export type { RunnerLimits } from "./deploys/runner-pool.ts";
export { findStops, resumeMachine } from "./admin/resume-machine.ts";
export { STOPS_ADDRESS } from "./stops/messages.ts";
export { readStops, surveyStops } from "./stops/stop-calls.ts";
