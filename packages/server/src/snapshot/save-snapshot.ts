import { catalogMachine } from "@quorate/catalog";
import { argument, nameNodes, QuorateError } from "@quorate/machine";
import { type GroupState, showNote } from "@quorate/placement";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";

import { endpointOf, type Quorate } from "@quorate/sdk";
import { SAVE_SNAPSHOT_ARGUMENTS } from "../arguments.ts";
import { readClusterView } from "@quorate/cluster";
import { type SnapshotWriter, type WriteSnapshot, writeSavedFile } from "./saved-file.ts";
import { type SavedCluster, toSavedCluster } from "./saved-cluster.ts";
import type { SaveSnapshotOptions } from "./snapshot-options.ts";

/**
 * How long a node may take to write its state to its disk before it sends the first part, in
 * milliseconds. If the command gave up earlier, the next node would have to begin from the start. A
 * node that stops answering is noticed long before.
 */
const FIRST_PART_MS_MAX = 600_000;

/**
 * Saves the whole state of a running cluster to a file. The snapshot has everything that was
 * acknowledged before the call. The cluster keeps serving meanwhile.
 *
 * If the cluster has machines made by `keyed`, the file has one snapshot for each group that shares
 * their keys. Each is consistent in itself. But the snapshots are made one after the other, so a
 * later one may have writes that are newer than an earlier one.
 *
 * @throws QuorateError `NO_REPLICA` if no endpoint sent a snapshot. The message has the reason for
 * each endpoint, or names the groups of which no majority runs. `BAD_OPTION` if an option is invalid
 * or the file already exists; `NOT_WRITABLE` if the file cannot be created; `DISK_FULL` if there is no
 * space for it; `TOO_STALE` if the keyed groups were created during the call, which must then be
 * repeated. After an error, no unfinished file is left.
 */
export async function saveSnapshot(quorate: Quorate, options: SaveSnapshotOptions): Promise<SavedCluster> {
  argument.checkArguments("saveSnapshot", SAVE_SNAPSHOT_ARGUMENTS, [quorate, options]);
  const { file, timeoutMs = 10_000 } = options;
  const { revision } = await quorate.kv.read("quorate/snapshot", { timeoutMs });
  const groupCount = await countKeyedGroups(quorate, timeoutMs);
  const download = createDownload(quorate, options, timeoutMs);
  const saveMainGroup: WriteSnapshot = async (writer) => {
    const note = await download(MAIN_GROUP, revision, writer);
    // If keyed groups were created meanwhile, the saved catalog may name groups that are not in the
    // file.
    if ((await countKeyedGroups(quorate, timeoutMs)) === groupCount) return note;
    throw new QuorateError(
      "TOO_STALE",
      "not-applied",
      "the cluster has just created groups for keyed machines: save it again",
    );
  };
  const saveKeyedGroups = Array.from(
    { length: groupCount },
    // The revision can be 0: a snapshot of these groups always has all acknowledged writes.
    (_, index): WriteSnapshot =>
      (writer) =>
        download(FIRST_KEYED_GROUP + index, 0, writer),
  );
  return toSavedCluster(await writeSavedFile(file, [saveMainGroup, ...saveKeyedGroups]));
}

/** Returns the number of keyed groups; 0 if the cluster has none. */
async function countKeyedGroups(quorate: Quorate, timeoutMs: number): Promise<number> {
  try {
    return (await quorate.machine(catalogMachine).read(null, { timeoutMs })).groups.length;
  } catch (error) {
    // An older release has no catalog, and no such groups.
    if (error instanceof QuorateError && error.code === "UNKNOWN_MACHINE") return 0;
    throw error;
  }
}

/** Errors for which asking another replica would not help. */
const FINAL_ERRORS: ReadonlySet<QuorateError["code"]> = new Set(["BAD_OPTION", "NOT_WRITABLE", "ABORTED", "CLOSED"]);

type Download = (group: number, minRevision: number, writer: SnapshotWriter) => ReturnType<WriteSnapshot>;

/** Returns a function that downloads the snapshot of a group from the first node that sends it. */
function createDownload(quorate: Quorate, { endpoints, file }: SaveSnapshotOptions, timeoutMs: number): Download {
  const { client } = quorate;
  return async (group, minRevision, writer) => {
    const refusals: string[] = [];
    // The nodes in `endpoints` may have no replica of a keyed group. So ask all other nodes, too.
    const others = group === MAIN_GROUP ? [] : client.endpoints().map(({ endpoint }) => endpoint);
    for (const endpoint of new Set([...endpoints.map((address) => endpointOf(address)), ...others])) {
      try {
        await downloadFrom(quorate, endpoint, { group, minRevision, timeoutMs }, writer);
        const { cluster, node } = await client.status(endpoint, { timeoutMs });
        return { cluster: String(cluster), node: Number(node), savedAt: new Date().toISOString(), chosenTo: 0 };
      } catch (error) {
        if (!(error instanceof QuorateError) || FINAL_ERRORS.has(error.code)) throw error;
        // A replica may have a full disk too. But this error is about the disk of `file`.
        if (error.code === "DISK_FULL" && error.detail["file"] === file) throw error;
        refusals.push(error.message);
        writer.restart();
      }
    }
    const lostMajorities = group === MAIN_GROUP ? "" : await explainLostMajorities(quorate, timeoutMs);
    if (lostMajorities !== "") throw new QuorateError("NO_REPLICA", "not-applied", lostMajorities);
    const what = group === MAIN_GROUP ? "a snapshot" : `a snapshot of group ${group}`;
    throw new QuorateError("NO_REPLICA", "not-applied", `no node sent ${what}. ${refusals.join("; ")}`);
  };
}

/**
 * Names all keyed groups of which no majority runs, and says what to do; empty if there are none.
 */
async function explainLostMajorities(quorate: Quorate, timeoutMs: number): Promise<string> {
  const { catalog, view, groups } = await readClusterView(quorate, { timeoutMs });
  const runningGroups = new Set(groups.filter(hasMajority).map(({ group }) => group));
  const lostGroups = catalog.groups
    .map((_, index) => FIRST_KEYED_GROUP + index)
    .filter((group) => !runningGroups.has(group));
  if (lostGroups.length === 0) return "";
  const silentNodes = view.nodes
    .filter(({ state, report }) => state !== "removed" && report === null)
    .map(({ node }) => node)
    .sort((one, other) => one - other);
  const note = showNote({ groups: lostGroups, text: "most replicas do not run, so nothing was saved" });
  if (silentNodes.length === 0) return `${note}. To see why, run: quorate status`;
  return (
    `${note}. Start the nodes that do not answer (${nameNodes(silentNodes)}), and try again. ` +
    `If their disks are lost, stop all nodes, and save the data folders that are left: quorate snapshot save --data FOLDER --data FOLDER …`
  );
}

function hasMajority({ voters }: GroupState): boolean {
  return voters.filter(({ health }) => health === "running").length * 2 > voters.length;
}

async function downloadFrom(
  { client }: Quorate,
  endpoint: string,
  { group, minRevision, timeoutMs }: { group: number; minRevision: number; timeoutMs: number },
  writer: SnapshotWriter,
): Promise<void> {
  let slot = 0;
  let position = 0;
  for (;;) {
    const limit = { timeoutMs: slot === 0 ? Math.max(timeoutMs, FIRST_PART_MS_MAX) : timeoutMs };
    const part = await client.snapshotPart(endpoint, { group, slot, position, minRevision }, limit);
    await writer.write(part.bytes);
    slot = part.slot;
    position += part.bytes.length;
    if (position >= part.bytesTotal) return;
  }
}
