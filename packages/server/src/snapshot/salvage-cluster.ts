import { catalogMachine, type CatalogState, mapOfCatalog } from "@quorate/catalog";
import { GroupMachines, promiseOf } from "@quorate/cluster";
import {
  type FormedMember,
  type Salvaged,
  type SalvagedFolder,
  salvageGroup,
  SNAPSHOT_DEFAULTS,
  snapshotParts,
} from "@quorate/log";
import { ATTEMPTS_SINCE, closeOffline, RANGES_MACHINE } from "@quorate/keyed";
import type { Composite, MachineDefinition, Shape } from "@quorate/machine";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import { createEmptyGroup } from "./empty-group.ts";
import { Rescue, type Rescued, type RescueReports } from "./rescue.ts";
import type { SnapshotWriter, WriteSnapshot } from "./saved-snapshots.ts";
import type { SaveFoldersOptions } from "./snapshot-options.ts";

interface SalvageOptions extends Pick<SaveFoldersOptions, "skippedSteps">, RescueReports {
  readonly machines: readonly MachineDefinition<Shape>[];
  readonly savedAt: string;
}

/** The other lists are those of `SavedFolders`. They are complete once all snapshots are written. */
interface SalvagePlan {
  readonly snapshots: readonly WriteSnapshot[];
  readonly incompleteGroups: readonly number[];
  readonly missingGroups: readonly number[];
  readonly failedSteps: readonly string[];
}

/** Plans the file of `saveFolders`. Returns null if no folder has intact data of the main group. */
export async function planSalvage(
  folders: readonly SalvagedFolder[],
  { machines, skippedSteps = [], savedAt, ...reports }: SalvageOptions,
): Promise<SalvagePlan | null> {
  const groupMachines = new GroupMachines({ machines, skippedRequests: [], onFault: () => undefined });
  const rescue = new Rescue(folders, reports);
  const incompleteGroups: number[] = [];
  const missingGroups: number[] = [];
  const failedSteps: string[] = [];
  const readGroup = async (
    group: number,
    composite: Composite,
    firstMembers: readonly FormedMember[],
  ): Promise<Rescued | null> => {
    const skipped = skippedSteps.filter((step) => step.group === group);
    const salvaged = await rescue.readGroup(group, composite, (from) =>
      promiseOf((done) => salvageGroup(from, group, composite, firstMembers, done, skipped)),
    );
    failedSteps.push(...(salvaged?.failedSteps ?? []));
    if (salvaged === null) missingGroups.push(group);
    else if (!salvaged.isComplete) incompleteGroups.push(group);
    return salvaged;
  };
  const main = await readGroup(MAIN_GROUP, groupMachines.composeMainGroup(), folders[0]!.identity.members);
  if (main === null) return null;
  const catalog = readCatalogIn(main.composite);
  const map = catalog === null ? null : mapOfCatalog(catalog, main.head.revision);
  const saveKeyedGroup = async (index: number, writer: SnapshotWriter): ReturnType<WriteSnapshot> => {
    const { groups } = catalog!;
    const group = FIRST_KEYED_GROUP + index;
    const composite = groupMachines.composeKeyedGroup(group, { map: map!, groups });
    const salvaged = await readGroup(group, composite, groups[index]!.firstMembers);
    const state = salvaged ?? { ...main, ...createEmptyGroup(group, composite, main.head.membership) };
    return writeSalvaged(closeForRepair(state, salvaged, main.composite), writer, savedAt);
  };
  const snapshots: WriteSnapshot[] = [
    (writer) => writeSalvaged(main, writer, savedAt),
    ...(map === null ? [] : catalog!.groups).map(
      (_group, index): WriteSnapshot =>
        (writer) =>
          saveKeyedGroup(index, writer),
    ),
  ];
  return { snapshots, incompleteGroups, missingGroups, failedSteps };
}

/**
 * Lets a keyed group wait until the restored cluster has compared all groups. A complete group waits, too:
 * another one may have lost the end of a move or a transaction in which it took part.
 */
function closeForRepair(state: Salvaged, salvaged: Rescued | null, main: Composite): Salvaged {
  const { composite, head } = state;
  const canMove =
    (main.versions.get(catalogMachine.name) ?? 0) >= 2 &&
    (composite.versions.get(RANGES_MACHINE) ?? 0) >= ATTEMPTS_SINCE;
  if (!canMove) return state;
  closeOffline(composite, {
    lastRevision: salvaged === null || salvaged.hasLostImage === true ? 0 : salvaged.head.revision,
    mayLackEntries: salvaged?.isComplete !== true,
  });
  return { ...state, head: { ...head, revision: composite.revision, digest: composite.digest } };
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
  savedAt: string,
): ReturnType<WriteSnapshot> {
  const image = composite.image();
  try {
    for (const part of snapshotParts(identity.cluster, head, image, SNAPSHOT_DEFAULTS.chunkBytes))
      for (const bytes of part) await writer.write(bytes);
  } finally {
    image.release();
  }
  return { cluster: identity.cluster, node: identity.node, savedAt, chosenTo };
}
