import type { Command } from "commander";

import { type FolderReport, inspectFolder, type UnitReport } from "@quorate/log";
import { createReadOnlyNodeDisk } from "@quorate/log/node";
import { showBallot } from "@quorate/paxos";
import { addLogEntries } from "./log-entries.ts";
import { print, printJson, printTable } from "../shared/output.ts";

interface VerifyOptions {
  readonly json: boolean;
}

interface InspectOptions extends VerifyOptions {
  readonly records: boolean;
}

/**
 * Adds the commands of `quorate log`. Of these, `inspect` and `verify` examine the data folder of a stopped
 * node and write nothing to it.
 */
export function addLog(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("log");
  addLogEntries(group, withCommon);

  group
    .command("inspect")
    .description("show segments, records, ballots, slots, checksums and faults")
    .argument("<folder>", "data folder of one node")
    .option("--records", "also show each write unit and each record", false)
    .option("--json", "print JSON; with --records, first one line for each write unit", false)
    .action(async (folder: string, options: InspectOptions) => {
      const onUnit = (unit: UnitReport): void => {
        if (!options.records) return;
        if (options.json) printJson(unit);
        else printUnit(unit);
      };
      const report = await inspect(folder, onUnit);
      if (options.json) printJson({ folder, ...report });
      else printReport(report);
    });

  group
    .command("verify")
    .description("check a data folder: exit code 0 if it is intact, 1 if it is damaged")
    .argument("<folder>", "data folder of one node")
    .option("--json", "print JSON", false)
    .action(async (folder: string, options: VerifyOptions) => {
      const report = await inspect(folder, () => undefined);
      const isIntact = report.faults.length === 0;
      process.exitCode = isIntact ? 0 : 1;
      const { torn, unfinished, harmless, faults } = report;
      if (options.json) printJson({ folder, isIntact, ...computeTotals(report), torn, unfinished, harmless, faults });
      else {
        printFindings(report);
        if (isIntact) print(`no damage: ${summarize(report)}`);
        else print(`damaged: ${faults.length} faults. Keep the folder until they are repaired.`);
      }
    });
}

async function inspect(folder: string, onUnit: (unit: UnitReport) => void): Promise<FolderReport> {
  const disk = createReadOnlyNodeDisk(folder);
  await new Promise<void>((resolve, reject) => disk.claim((error) => (error === null ? resolve() : reject(error))));
  return new Promise((resolve, reject) =>
    inspectFolder(disk, onUnit, (error, report) => (error === null ? resolve(report) : reject(error))),
  );
}

/** Totals over a data folder. */
interface Totals {
  readonly segments: number;
  readonly walBytes: number;
  readonly units: number;
  readonly records: number;
  /** Number of the last write unit. */
  readonly unit: number;
  readonly snapshots: number;
}

function computeTotals({ segments, snapshots, unit }: FolderReport): Totals {
  const sum = (field: "bytes" | "records" | "units"): number =>
    segments.reduce((total, segment) => total + segment[field], 0);
  return {
    segments: segments.length,
    walBytes: sum("bytes"),
    units: sum("units"),
    records: sum("records"),
    unit,
    snapshots: snapshots.length,
  };
}

function summarize(report: FolderReport): string {
  const { identity, groups, snapshots } = report;
  const { segments, units, records } = computeTotals(report);
  const nodeText = identity === null ? "" : `node ${identity.node} of cluster ${identity.cluster}: `;
  const groupTexts = groups.map(
    ({ group, slotFrom, slotTo }) => `; group ${group}: votes in slots ${slotFrom} to ${slotTo}`,
  );
  // The files of a group come in the order of their slots.
  const newestSlots = new Map(snapshots.map(({ group, slot }) => [group, slot]));
  const snapshotTexts = [...newestSlots].map(([group, slot]) => `; snapshot of group ${group} to slot ${slot}`);
  return `${nodeText}${segments} segments, ${units} write units, ${records} records${groupTexts.join("")}${snapshotTexts.join("")}`;
}

function printReport(report: FolderReport): void {
  const { identity, segments, groups, snapshots } = report;
  if (identity !== null) {
    const { node, cluster, incarnation, state } = identity;
    print(`node ${node} of cluster ${cluster}, incarnation ${incarnation}, ${state}`);
  }
  print("");
  printTable(
    ["segment", "bytes", "written to", "units", "seals", "records", "slots", "ballots", "header"],
    segments.map((segment) => [
      segment.file,
      segment.bytes,
      segment.spare ? "spare" : segment.writtenTo,
      segment.units,
      segment.seals,
      segment.records,
      formatRange(segment.slotFrom, segment.slotTo, String),
      formatRange(segment.ballotFrom, segment.ballotTo, showBallot),
      segment.header,
    ]),
  );
  for (const one of groups) {
    const votes = one.votes === 0 ? "no votes" : `${one.votes} votes in slots ${one.slotFrom} to ${one.slotTo}`;
    const nodes = one.memberships.at(-1)?.members.voters.map(({ node }) => node);
    const voters = nodes === undefined ? "" : `, voters ${nodes.join(" ")}`;
    print("");
    print(
      `group ${one.group}: promised ${showBallot(one.promised)}, snapshot to slot ${one.base}, chosen at least to slot ${one.chosenTo}, ${votes}${voters}`,
    );
  }
  for (const { file, slot, previousSlot, revision, digest, bytes, membership } of snapshots) {
    const voters = membership.members.voters.map(({ node }) => node).join(" ");
    const changes = previousSlot === 0 ? "" : ` (changes since slot ${previousSlot})`;
    print(
      `${file}: slot ${slot}${changes}, revision ${revision}, digest ${hex(digest)}, ${bytes} bytes, voters ${voters}`,
    );
  }
  print("");
  printFindings(report);
  if (report.faults.length === 0) print("no faults");
}

function printFindings({ torn, unfinished, harmless, faults }: FolderReport): void {
  for (const { file, offset } of torn)
    print(`${file} at ${offset}: incomplete write after a power loss; the next start removes it. No data is lost`);
  for (const file of unfinished) print(`${file}: unfinished file; the next start removes it`);
  for (const { file, offset, why } of harmless)
    print(`${file} at ${offset}: ${why}. No data is lost, but the disk changed these bytes: check the disk`);
  for (const { code, file, offset, why, action } of faults)
    print(`${file} at ${offset}: ${why} (${code}). To do: ${action}`);
}

function printUnit(unit: UnitReport): void {
  const { file, offset, bytes, seal, checksum, records } = unit;
  print(`${file} at ${offset}: unit ${unit.unit}, ${bytes} bytes, crc32c ${hex(checksum)}${seal ? ", seal" : ""}`);
  for (const record of records) {
    const slot = record.slot > 0 ? ` slot ${record.slot}` : "";
    const ballot = record.ballot > 0 ? ` ballot ${showBallot(record.ballot)}` : "";
    const entry =
      record.entry === ""
        ? ""
        : ` ${record.entry} origin ${showBallot(record.origin)}${record.anchored ? " anchored" : ""}`;
    const payload = ` payload ${record.payloadBytes} bytes xxh32 ${hex(record.payloadChecksum)}`;
    print(
      `  ${record.offset} ${record.kind} group ${record.group}${slot}${ballot}${entry}${record.moved ? " moved" : ""}${payload}`,
    );
  }
}

function formatRange(from: number, to: number, show: (value: number) => string): string {
  return from === 0 ? "-" : from === to ? show(from) : `${show(from)} … ${show(to)}`;
}

function hex(value: number): string {
  return value.toString(16).padStart(8, "0");
}
