import { type Clock, type Code, nameNodes, QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { pause } from "@quorate/client";
import {
  type BackupSources,
  findSources,
  freezeGroups,
  type FrozenGroup,
  hasEffects,
  queryGroup,
  readClusterView,
} from "@quorate/cluster";
import { type GroupState, showNote } from "@quorate/placement";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import { endpointOf, type Quorate } from "@quorate/sdk";
import type { SnapshotWriter, WriteSnapshot } from "./saved-snapshots.ts";
import type { SaveSnapshotOptions } from "./snapshot-options.ts";

/**
 * How long a node may take to write its state to its disk before it sends the first part, in
 * milliseconds. If the command gave up earlier, the next node would have to begin from the start. A
 * node that stops answering is noticed long before.
 */
const FIRST_PART_MS_MAX = 600_000;

const TIMEOUT_MS = 10_000;

/** How often a save with a pause may begin. */
const PAUSED_TRIES_MAX = 3;

/**
 * Passes the downloads of all groups to `write`, and again if they must be repeated (see `saveSnapshot`).
 *
 * @param createId - returns a text that no other backup uses.
 */
export async function downloadCluster<T>(
  quorate: Quorate,
  clock: Clock,
  options: SaveSnapshotOptions,
  createId: () => string,
  write: (downloads: readonly WriteSnapshot[]) => Promise<T>,
): Promise<T> {
  const history: History = { needsPause: false, misses: 0, avoided: new Set() };
  for (;;) {
    try {
      return await write(await planDownloads(quorate, clock, options, createId(), history));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (!history.needsPause && error.reason !== "needs-pause") throw error;
      if (history.needsPause) {
        if (isFinal(error, options.file)) throw error;
        if (++history.misses === PAUSED_TRIES_MAX) {
          const lost = await explainLostMajorities(quorate, options.timeoutMs ?? TIMEOUT_MS);
          throw lost === "" ? error : new QuorateError("NO_REPLICA", "not-applied", lost);
        }
      }
      history.needsPause = true;
    }
  }
}

/** What the earlier tries of a save have learned. */
interface History {
  /** Whether the keyed groups must be frozen together, as transactions and moves require. */
  needsPause: boolean;
  /** The tries with a pause that have failed. */
  misses: number;
  /** The endpoints that have frozen a group, and then failed to send it. */
  readonly avoided: Set<string>;
}

async function planDownloads(
  quorate: Quorate,
  clock: Clock,
  options: SaveSnapshotOptions,
  id: string,
  history: History,
): Promise<readonly WriteSnapshot[]> {
  const { timeoutMs = TIMEOUT_MS } = options;
  const { revision } = await quorate.kv.read("quorate/snapshot", { timeoutMs });
  const groupCount = await countKeyedGroups(quorate, timeoutMs);
  const keyedGroups = Array.from({ length: groupCount }, (_, index) => FIRST_KEYED_GROUP + index);
  const found = await findSources(quorate, clock, [MAIN_GROUP, ...keyedGroups], timeoutMs || TIMEOUT_MS);
  const sources = new Map([...found].filter(([endpoint]) => !history.avoided.has(endpoint)));
  // Without a pause, a download can move on to another replica. So the groups are paused only if one needs it.
  history.needsPause ||= await isAnyEntangled(quorate, keyedGroups, timeoutMs || TIMEOUT_MS);
  const { needsPause, misses } = history;
  const pausesMain = needsPause && (await hasEffects(quorate, MAIN_GROUP, { timeoutMs }));
  const freezing = { clock, id, sources, timeoutMs, misses, pausesMain };
  const frozen = needsPause ? await freezeGroups(quorate, keyedGroups, freezing) : [];
  const download = createDownload(quorate, clock, options, sources, timeoutMs);
  const save: Download = async (group, minRevision, writer) => {
    const place = frozen[group - MAIN_GROUP];
    if (place === undefined) return download(group, minRevision, writer);
    try {
      await downloadFrom(quorate, clock, place, { group, minRevision: 0, timeoutMs }, writer);
      return await describeSource(quorate, clock, place.endpoint, timeoutMs);
    } catch (error) {
      history.avoided.add(place.endpoint);
      throw error;
    }
  };
  const saveMainGroup: WriteSnapshot = async (writer) => {
    const note = await save(MAIN_GROUP, revision, writer);
    // If keyed groups were created meanwhile, the saved catalog may name groups that are not in the
    // file.
    if ((await countKeyedGroups(quorate, timeoutMs)) === groupCount) return note;
    throw new QuorateError(
      "TOO_STALE",
      "not-applied",
      "the cluster has just created groups for keyed machines: save it again",
    );
  };
  // The revision can be 0: a snapshot of these groups always has all acknowledged writes.
  const saveKeyedGroups = keyedGroups.map(
    (group): WriteSnapshot =>
      (writer) =>
        save(group, 0, writer),
  );
  return [saveMainGroup, ...saveKeyedGroups];
}

/** Saves the download of the groups before the first that would refuse. That refusal still decides (rule 43). */
async function isAnyEntangled(quorate: Quorate, groups: readonly number[], timeoutMs: number): Promise<boolean> {
  const answers = await Promise.allSettled(
    groups.map((group) => queryGroup(quorate, group, { kind: "status" }, { level: "stale", timeoutMs })),
  );
  return answers.some((answer) => answer.status === "fulfilled" && answer.value.isEntangled);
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
const FINAL_ERRORS: ReadonlySet<Code> = new Set(["BAD_OPTION", "NOT_WRITABLE", "ABORTED"]);

/**
 * Refusals of a running node while replicas or leaders move: it has no replica yet or any more, the
 * group elects a leader, or the snapshot was replaced during the download.
 */
const PASSING_ERRORS: ReadonlySet<Code> = new Set([
  "NO_LEADER",
  "NOT_FORMED",
  "TOO_STALE",
  "COMPACTED",
  "CLOSED",
  "OVERLOADED",
]);

/** Pause before all nodes are asked again. */
const RETRY_MS = 100;

type Download = (group: number, minRevision: number, writer: SnapshotWriter) => ReturnType<WriteSnapshot>;

/**
 * Returns a function that downloads the snapshot of a group from the first node that sends it. If all
 * nodes refuse for a reason that may pass, it asks them again for `timeoutMs`.
 */
function createDownload(
  quorate: Quorate,
  clock: Clock,
  { endpoints, file }: SaveSnapshotOptions,
  sources: BackupSources,
  timeoutMs: number,
): Download {
  const { client } = quorate;
  return async (group, minRevision, writer) => {
    let endMs: number | null = null;
    let lostBefore = "";
    for (; ; await pause(clock, RETRY_MS)) {
      const refusals: QuorateError[] = [];
      // The nodes in `endpoints` may have no replica of the group. So ask all other nodes, too.
      const others = client.endpoints().map(({ endpoint }) => endpoint);
      const all = [...new Set([...endpoints.map((address) => endpointOf(address)), ...others])];
      for (const endpoint of new Set([...all.filter((each) => sources.has(each)), ...all])) {
        try {
          await downloadFrom(quorate, clock, { endpoint, slot: 0 }, { group, minRevision, timeoutMs }, writer);
          return await describeSource(quorate, clock, endpoint, timeoutMs);
        } catch (error) {
          if (!(error instanceof QuorateError) || isFinal(error, file)) throw error;
          refusals.push(error);
          writer.restart();
        }
      }
      endMs ??= clock.nowMs() + (timeoutMs || Infinity);
      const lost = group === MAIN_GROUP ? "" : await explainLostMajorities(quorate, timeoutMs);
      // Nodes report at different moments, so a moving group may once seem to lack its majority.
      const isLost = lost !== "" && lost === lostBefore;
      lostBefore = lost;
      if (!isLost && clock.nowMs() < endMs && refusals.some(({ code }) => PASSING_ERRORS.has(code))) continue;
      const what = group === MAIN_GROUP ? "a snapshot" : `a snapshot of group ${group}`;
      const reasons = refusals.map(({ message }) => message).join("; ");
      throw new QuorateError("NO_REPLICA", "not-applied", lost || `no node sent ${what}. ${reasons}`);
    }
  };
}

async function describeSource(
  { client }: Quorate,
  clock: Clock,
  endpoint: string,
  timeoutMs: number,
): ReturnType<WriteSnapshot> {
  const { cluster, node } = await client.status(endpoint, { timeoutMs });
  return { cluster: String(cluster), node: Number(node), savedAt: new Date(clock.wallMs()).toISOString(), chosenTo: 0 };
}

/** Whether another try cannot help. */
function isFinal({ code, detail }: QuorateError, file: string): boolean {
  // A replica may have a full disk too, or may be closed. Its errors name its endpoint.
  if (code === "DISK_FULL") return detail["file"] === file;
  if (code === "CLOSED") return detail["endpoint"] === undefined;
  return FINAL_ERRORS.has(code);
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

/** After a lost connection, continues at the same byte, unless the node stays away for `timeoutMs`. */
async function downloadFrom(
  { client }: Quorate,
  clock: Clock,
  { endpoint, slot: firstSlot }: FrozenGroup,
  { group, minRevision, timeoutMs }: { group: number; minRevision: number; timeoutMs: number },
  writer: SnapshotWriter,
): Promise<void> {
  let slot = firstSlot;
  let position = 0;
  const readPart = async (): ReturnType<typeof client.snapshotPart> => {
    const limit = { timeoutMs: position === 0 ? Math.max(timeoutMs, FIRST_PART_MS_MAX) : timeoutMs };
    for (let endMs: number | null = null; ; await pause(clock, RETRY_MS)) {
      try {
        return await client.snapshotPart(endpoint, { group, slot, position, minRevision }, limit);
      } catch (error) {
        endMs ??= clock.nowMs() + (timeoutMs || TIMEOUT_MS);
        const isLost = error instanceof QuorateError && error.code === "NO_REPLICA";
        // With slot 0, another node can begin at no cost.
        if (!isLost || slot === 0 || clock.nowMs() >= endMs) throw error;
      }
    }
  };
  for (;;) {
    const part = await readPart();
    await writer.write(part.bytes);
    slot = part.slot;
    position += part.bytes.length;
    if (position >= part.bytesTotal) return;
  }
}
