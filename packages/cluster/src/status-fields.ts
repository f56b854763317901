import { nameNodes, RELEASE } from "@quorate/base";
import type { ReplicaReport, StatusFields } from "@quorate/client";
import { type Host, type HostStatus, type PendingUpgrade, type Replica } from "@quorate/log";
import type { SupportedMachine } from "@quorate/machine";
import { findGroupsLackingVoters } from "@quorate/placement";
import { joinNodeIds } from "@quorate/sdk";
import { findPendingUpgrade, lowestVersions } from "./groups/group-upgrades.ts";
import type { KeyedGroups } from "./groups/keyed-groups.ts";
import type { MachineErrors } from "./machine-errors.ts";
import type { AssembleNodeOptions } from "./node-options.ts";
import { counterOf, showBallot } from "@quorate/paxos";

/**
 * Returns the status of one node as a flat object, which `quorate status` shows.
 *
 * @param replica - the replica of the main group; null if it does not serve.
 */
export function statusFields(
  { id: node, pid, cluster, site, nodeJs }: Pick<AssembleNodeOptions, "id" | "pid" | "cluster" | "site" | "nodeJs">,
  host: Host | null,
  replica: Replica | null,
  otherFields: StatusFields,
  machineErrors: MachineErrors,
  { replicas: keyedReplicas, catalog }: Pick<KeyedGroups, "replicas" | "catalog">,
): ReplicaReport {
  const hostStatus = host?.status();
  const damage = hostStatus?.faults[0];
  const common = {
    node,
    pid,
    cluster,
    ...(site === undefined ? {} : { site }),
    version: RELEASE,
    ...(nodeJs === undefined ? {} : { nodeJs }),
    state: hostStatus?.state ?? "starting",
    logBytes: hostStatus?.walBytesWritten ?? 0,
    logDiskBytes: hostStatus?.walBytes ?? 0,
    ...dataFields(hostStatus?.data),
    diskFull: hostStatus?.diskFull === true ? 1 : 0,
    ...(hostStatus?.groupsPausedForMemory === undefined
      ? {}
      : { groupsPausedForMemory: hostStatus.groupsPausedForMemory }),
    shortage: hostStatus?.shortage ?? "",
    missing: hostStatus?.missing.join(" ") ?? "",
    damagedPlaces: hostStatus?.faults.length ?? 0,
    damage: damage === undefined ? "" : `${damage.file} at offset ${damage.offset}: ${damage.why}`,
    differences: hostStatus?.differences.join("\n") ?? "",
    fetching: hostStatus?.fetching.join(" ") ?? "",
    ...(hostStatus?.error ? { failure: hostStatus.error.message } : {}),
    machineErrors: machineErrors.count,
    machineError: machineErrors.lastError,
    ...otherFields,
  };
  if (replica === null) return common;
  const status = replica.status();
  const upgrade = status.upgrade ?? findPendingUpgrade(keyedReplicas);
  const keyedVersions = [...lowestVersions(keyedReplicas)].filter(([name]) => !status.versions.has(name));
  const keyedStates = keyedReplicas.map((keyed) => keyed.state());
  return {
    ...common,
    groupsLackingCopies: findGroupsLackingVoters(status, keyedStates, catalog?.sites?.replicas).length,
    role: status.role,
    leader: status.leader,
    voters: joinNodeIds(status.membership.members.voters),
    nonVoters: joinNodeIds(status.membership.members.nonVoters),
    ballot: showBallot(status.ballot),
    round: counterOf(status.ballot),
    chosen: status.chosenTo,
    applied: status.appliedTo,
    revision: status.revision,
    digest: status.digest.toString(16).padStart(8, "0"),
    logTimeMs: Math.floor(status.logTimeMs),
    checkpoint: status.checkpointTo,
    faultySlots: status.damage.faulty,
    repairedSlots: status.damage.repaired,
    vote: status.damage.abstains ? "lost" : "",
    versions: [...status.versions, ...keyedVersions].map(([name, version]) => `${name} ${version}`).join(", "),
    supportedVersions: status.machines.map(supportedVersions).join(", "),
    upgrade: upgrade === null ? "" : describeUpgrade(upgrade),
    ...(upgrade !== null && upgrade.failures.length > 0 ? { upgradeProblem: describeUpgrade(upgrade) } : {}),
    checkpointError:
      [status, ...keyedStates].find((state) => state.checkpointError !== null)?.checkpointError?.message ?? "",
    halt: status.halt?.message ?? "",
    error: status.error?.code ?? "",
  };
}

function dataFields(data: HostStatus["data"]): StatusFields {
  if (data === undefined) return {};
  const { diskBytes, memoryBytes, coldGroups, coldReads, coldReadMs, unforeseenReads, checkpointBytes } = data;
  return {
    dataBytes: diskBytes,
    cacheBytes: Math.round(memoryBytes),
    coldGroups,
    coldReads,
    coldReadMs: Math.round(coldReadMs),
    unforeseenReads,
    checkpointBytes,
  };
}

function supportedVersions({ name, versionMin, versionMax }: SupportedMachine): string {
  return versionMin === versionMax ? `${name} ${versionMax}` : `${name} ${versionMin}-${versionMax}`;
}

function describeUpgrade({ versions, lacking, failures }: PendingUpgrade): string {
  const failed = failures.map(({ machine, version, error }) => `machine "${machine}" to version ${version} (${error})`);
  if (failed.length > 0)
    return `the upgrade of ${failed.join(", and of ")} has failed, so the old version stays in force. Start a corrected release`;
  if (lacking.length === 0) return `${versions} can be activated`;
  return `${versions} waits for ${nameNodes(lacking)} to run a release that supports it`;
}
