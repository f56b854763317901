import type { Command } from "commander";

import { QuorateError, showBytes } from "@quorate/base";
import { type About, aboutOf, type DeployPlan, type GroupDeploy, readDeploys } from "@quorate/cluster";
import type { Quorate } from "@quorate/sdk";
import { type BuiltBundle, bundleApp, deployBundle } from "@quorate/server";
import { type CommonOptions, parsePath, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../shared/output.ts";
import { Progress } from "../shared/progress.ts";

export interface DeployFlags extends Pick<CommonOptions, "json" | "timeout"> {
  readonly force: boolean;
  readonly dryRun: boolean;
}

const HELP = `
The nodes need --allow-deploy, and a cluster with tokens or TLS needs a token with --deploy. The command first loads the
file on every node, and tries its new migrations on copies of all stored rooms and records. If that fails, nothing
changes. It ends once all groups run the new code. Start the clients that need it after that.`;

/** Adds the commands `quorate deploy` and `quorate deploy status`. */
export function addDeploy(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("deploy");
  withCommon(group.command("file <file>", { isDefault: true }))
    .description("bring the application in this file into force; the word file may be left out")
    .option("--force", "allow removing rooms, methods, timers and queues, and changes that hide stored data", false)
    .option("--dry-run", "only check the file, and show what would change", false)
    .addHelpText("after", HELP)
    .action(async (file: string, options: CommonOptions & DeployFlags) => {
      const bundle = await bundleApp(parsePath(file));
      await withCluster(options, (quorate) => deploy(quorate, bundle, options).catch(explainDenial));
    });
  withCommon(group.command("status"))
    .description("show which deploy is in force in each group; fails unless all have the same")
    .action(status);
}

export async function deploy(quorate: Quorate, bundle: BuiltBundle, flags: DeployFlags): Promise<void> {
  const { json, force, dryRun } = flags;
  const beganMs = performance.now();
  const progress = process.stderr.isTTY ? new Progress(process.stderr) : null;
  let checked: DeployPlan | undefined;
  const id = await deployBundle(quorate, bundle, {
    force,
    ...timeoutOf(flags),
    onProgress: (stage, done, total) =>
      progress?.show(done / (total ?? Infinity), `${done}${total === undefined ? "" : ` of ${total}`} ${stage}`),
    onPlan(plan) {
      checked = plan;
      progress?.end();
      for (const note of plan.notes) printMessage(note);
      if (!json) for (const line of describePlan(bundle, plan)) print(line);
      return !dryRun;
    },
  }).finally(() => progress?.end());
  const { added, removed, altered, isSame, checkedRooms } = checked!;
  if (json) printJson({ deploy: id, changed: !isSame && !dryRun, added, removed, altered, checkedRooms });
  else if (dryRun) print("nothing was deployed (--dry-run)");
  else print(`deploy ${id} is in force in all groups (${Math.round(performance.now() - beganMs)} ms)`);
}

/** The first request that is denied may be a read, whose error names another right. */
function explainDenial(error: unknown): never {
  if (!(error instanceof QuorateError) || error.reason !== "needs-admin") throw error;
  const message = "this token cannot deploy. Make one that can: quorate token add NAME --deploy";
  throw new QuorateError(error.code, message, {
    outcome: error.outcome,
    detail: error.detail,
    request: error.request,
    cause: error,
  });
}

function describePlan({ file, code }: BuiltBundle, plan: DeployPlan): string[] {
  const { isSame, added, removed, altered, checkedRooms } = plan;
  if (isSame) return [`${file} is deployed already`];
  const changes = [
    ...added.map((what) => `  + ${what}`),
    ...removed.map((what) => `  - ${what}`),
    ...altered.map((what) => `  ~ ${what}`),
  ];
  return [
    `${file} (${showBytes(Buffer.byteLength(code))})`,
    ...(changes.length === 0 ? ["  only the code changes"] : changes),
    ...(checkedRooms === 0 ? [] : [`  ${checkedRooms} stored ${checkedRooms === 1 ? "room fits" : "rooms fit"}`]),
  ];
}

async function status(options: CommonOptions): Promise<void> {
  const groups = await withCluster(options, (quorate) => readDeploys(quorate, timeoutOf(options)));
  const rows = groups.map(rowOf);
  if (rows.some((row) => row.deploy !== rows[0]!.deploy)) process.exitCode = 1;
  if (options.json) return printJson(rows);
  if (rows.every(({ deploy: id }) => id === 0)) return print("nothing is deployed");
  printTable(
    ["group", "deploy", "file", "date", "by"],
    rows.map(({ group, deploy: id, file = "", dateMs, by = "" }) => {
      const date = dateMs === undefined ? "" : new Date(dateMs).toISOString().replace(/\.\d+/u, "");
      return [group, id === null ? "no answer" : id || "none", file, date, by];
    }),
  );
  for (const { group, problem } of groups) if (problem !== "") printMessage(`group ${group}: ${problem}`);
}

function rowOf({ group, deploy: found }: GroupDeploy): { group: number; deploy: number | null } & Partial<About> {
  const { manifest: _, ...about } = (found && aboutOf(found)) ?? {};
  return { group, deploy: found?.id ?? null, ...about };
}
