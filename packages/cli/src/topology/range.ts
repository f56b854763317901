import { type Command, Option } from "commander";

import { QuorateError, showBytes } from "@quorate/base";
import { type MachineRange, mayMove, rangesOf } from "@quorate/catalog";
import {
  listRanges,
  type Moved,
  type OwnedRange,
  RangeOperator,
  type RangeView,
  readLossReport,
} from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import {
  ALL_KEYS,
  KEYSPACE_MACHINE,
  overlaps,
  positionBound,
  positionOf,
  showBound,
  spanOfPrefix,
  tenantPrefix,
} from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { withChange } from "./change.ts";
import { describeReport, showMachine } from "../shared/loss-report.ts";
import { type CommonOptions, timeoutOf } from "../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../shared/output.ts";
import { Progress } from "../shared/progress.ts";
import { showShare } from "../shared/units.ts";

interface PlaceOptions extends CommonOptions {
  readonly keyspace?: string;
  readonly tenant?: string;
  readonly machine?: string;
  readonly at?: string;
}

/** Adds the commands `quorate range list`, `split`, `merge`, `allow-moves` and `report`. */
export function addRange(program: Command, withCommon: (command: Command) => Command): void {
  const range = program.command("range");
  const withPlace = (name: string, description: string): Command =>
    withCommon(range.command(name).description(description))
      .option("--keyspace <name>", "a keyspace")
      .option("--tenant <name>", "a tenant of the keyspace")
      .addOption(new Option("--machine <name>", "a keyed state machine").conflicts(["keyspace", "tenant"]));
  withPlace("list", "show the bounds, groups and sizes of ranges, and the moves").action(list);
  withPlace("split", "give the upper part of a range to an empty group, until range merge")
    .option("--at <key>", "the first key of the upper part (default: the middle of the largest range)")
    .action((options: PlaceOptions) =>
      operate(options, async (operator, quorate) => {
        const moved = await operator.split(findSpan(options, quorate), findBound(options));
        return [moved, `a range begins at ${showBound(moved.cut.key)}`];
      }),
    );
  withPlace("merge", "join the ranges of a keyspace or tenant, or undo the splits of a machine")
    .option("--at <key>", "join only the two ranges at this key")
    .action((options: PlaceOptions) =>
      operate(options, async (operator, quorate) => {
        const moved = await operator.merge(findSpan(options, quorate), findBound(options));
        return [moved, moved.orders.length === 0 ? "there was nothing to merge" : "merged"];
      }),
    );
  withCommon(range.command("allow-moves").description("let rooms move, in a cluster that an older release created"))
    .argument("<machine>", "a keyed state machine")
    .action(async (machine: string, options: CommonOptions) => {
      await withOperator(options, (operator) => operator.allowMoves(machine));
      if (options.json) printJson({ machine });
      else print(`the rooms of ${machine} may move`);
    });
  withCommon(range.command("report").description("show what a repair found after a loss of log entries"))
    .option("--clear", "delete the report, which ends the warning of status", false)
    .action((options: CommonOptions & { readonly clear: boolean }) =>
      withOperator(options, async (operator, quorate) => {
        const report = await readLossReport(quorate, timeoutOf(options));
        if (options.json) printJson(report);
        else for (const line of describeReport(report)) print(line);
        if (options.clear && report !== null) await operator.clearReport();
      }),
    );
}

/** Runs an operation with a progress bar, and prints what has moved. Fails if something had to stay. */
export async function operate(
  options: CommonOptions,
  work: (operator: RangeOperator, quorate: Quorate) => Promise<readonly [Moved, string]>,
): Promise<void> {
  const [moved, summary] = await withOperator(options, work);
  if (options.json) printJson(moved);
  else for (const { from, to, bytes } of moved.orders) print(`group ${from} to group ${to}: about ${showBytes(bytes)}`);
  if (moved.problems.length > 0)
    throw new QuorateError(
      "REFUSED",
      `not everything has moved: ${moved.problems.join("; ")}. See: quorate range list`,
      { outcome: "unknown" },
    );
  if (!options.json) print(summary);
}

export async function withOperator<T>(
  options: CommonOptions,
  work: (operator: RangeOperator, quorate: Quorate) => Promise<T>,
): Promise<T> {
  const progress = new Progress(process.stderr);
  try {
    return await withChange(options, "range list", (quorate) => {
      const operator = new RangeOperator(quorate, {
        clock: createNodeClock(),
        ...timeoutOf(options),
        onProgress: ({ bytes, total, problem }) =>
          progress.show(
            bytes / Math.max(1, total),
            `moved ${showBytes(bytes)} of ${showBytes(total)}${problem && `; ${problem}`}`,
          ),
      });
      return work(operator, quorate);
    });
  } finally {
    progress.end();
  }
}

function findSpan({ keyspace, tenant, machine }: PlaceOptions, quorate: Quorate): MachineRange {
  if (machine === KEYSPACE_MACHINE)
    throw new QuorateError("BAD_OPTION", "name a keyspace with --keyspace", { outcome: "not-applied" });
  if (machine !== undefined) return { machine, ...ALL_KEYS };
  if (keyspace === undefined)
    throw new QuorateError("BAD_OPTION", "name a keyspace with --keyspace, or rooms with --machine", {
      outcome: "not-applied",
    });
  // These calls check the names, and send nothing.
  if (tenant === undefined) quorate.keyspace(keyspace);
  else quorate.tenants(keyspace).at(tenant);
  return { machine: KEYSPACE_MACHINE, ...spanOfPrefix(tenantPrefix(keyspace, tenant ?? "")) };
}

function findBound({ keyspace, tenant = "", at }: PlaceOptions): string | undefined {
  if (at === undefined) return undefined;
  return keyspace === undefined ? positionBound(positionOf(at)) : tenantPrefix(keyspace, tenant) + at;
}

async function list(options: PlaceOptions): Promise<void> {
  const { keyspace, tenant, machine } = options;
  const [view, within] = await withOperator(options, async (operator, quorate) => {
    const span = (keyspace ?? tenant ?? machine) === undefined ? null : findSpan(options, quorate);
    return [await operator.read(true), span] as const;
  });
  const all = listRanges(view);
  const isReported = all.some((range) => range.machine === machine);
  if (machine !== undefined && !isReported && !view.catalog.inMainGroup.includes(machine))
    throw new QuorateError("UNKNOWN_MACHINE", `no group reports ranges of a machine "${machine}"`, {
      outcome: "not-applied",
    });
  const isShown = (range: OwnedRange): boolean =>
    within === null || (range.machine === within.machine && overlaps(range, within));
  const ranges = all.filter(isShown).map((range) => ({ ...range, note: noteOf(view, range) }));
  const progress = view.reports.flatMap((report) => report.moves);
  const moves = rangesOf(view.catalog).moves.map((move) => {
    const { bytes: moved = 0, problem = "" } = progress.find(({ id }) => id === move.id) ?? {};
    return { ...move, moved, problem };
  });
  for (const line of describeGaps(view)) printMessage(line);
  if (options.json) return printJson({ ranges, moves });
  printTable(
    ["machine", "from", "to", "group", "leader", "keys", "size", "note"],
    ranges.map((range) => [
      showMachine(range),
      showBound(range.from),
      showBound(range.end),
      range.group,
      range.leader,
      range.keys,
      showBytes(range.bytes),
      range.note,
    ]),
  );
  for (const { from, to, why, bytes, moved, problem } of moves)
    print(
      `moving from group ${from} to group ${to}, because ${why}: ${showShare([Math.min(moved, bytes), bytes])} of ${showBytes(bytes)}${problem && `; ${problem}`}`,
    );
}

/** Says what keeps a range where it is. */
function noteOf({ catalog }: RangeView, { machine, from, group }: OwnedRange): string {
  const { cuts, ended } = rangesOf(catalog);
  const notes = [
    mayMove(catalog, machine) ? "" : "stays until range allow-moves",
    cuts.some((cut) => cut.machine === machine && cut.key === from) ? "split by hand" : "",
    ended.findLast((move) => move.from === group)?.problem ?? "",
  ];
  return notes.filter((note) => note !== "").join("; ");
}

function describeGaps({ catalog, groups }: RangeView): readonly string[] {
  const missing = catalog.groups.length - groups.length;
  return [
    ...(catalog.groups.length === 0 ? ["the cluster has no ranges yet: it has neither rooms nor keyspaces"] : []),
    ...(missing > 0
      ? [`the ranges of ${missing} groups are missing: they have no leader, or wait for an upgrade`]
      : []),
    ...(groups.some(({ isClosed }) => isClosed) ? ["the groups wait for a repair, which needs a leader in each"] : []),
    ...catalog.inMainGroup.map((machine) => `the rooms of ${machine} stay in the main group`),
  ];
}
