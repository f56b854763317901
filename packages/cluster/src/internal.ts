/** What the other packages of the workspace use. Users cannot import this file. */
export { CatchUp } from "./groups/catch-up.ts";
export {
  addReports,
  type ClusterView,
  createAskNode,
  findNode,
  groupsOn,
  readClusterView,
} from "./groups/cluster-view.ts";
export { GroupMachines } from "./groups/group-machines.ts";
export type { GroupCounts } from "./groups/group-replicas.ts";
export { groupTopics } from "./groups/group-topics.ts";
export { ACTIVATE_TOPIC, activationCodecs } from "./groups/group-upgrades.ts";
export { KeyedGroups } from "./groups/keyed-groups.ts";
export { NodePlacement } from "./groups/node-placement.ts";
export { guardCallback } from "./guard-callback.ts";
export { handOverAll } from "./hand-over.ts";
export { MachineErrors, printLine, printNodeError } from "./machine-errors.ts";
export { changeMembers } from "./member-change.ts";
export { memberIncarnation, mustReach } from "./must-reach.ts";
export { answerTopics } from "./node-requests.ts";
export { adjustLease, reportCheckpointErrors } from "./replica-upkeep.ts";
export { statusFields } from "./status-fields.ts";
export { describeWaitReason, watchWaitReason } from "./wait-reason.ts";
