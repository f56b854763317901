import { argument, type Signature } from "@quorate/base";
import { isSiteName, SITE_NAME_RULE, ZONE_LENGTH_MAX } from "@quorate/catalog";
import { GROUPS_MAX } from "@quorate/ranges";
import { clusterNameRule, endpointRule, type Rules } from "@quorate/sdk";
import type { NodeOptions } from "./node-options.ts";
import type { RestoreSnapshotOptions, SaveFoldersOptions, SaveSnapshotOptions } from "./snapshot/snapshot-options.ts";

const { callback, fields, flag, knownFields, listOf, oneOf, optional, text, wholeNumber } = argument;

const nodeIdRule = wholeNumber(1, 1023);
const machinesRule = optional(listOf(fields({ name: text(1, 64), codecs: fields({}), create: callback })));
const stepsRule = optional(listOf(fields({ group: wholeNumber(1), slot: wholeNumber(1), index: wholeNumber(0) })));
const limitsRule = optional(fields({}));

const nodeRules: Rules<NodeOptions> = {
  cluster: clusterNameRule,
  id: nodeIdRule,
  data: text(1),
  peers: (value) => {
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
    const ids = value instanceof Map ? [...value.keys()] : isObject ? Object.keys(value).map(Number) : [];
    return ids.length > 0 && ids.every((id) => nodeIdRule(id) === "")
      ? ""
      : "a Map or an object from node ids (1 … 1023) to host:port";
  },
  join: optional(flag),
  autoRejoin: optional(flag),
  diskBudgetBytes: optional(wholeNumber(1)),
  listen: optional(text(1)),
  etcd: optional(text(1)),
  etcdUrl: optional(text(1, 1_024)),
  etcdCa: optional(text(1)),
  etcdCert: optional(text(1)),
  etcdKey: optional(text(1)),
  machines: machinesRule,
  actors: optional(flag),
  allowDeploy: optional(flag),
  groups: optional(wholeNumber(1, GROUPS_MAX)),
  zone: optional(text(0, ZONE_LENGTH_MAX)),
  site: optional((value) => (isSiteName(value) ? "" : `a name of ${SITE_NAME_RULE}`)),
  repairAfterMs: optional(wholeNumber(1_000)),
  insecure: optional(flag),
  tls: optional(text(1)),
  tokens: optional(text(1)),
  arbiterTls: optional(text(1)),
  arbiterToken: optional(text(1)),
  leaseMs: optional(wholeNumber(0, 60_000)),
  electionTimeoutMs: optional(wholeNumber(100, 60_000)),
  limits: limitsRule,
  skippedRequests: optional(
    listOf(knownFields({ session: wholeNumber(0), number: wholeNumber(1), group: optional(wholeNumber(1)) })),
  ),
  skippedSteps: stepsRule,
  trustedGroups: optional(listOf(wholeNumber(1))),
  upgrades: optional(oneOf("automatic", "manual")),
  onError: optional(callback),
  onWaiting: optional(callback),
  onFailed: optional(callback),
  onEvent: optional(callback),
  origins: optional(listOf(text(1))),
  http: optional(callback),
};
export const CREATE_NODE_ARGUMENTS: Signature = { options: knownFields(nodeRules) };

const saveSnapshotRules: Rules<SaveSnapshotOptions> = {
  endpoints: listOf(endpointRule, 1),
  file: text(1),
  timeoutMs: optional(argument.duration),
  allowPartial: optional(flag),
};
export const SAVE_SNAPSHOT_ARGUMENTS: Signature = { quorate: fields({}), options: knownFields(saveSnapshotRules) };

const saveFoldersRules: Rules<SaveFoldersOptions> = {
  data: listOf(text(1), 1),
  file: text(1),
  skippedSteps: stepsRule,
  machines: machinesRule,
  actors: optional(flag),
  allowDeploy: optional(flag),
};
export const SAVE_FOLDERS_ARGUMENTS: Signature = { options: knownFields(saveFoldersRules) };

const restoreSnapshotRules: Rules<RestoreSnapshotOptions> = {
  file: text(1),
  data: text(1),
  nodes: listOf(nodeIdRule, 1),
  cluster: optional(clusterNameRule),
  replace: optional(flag),
  allowPartial: optional(flag),
};
export const RESTORE_SNAPSHOT_ARGUMENTS: Signature = { options: knownFields(restoreSnapshotRules) };
