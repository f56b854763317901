import { type Command, Option } from "commander";

import { QuorateError } from "@quorate/base";
import { shellWord } from "@quorate/io";
import { APP_MACHINE, CODE_MACHINE } from "@quorate/app";
import type { SavedSnapshot } from "@quorate/log";
import { MAIN_GROUP } from "@quorate/ranges";
import { ACTORS_MACHINE } from "@quorate/sdk";
import {
  readSavedFile,
  type RestoredCluster,
  restoreSnapshot,
  type SavedCluster,
  type SavedFolders,
  saveFolders,
  saveSnapshot,
  toSavedCluster,
} from "@quorate/server";
import { actorsOption, allowDeployOption, loadMachines, machineOption } from "../shared/load-machines.ts";
import { describeMissing } from "../shared/loss-report.ts";
import { type CommonOptions, parsePath, splitList, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson, printMessage } from "../shared/output.ts";
import { type SkippedSteps, skipStepOption } from "../shared/skip-steps.ts";

interface SaveOptions extends CommonOptions {
  readonly data?: readonly string[];
  readonly machine: readonly string[];
  readonly actors: boolean;
  readonly allowDeploy: boolean;
  readonly skipStep?: SkippedSteps;
  readonly allowPartial: boolean;
}

interface RestoreOptions {
  readonly data: string;
  readonly nodes: readonly number[];
  readonly cluster?: string;
  readonly unsafeReplace: boolean;
  readonly allowPartial: boolean;
  readonly json: boolean;
}

/** Adds the commands `quorate snapshot save`, `verify` and `restore`. */
export function addSnapshot(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("snapshot");

  withCommon(
    group
      .command("save")
      .description("save all data of a running cluster to a file")
      .argument("<file>", "a new file")
      .option(
        "--data <folder>",
        "save from the data folder of a stopped node instead, if a majority of the disks of a group is lost; repeat this option for each folder that is left",
        (folder: string, earlierFolders?: readonly string[]) => [...(earlierFolders ?? []), parsePath(folder)],
      )
      .addOption(
        new Option("--allow-partial", "leave out the keyed groups that do not answer within --timeout, and name them")
          .default(false)
          .conflicts("data"),
      )
      .addOption(machineOption().env("QUORATE_MACHINE"))
      .addOption(actorsOption())
      .addOption(allowDeployOption("with --data: run the deployed code that the folders have"))
      .addOption(skipStepOption("with --data: leave out this step of a state machine, because it never ends")),
  ).action(save);

  group
    .command("verify")
    .description("check a saved snapshot: exit code 0 if it is intact, 1 if it is damaged or partial")
    .argument("<file>")
    .option("--allow-partial", "exit with 0 even if the file lacks groups", false)
    .option("--json", "print JSON", false)
    .action(async (file: string, options: { readonly json: boolean; readonly allowPartial: boolean }) => {
      const savedSnapshot = toSavedCluster(await readSavedFile(file));
      if (options.json) printJson({ ...snapshotToJson(file, savedSnapshot), sound: true });
      else print(`no damage: ${describeSnapshot(savedSnapshot)}`);
      for (const line of describeMissing(savedSnapshot.missing)) printMessage(line);
      if (savedSnapshot.missing.length > 0 && !options.allowPartial) process.exitCode = 1;
    });

  group
    .command("restore")
    .description("create the folders of a new cluster from a saved snapshot")
    .argument("<file>")
    .requiredOption("--data <folder>", "create one folder per node in this folder", parsePath)
    .option("--nodes <list>", "ids of the new nodes", parseNodes, [1, 2, 3])
    .option("--cluster <name>", "name of the new cluster")
    .option(
      "--unsafe-replace",
      "replace the old cluster under the same name; everything that it has written after the snapshot is LOST",
      false,
    )
    .option("--allow-partial", "accept a file that lacks groups; their data is LOST", false)
    .option("--json", "print JSON", false)
    .action((file: string, options: RestoreOptions) => restore(file, options));
}

async function save(file: string, options: SaveOptions): Promise<void> {
  const { data, endpoints, machine, json, allowPartial, skipStep = [] } = options;
  if (data === undefined) {
    if (skipStep.length > 0)
      throw new QuorateError("BAD_OPTION", "--skip-step needs --data", { outcome: "not-applied" });
    const saved = await withCluster(options, (quorate) =>
      saveSnapshot(quorate, { endpoints, file, allowPartial, ...timeoutOf(options) }),
    );
    if (json) printJson(snapshotToJson(file, saved));
    else print(`saved ${describeSnapshot(saved)}`);
    for (const line of describeMissing(saved.missing)) printMessage(line);
    return;
  }
  const saved = await saveFolders({
    data,
    file,
    machines: await loadMachines(machine),
    actors: options.actors,
    allowDeploy: options.allowDeploy,
    skippedSteps: skipStep,
  });
  const { incompleteGroups, missingGroups, failedSteps, damage, corrections, isSuperseded, olderCopies } = saved;
  if (json)
    return printJson({
      ...snapshotToJson(file, saved),
      incompleteGroups,
      missingGroups,
      failedSteps,
      damage,
      corrections,
      isSuperseded,
      olderCopies,
    });
  print(`saved ${describeSnapshot(saved)}`);
  for (const place of corrections ?? []) printMessage(`corrected a flipped bit in ${place}`);
  const warnings = folderWarnings(saved);
  for (const line of warnings) printMessage(line);
  if (warnings.length > 0) return;
  // A primary that was down during a failover knows nothing of it.
  const condition =
    saved.head.membership.members.standby === undefined ? "" : ", unless the other site has taken over since";
  print(`The file has everything that the cluster has acknowledged${condition}.`);
}

async function restore(file: string, options: RestoreOptions): Promise<void> {
  const { data, nodes, cluster, unsafeReplace, allowPartial, json } = options;
  const restored = await restoreSnapshot({
    file,
    data,
    nodes,
    replace: unsafeReplace,
    allowPartial,
    ...(cluster === undefined ? {} : { cluster }),
  });
  if (restored.cluster === restored.note.cluster) for (const line of replacementWarnings(restored)) printMessage(line);
  for (const line of describeMissing(restored.missing)) printMessage(line);
  if (restored.missing.length > 0)
    printMessage(
      "PARTIAL: these ranges begin empty, and transactions with them may be applied in part. Once the nodes run, see: quorate range report",
    );
  if (json) {
    const { cluster: name, revision, nodes: made } = restored;
    printJson({
      ...snapshotToJson(file, restored),
      cluster: name,
      from: restored.note.cluster,
      startsAt: revision,
      nodes: made,
      machines: restored.machines,
    });
    return;
  }
  print(
    `restored ${describeSnapshot(restored)} as cluster ${restored.cluster}, which continues from revision ${restored.revision}`,
  );
  for (const line of describeStart(restored)) print(line);
}

/** Returns the commands that start and check a restored cluster. */
function describeStart({ cluster, nodes, machines }: RestoredCluster): readonly string[] {
  const own = machines.filter(({ name }) => ![ACTORS_MACHINE, APP_MACHINE, CODE_MACHINE].includes(name));
  const has = (machine: string): boolean => machines.some(({ name }) => name === machine);
  const flags = [
    `--peers ${nodes.map(({ node }) => `${node}=HOST:PORT`).join(",")}`,
    ...(own.length > 0 ? ["--machine FILE"] : []),
    ...(has(ACTORS_MACHINE) ? ["--actors"] : []),
    ...(has(CODE_MACHINE) ? ["--allow-deploy"] : []),
  ].join(" ");
  const names = own.map(({ name, version }) => `${JSON.stringify(name)} in version ${version}`).join(", ");
  return [
    "Start each node with your own addresses:",
    ...nodes.map(
      ({ node, folder }) =>
        `  quorate serve --cluster ${shellWord(cluster)} --id ${node} --data ${shellWord(folder)} ${flags}`,
    ),
    ...(own.length > 0 ? [`FILE must export ${names}. Repeat --machine if they are in several files.`] : []),
    "Unless all addresses are on loopback, add --tls (see quorate certs). Add your --tokens, --site and --zone, if any.",
    "Then read all data:",
    "  quorate verify --endpoints HOST:PORT --timeout 60s",
  ];
}

/** Returns warnings about what is lost when a restored cluster replaces the original one. */
function replacementWarnings({ note, head }: SavedSnapshot): string[] {
  return [
    `UNSAFE: cluster ${note.cluster} now restarts from the state after slot ${head.slot}, revision ${head.revision}, saved at ${note.savedAt}.`,
    `UNSAFE: everything acknowledged after that is lost: writes, locks, sessions, and the record of applied requests (a request may be applied twice).`,
    `UNSAFE: never start an old node of ${note.cluster} again: it would serve a different history under the same name. Move its folder aside, and keep it until you have checked the restored data.`,
    `UNSAFE: a client may believe that it still holds a lock of the old cluster, for up to its --ttl after the last old node stopped. Wait that long before you start the new cluster.`,
    `UNSAFE: a watch that resumes from a stored revision or cursor may not notice the lost changes. Delete those that your programs have stored.`,
  ];
}

/** Returns warnings about changes that may be missing in a file that was saved from data folders. */
function folderWarnings(saved: SavedFolders): string[] {
  const { incompleteGroups, missingGroups, failedSteps, damage = [], isSuperseded, olderCopies } = saved;
  const warnings = failedSteps.map(
    (step) => `UNSAFE: the file lacks ${step}. If a node has applied it, its change is MISSING`,
  );
  const incompleteNames = incompleteGroups.map((group) => (group === MAIN_GROUP ? `${group} (the main group)` : group));
  if (incompleteGroups.length > 0)
    warnings.push(
      `UNSAFE: the last acknowledged changes of these groups may be MISSING: ${incompleteNames.join(", ")}. The folders do not belong to a majority of their voters, or are damaged or outdated. ` +
        `If you have the data folder of another node, save again with all folders`,
    );
  if (missingGroups.length > 0)
    warnings.push(
      `UNSAFE: the folders have no intact data of these groups: ${missingGroups.join(", ")}. If you restore a cluster from this file, the keys of keyed state machines in these groups are LOST`,
    );
  if (isSuperseded === true)
    warnings.push(
      "UNSAFE: a failover has left these folders behind, so all writes since that failover are MISSING. If a disk of the new primary is left, it has newer data",
    );
  if (olderCopies !== undefined)
    warnings.push(
      `The data from before a failover is in ${olderCopies.join(", ")}. If the nodes had not caught up since, save these copies instead`,
    );
  return [...damage.map((loss) => `UNSAFE: ${loss}`), ...warnings];
}

function describeSnapshot({ note, head, keyedGroups, missing }: SavedCluster): string {
  const voters = head.membership.members.voters.map(({ node }) => node).join(" ");
  const bytes = [note, ...keyedGroups.map((group) => group.note)].reduce((sum, each) => sum + each.bytes, 0);
  const groups = keyedGroups.length === 0 ? "" : `${keyedGroups.length} groups of keyed state machines, `;
  const lacks = missing.length === 0 ? "" : `, PARTIAL: without group ${missing.map(({ group }) => group).join(", ")}`;
  return (
    `cluster ${note.cluster}, group ${head.group}, slot ${head.slot}, revision ${head.revision}, digest ${hex(head.digest)}, ` +
    `voters ${voters}, ${groups}${bytes} bytes, from node ${note.node} at ${note.savedAt}${lacks}`
  );
}

function snapshotToJson(
  file: string,
  { keyedGroups, missing, ...main }: SavedCluster,
): Readonly<Record<string, unknown>> {
  return {
    file,
    ...groupToJson(main),
    keyedGroups: keyedGroups.map(groupToJson),
    ...(missing.length === 0 ? {} : { missing }),
  };
}

function groupToJson({ note, head }: SavedSnapshot): Readonly<Record<string, unknown>> {
  const { cluster, node, savedAt, bytes, chosenTo } = note;
  const { group, slot, revision, digest, membership } = head;
  const { voters, nonVoters } = membership.members;
  const members = { voters, nonVoters };
  return { cluster, node, savedAt, bytes, chosenTo, group, slot, revision, digest: hex(digest), members };
}

function parseNodes(text: string): number[] {
  const nodes = splitList(text).map(Number);
  if (nodes.some((node) => !Number.isInteger(node)))
    throw new QuorateError("BAD_OPTION", `--nodes ${text} is not a list of node ids such as 1,2,3`, {
      outcome: "not-applied",
    });
  return nodes;
}

function hex(value: number): string {
  return value.toString(16).padStart(8, "0");
}
