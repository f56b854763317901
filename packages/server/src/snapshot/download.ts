import { type Clock, type Code, QuorateError } from "@quorate/base";
import { catalogMachine, type CatalogState } from "@quorate/catalog";
import { pause } from "@quorate/client";
import {
  type BackupSources,
  blameGroup,
  findSources,
  freezeGroups,
  type FrozenGroup,
  hasEffects,
  queryGroup,
  SnapshotLeases,
} from "@quorate/cluster";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import { endpointOf, type Quorate } from "@quorate/sdk";
import { describeMissing, explainFailures, SAVE_FOLDERS_ADVICE } from "./missing-groups.ts";
import type { SnapshotWriter, WriteSnapshot } from "./saved-snapshots.ts";
import type { SaveSnapshotOptions } from "./snapshot-options.ts";

/**
 * How long a node may take to write its state to its disk before it sends the first part, in
 * milliseconds. If the command gave up earlier, the next node would have to begin from the start. A
 * node that stops answering is noticed long before.
 */
const FIRST_PART_MS_MAX = 600_000;

const TIMEOUT_MS = 10_000;

/** A save with a pause begins this often at least, and then again until its time is used up. */
const PAUSED_TRIES_MIN = 3;
/** Between these further tries, because each one makes transactions wait. */
const PAUSED_RETRY_MS = 1_000;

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
  const { timeoutMs = TIMEOUT_MS, allowPartial = false } = options;
  if (allowPartial && timeoutMs === 0) {
    const message = "--allow-partial needs a --timeout above 0, after which it leaves a group out";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  const history: History = { needsPause: false, misses: 0, endMs: null, avoided: new Set(), failures: new Map() };
  for (;;) {
    const survey = await surveyCluster(quorate, clock, timeoutMs, history);
    if (history.failures.size > 0 && !allowPartial) throw await explainFailures(quorate, history.failures, timeoutMs);
    const leases = new SnapshotLeases(quorate, clock);
    try {
      const planned = planDownloads(quorate, clock, options, { id: createId(), leases }, survey, history);
      return await planned.then(write).finally(() => leases.close());
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (!history.needsPause && error.reason === "needs-pause") history.needsPause = true;
      else if (isFinal(error, options.file)) throw error;
      else if (!history.needsPause || !(await waitForNextTry(clock, error, timeoutMs, history))) {
        const group = Number(error.detail["group"]);
        if (!survey.keyedGroups.includes(group) || history.failures.has(group)) throw error;
        history.failures.set(group, error);
        [history.misses, history.endMs] = [0, null];
      }
    }
  }
}

/** Counts a failed try with a pause. Returns false if it was the last one. */
async function waitForNextTry(
  clock: Clock,
  { code }: QuorateError,
  timeoutMs: number,
  history: History,
): Promise<boolean> {
  history.endMs ??= clock.nowMs() + (timeoutMs || Infinity);
  if (++history.misses < PAUSED_TRIES_MIN) return true;
  if (clock.nowMs() >= history.endMs || !(PASSING_ERRORS.has(code) || SILENCES.has(code))) return false;
  await pause(clock, Math.min(PAUSED_RETRY_MS, history.endMs - clock.nowMs()));
  return true;
}

/** What the earlier tries of a save have learned. */
interface History {
  /** Whether the keyed groups must be frozen together, as transactions and moves require. */
  needsPause: boolean;
  /** The tries with a pause that have failed. */
  misses: number;
  /** Until this time, further ones may begin; null before the first miss. */
  endMs: number | null;
  /** The endpoints that have frozen a group, and then failed to send it. */
  readonly avoided: Set<string>;
  /** The keyed groups that the save has given up. */
  readonly failures: Map<number, QuorateError>;
}

/** The cluster at the start of a try. */
interface Survey {
  /** That of the main group. */
  readonly revision: number;
  /** Null while the log is of the first release, which had none. */
  readonly catalog: CatalogState | null;
  readonly keyedGroups: readonly number[];
  readonly sources: BackupSources;
}

/** Asks all groups at once, so that the save waits for the silent ones once, and not while others are paused. */
async function surveyCluster(quorate: Quorate, clock: Clock, timeoutMs: number, history: History): Promise<Survey> {
  const revision = await readMainRevision(quorate, timeoutMs);
  const catalog = await readCatalog(quorate, timeoutMs);
  const keyedGroups = (catalog?.groups ?? []).map((_, index) => FIRST_KEYED_GROUP + index);
  const askGroup = async (group: number): Promise<void> => {
    try {
      const { isEntangled } = await queryGroup(quorate, group, { kind: "status" }, { timeoutMs });
      // Without a pause, a download can move on to another replica. So the groups are paused only if one needs it.
      history.needsPause ||= isEntangled;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // After any other error, such as that of a group with an old log, the download decides (rule 43).
      if (SILENCES.has(error.code)) history.failures.set(group, error);
    }
  };
  const asked = keyedGroups.filter((group) => !history.failures.has(group));
  const [found] = await Promise.all([
    findSources(quorate, clock, [MAIN_GROUP, ...asked], timeoutMs || TIMEOUT_MS),
    ...asked.map(askGroup),
  ]);
  const sources = new Map([...found].filter(([endpoint]) => !history.avoided.has(endpoint)));
  return { revision, catalog, keyedGroups, sources };
}

async function readMainRevision(quorate: Quorate, timeoutMs: number): Promise<number> {
  try {
    return (await quorate.kv.read("quorate/snapshot", { timeoutMs })).revision;
  } catch (error) {
    if (!(error instanceof QuorateError) || !SILENCES.has(error.code)) throw error;
    const why = `nothing was saved: even a partial backup needs the main group, which lists all others`;
    const message = `${why}. ${error.message.replace(/\.$/u, "")}. ${SAVE_FOLDERS_ADVICE}`;
    throw new QuorateError(error.code, message, { outcome: error.outcome, detail: error.detail, cause: error });
  }
}

async function planDownloads(
  quorate: Quorate,
  clock: Clock,
  options: SaveSnapshotOptions,
  { id, leases }: { readonly id: string; readonly leases: SnapshotLeases },
  { revision, catalog, keyedGroups, sources }: Survey,
  history: History,
): Promise<readonly WriteSnapshot[]> {
  const { timeoutMs = TIMEOUT_MS } = options;
  const { needsPause, misses, failures } = history;
  const savedGroups = keyedGroups.filter((group) => !failures.has(group));
  const missing = catalog === null ? [] : await describeMissing(quorate, catalog, savedGroups, failures, timeoutMs);
  const pausesMain = needsPause && (await hasEffects(quorate, MAIN_GROUP, { timeoutMs }));
  const freezing = { clock, id, sources, timeoutMs, misses, pausesMain, onFrozen: leases.add };
  const frozen = needsPause ? await freezeGroups(quorate, savedGroups, freezing) : [];
  const download = createDownload(quorate, clock, options, sources, timeoutMs);
  const save: Download = async (group, minRevision, writer) => {
    const place = frozen[[MAIN_GROUP, ...savedGroups].indexOf(group)];
    if (place === undefined) return download(group, minRevision, writer);
    try {
      await downloadFrom(quorate, clock, place, { group, minRevision: 0, timeoutMs }, writer);
      leases.remove(group);
      return await describeSource(quorate, clock, place.endpoint, timeoutMs);
    } catch (error) {
      history.avoided.add(place.endpoint);
      throw error instanceof QuorateError && !isFinal(error, options.file) ? blameGroup(error, group) : error;
    }
  };
  let mainNote: Awaited<ReturnType<WriteSnapshot>>;
  const saveMainGroup: WriteSnapshot = async (writer) => {
    const note = (mainNote = await save(MAIN_GROUP, revision, writer));
    // If keyed groups were created meanwhile, the saved catalog may name groups that are not in the
    // file.
    if (((await readCatalog(quorate, timeoutMs))?.groups.length ?? 0) === keyedGroups.length) return note;
    throw new QuorateError("TOO_STALE", "the cluster has just created groups for keyed machines: save it again", {
      outcome: "not-applied",
    });
  };
  const saveKeyedGroups = keyedGroups.map((group): WriteSnapshot => {
    const left = missing.find((each) => each.group === group);
    // The revision can be 0: a snapshot of these groups always has all acknowledged writes.
    return left === undefined ? (writer) => save(group, 0, writer) : async () => ({ ...mainNote, missing: left });
  });
  return [saveMainGroup, ...saveKeyedGroups];
}

async function readCatalog(quorate: Quorate, timeoutMs: number): Promise<CatalogState | null> {
  try {
    return await quorate.machine(catalogMachine).read(null, { timeoutMs });
  } catch (error) {
    // A log of the first release has no catalog until its upgrade, and no keyed groups.
    if (error instanceof QuorateError && error.code === "UNKNOWN_MACHINE") return null;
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

/** The errors with which a request ends if no node has served it in time. */
const SILENCES: ReadonlySet<Code> = new Set(["DEADLINE", "NO_LEADER", "NO_REPLICA", "NOT_FORMED"]);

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
      const mayPass =
        refusals.some(({ code }) => PASSING_ERRORS.has(code)) || refusals.every(({ code }) => SILENCES.has(code));
      if (mayPass && clock.nowMs() < endMs) continue;
      const what = group === MAIN_GROUP ? "a snapshot" : `a snapshot of group ${group}`;
      const reasons = refusals.map(({ message }) => message).join("; ");
      throw new QuorateError("NO_REPLICA", `no node sent ${what}. ${reasons}`, {
        outcome: "not-applied",
        detail: { group },
      });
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
    const limit = { timeoutMs: position === 0 && timeoutMs > 0 ? Math.max(timeoutMs, FIRST_PART_MS_MAX) : timeoutMs };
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
