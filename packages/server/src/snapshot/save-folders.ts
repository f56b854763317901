import { catalogMachine, type CatalogState, mapOfCatalog } from "@quorate/catalog";
import {
  type FormedMember,
  openSalvage,
  type Salvaged,
  type SalvagedFolder,
  salvageGroup,
  snapshotParts,
  SNAPSHOT_DEFAULTS,
} from "@quorate/log";
import { createReadOnlyNodeDisk } from "@quorate/log/node";
import { argument, ATTEMPTS_SINCE, closeOffline, type Composite, QuorateError, RANGES_MACHINE } from "@quorate/machine";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";

import { SAVE_FOLDERS_ARGUMENTS } from "../arguments.ts";
import { machinesWithActors } from "../with-actors.ts";
import { GroupMachines } from "@quorate/cluster";
import { createEmptyGroup } from "./empty-group.ts";
import { writeSavedFile } from "./saved-file.ts";
import { promiseOf, type SnapshotWriter, type WriteSnapshot } from "./saved-snapshots.ts";
import { type SavedCluster, toSavedCluster } from "./saved-cluster.ts";
import type { SaveFoldersOptions } from "./snapshot-options.ts";

/** The content of a file that was saved from data folders. */
export interface SavedFolders extends SavedCluster {
  /**
   * The groups whose last acknowledged changes may be missing, because the folders do not have all
   * votes of a majority of their voters.
   */
  readonly incompleteGroups: readonly number[];
  /**
   * The keyed groups without intact data in the folders. If a cluster is restored from the file,
   * these groups have no keys.
   */
  readonly missingGroups: readonly number[];
  /** Describes the steps that were left out because they failed, for example for lack of stack. */
  readonly failedSteps: readonly string[];
}

/**
 * Saves the state in the data folders of stopped nodes, for recovery after a quorum was lost
 * permanently.
 *
 * For each group, the file has what a new leader would find in these folders: the newest snapshot,
 * and every later entry that one of the nodes accepted. If a majority of the group's voters is among
 * these nodes, and their data is intact, this includes everything that was acknowledged.
 *
 * @throws QuorateError `BAD_OPTION` if the folders belong to different clusters, or if none of them
 * has intact data of the main group; `FOLDER_IN_USE`, `LOG_CORRUPT`, `LOG_NEWER`, `LOG_FAILED`,
 * `UNKNOWN_MACHINE`, `NOT_WRITABLE`, `DISK_FULL`.
 */
export async function saveFolders(options: SaveFoldersOptions): Promise<SavedFolders> {
  argument.checkArguments("saveFolders", SAVE_FOLDERS_ARGUMENTS, [options]);
  const { data, file, skippedSteps = [] } = options;
  const machines = machinesWithActors(options);
  const groupMachines = new GroupMachines({ machines, skippedRequests: [], onFault: () => undefined });
  const folders = await openFolders(data);
  const incompleteGroups: number[] = [];
  const missingGroups: number[] = [];
  const failedSteps: string[] = [];
  const readGroup = async (
    group: number,
    composite: Composite,
    firstMembers: readonly FormedMember[],
  ): Promise<Salvaged | null> => {
    const salvaged = await promiseOf<Salvaged | null>((done) =>
      salvageGroup(
        folders,
        group,
        composite,
        firstMembers,
        done,
        skippedSteps.filter((step) => step.group === group),
      ),
    );
    failedSteps.push(...(salvaged?.failedSteps ?? []));
    if (salvaged === null) missingGroups.push(group);
    else if (!salvaged.isComplete) incompleteGroups.push(group);
    return salvaged;
  };
  const main = await readGroup(MAIN_GROUP, groupMachines.composeMainGroup(), folders[0]!.identity.members);
  if (main === null) throw createMissingMainGroupError(data);
  const catalog = readCatalogIn(main.composite);
  const map = catalog === null ? null : mapOfCatalog(catalog, main.head.revision);
  const saveKeyedGroup = async (index: number, writer: SnapshotWriter): ReturnType<WriteSnapshot> => {
    const { groups } = catalog!;
    const group = FIRST_KEYED_GROUP + index;
    const composite = groupMachines.composeKeyedGroup(group, { map: map!, groups });
    const salvaged = await readGroup(group, composite, groups[index]!.firstMembers);
    const state = salvaged ?? { ...main, ...createEmptyGroup(group, composite, main.head.membership) };
    return writeSalvaged(closeForRepair(state, salvaged, main.composite), writer);
  };
  const snapshots = await writeSavedFile(file, [
    (writer) => writeSalvaged(main, writer),
    ...(map === null ? [] : catalog!.groups).map(
      (_group, index): WriteSnapshot =>
        (writer) =>
          saveKeyedGroup(index, writer),
    ),
  ]);
  return { ...toSavedCluster(snapshots), incompleteGroups, missingGroups, failedSteps };
}

/**
 * Lets a keyed group wait until the restored cluster has compared all groups. A complete group waits, too:
 * another one may have lost the end of a move or a transaction in which it took part.
 */
function closeForRepair(state: Salvaged, salvaged: Salvaged | null, main: Composite): Salvaged {
  const { composite, head } = state;
  const canMove =
    (main.versions.get(catalogMachine.name) ?? 0) >= 2 &&
    (composite.versions.get(RANGES_MACHINE) ?? 0) >= ATTEMPTS_SINCE;
  if (!canMove) return state;
  closeOffline(composite, {
    lastRevision: salvaged?.head.revision ?? 0,
    mayLackEntries: salvaged?.isComplete !== true,
  });
  return { ...state, head: { ...head, revision: composite.revision, digest: composite.digest } };
}

/** Opens the folders, and checks that they belong to the same cluster. */
async function openFolders(paths: readonly string[]): Promise<readonly SalvagedFolder[]> {
  const folders: SalvagedFolder[] = [];
  for (const path of paths) {
    const folder = await openFolder(path);
    const [first = folder] = folders;
    // A restored cluster may have the name of the old one, but its logs have other entries.
    if (!belongToSameCluster(first, folder)) {
      const why = `${paths[0]} and ${path} belong to different clusters: only use the folders of one cluster`;
      throw new QuorateError("BAD_OPTION", "not-applied", `nothing was saved: ${why}`, { data: path });
    }
    folders.push(folder);
  }
  return folders;
}

async function openFolder(path: string): Promise<SalvagedFolder> {
  const disk = createReadOnlyNodeDisk(path);
  try {
    await promiseOf<() => void>((done) => disk.claim(done));
    return await promiseOf<SalvagedFolder>((done) => openSalvage(disk, done));
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const message = `the data folder ${path} cannot be saved: ${error.message}`;
    throw new QuorateError(error.code, error.outcome, message, { ...error.detail, data: path }, null, error);
  }
}

function belongToSameCluster({ identity: one }: SalvagedFolder, { identity: other }: SalvagedFolder): boolean {
  return (
    one.cluster === other.cluster &&
    one.members.length === other.members.length &&
    one.members.every(({ incarnation }, index) => incarnation === other.members[index]!.incarnation)
  );
}

function createMissingMainGroupError(data: readonly string[]): QuorateError {
  const message =
    `nothing was saved: ${data.join(", ")} ${data.length === 1 ? "has" : "have"} no intact data of group ${MAIN_GROUP}, the main group. ` +
    `Add the data folder of a node that was a voter of this group. To look for damage, run: quorate log verify FOLDER`;
  return new QuorateError("BAD_OPTION", "not-applied", message, { data: data.join(", ") });
}

/** Returns the state of the catalog; null if the log does not have it. */
function readCatalogIn(composite: Composite): CatalogState | null {
  const { name, codecs } = catalogMachine;
  if (!composite.versions.has(name)) return null;
  return codecs.answer.decode(composite.query(name, codecs.query.encode(null)));
}

async function writeSalvaged(
  { identity, head, composite, chosenTo }: Omit<Salvaged, "isComplete">,
  writer: SnapshotWriter,
): ReturnType<WriteSnapshot> {
  const image = composite.image();
  try {
    for (const part of snapshotParts(identity.cluster, head, image, SNAPSHOT_DEFAULTS.chunkBytes))
      for (const bytes of part) await writer.write(bytes);
  } finally {
    image.release();
  }
  return { cluster: identity.cluster, node: identity.node, savedAt: new Date().toISOString(), chosenTo };
}
