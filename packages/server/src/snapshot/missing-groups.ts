/** What a save says about the keyed groups that it cannot get. */
import { nameNodes, QuorateError } from "@quorate/base";
import { type CatalogState, rangesOf } from "@quorate/catalog";
import { queryGroup, readClusterView } from "@quorate/cluster";
import type { MissingGroup } from "@quorate/log";
import { type GroupState, showNote } from "@quorate/placement";
import { ALL_KEYS, initialHints, KEYSPACE_MACHINE, mergeHints, type RangeHint } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";

/** Why each group could not be saved. */
export type GroupFailures = ReadonlyMap<number, QuorateError>;

export const SAVE_FOLDERS_ADVICE =
  "If disks are lost, stop all nodes, and save the data folders that are left: quorate snapshot save --data FOLDER --data FOLDER …";

/** Returns the error of a save that may not leave these groups out. */
export async function explainFailures(
  quorate: Quorate,
  failures: GroupFailures,
  timeoutMs: number,
): Promise<QuorateError> {
  const { view, groups: states } = await readClusterView(quorate, { timeoutMs });
  const groups = [...failures.keys()].sort((one, other) => one - other);
  const cause = failures.get(groups[0]!)!;
  const isLost = !states.some((state) => groups.includes(state.group) && hasMajority(state));
  const text = isLost
    ? "most replicas do not run, so nothing was saved"
    : `nothing was saved, because ${cause.message}`;
  const silentNodes = view.nodes
    .filter(({ state, report }) => state !== "removed" && report === null)
    .map(({ node }) => node)
    .sort((one, other) => one - other);
  const sentences = [
    showNote({ groups, text }).replace(/\.$/u, ""),
    silentNodes.length === 0
      ? "To see why, run: quorate status"
      : `Start the nodes that do not answer (${nameNodes(silentNodes)}), and try again`,
    "To save all other groups, add --allow-partial",
    ...(isLost ? [SAVE_FOLDERS_ADVICE] : []),
  ];
  return new QuorateError("NO_REPLICA", sentences.join(". "), {
    outcome: "not-applied",
    detail: { groups: groups.join(",") },
    cause,
  });
}

function hasMajority({ voters }: GroupState): boolean {
  return voters.filter(({ health }) => health === "running").length * 2 > voters.length;
}

/**
 * Says which ranges the failed groups owned, by the root table and by what the other groups own or have given away.
 * These may not know of a move between two failed groups.
 */
export async function describeMissing(
  quorate: Quorate,
  catalog: CatalogState,
  others: readonly number[],
  failures: GroupFailures,
  timeoutMs: number,
): Promise<readonly MissingGroup[]> {
  if (failures.size === 0) return [];
  const { initialCount, root } = rangesOf(catalog);
  const machines = new Set([KEYSPACE_MACHINE, ...catalog.nodes.flatMap(({ keyed }) => keyed)]);
  const owners: (RangeHint & { readonly machine: string })[] = [];
  for (const machine of [...machines].filter((name) => !catalog.inMainGroup.includes(name))) {
    const listed = root.find((entry) => entry.machine === machine)?.ranges ?? [];
    const told = await Promise.all(others.map((group) => readHints(quorate, group, machine, timeoutMs)));
    for (const hint of mergeHints([...initialHints(initialCount), ...listed, ...told.flat()])) {
      const last = owners.at(-1);
      const from = last?.machine === machine && last.group === hint.group ? owners.pop()!.from : hint.from;
      owners.push({ ...hint, machine, from });
    }
  }
  return [...failures].map(([group, { code, message }]) => ({
    group,
    reason: `${code}: ${message}`,
    ranges: owners.filter((owner) => owner.group === group).map(({ machine, from, end }) => ({ machine, from, end })),
  }));
}

async function readHints(quorate: Quorate, group: number, machine: string, timeoutMs: number): Promise<RangeHint[]> {
  try {
    const { places } = await queryGroup(quorate, group, { kind: "places", machine, span: ALL_KEYS }, { timeoutMs });
    return places.map(({ span, state, ...forward }) =>
      state === "forwarded" ? { ...span, ...forward } : { ...span, group, revision: Number.MAX_SAFE_INTEGER },
    );
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    // A group with an old log has only its initial ranges. One that has just failed will also fail its download.
    return [];
  }
}
