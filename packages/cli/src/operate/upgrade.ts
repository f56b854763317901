import type { Command } from "commander";

import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { CLIENT_LIMITS, retryWithin, shareTimeLimit } from "@quorate/client";
import { createNodeClock } from "@quorate/log/node";
import type { CallOptions } from "@quorate/machine";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { ACTIVATE_TOPIC, activationCodecs, NodeAccess, requireOneCluster } from "@quorate/cluster";
import {
  type Conversion,
  convertKeys,
  countKeys,
  findKeyedMachines,
  type KeyVersions,
} from "../applications/key-versions.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson, printTable } from "../shared/output.ts";
import { explainMissingLeader, type NodeAnswer } from "./quorum.ts";
import { askAll } from "./status.ts";

interface ActivateOptions extends CommonOptions {
  readonly force: boolean;
}

/** Adds the commands `quorate upgrade status`, `convert` and `activate`. */
export function addUpgrade(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("upgrade");
  withCommon(group.command("status"))
    .description("show which versions of state machines are in use, and for which nodes an upgrade waits")
    .action((options: CommonOptions) => withCluster(options, (quorate) => showStatus(quorate, options)));
  withCommon(group.command("convert"))
    .description(
      "store all keys of keyed state machines in the version in force, so that a release may drop its upgrade",
    )
    .action((options: CommonOptions) => withCluster(options, (quorate) => convertAll(quorate, options)));
  withCommon(group.command("activate"))
    .description("use the newest versions of state machines now; normally this happens once all nodes support them")
    .option(
      "--force",
      "do not wait for nodes that are down or run an older release; a majority must support the versions",
      false,
    )
    .action(async (options: ActivateOptions) => {
      await withCluster(options, async (quorate) => {
        const clock = createNodeClock();
        const remaining = shareTimeLimit(clock, timeoutOf(options), CLIENT_LIMITS.timeoutMs);
        await retryWithin(clock, remaining(), (limit) => activate(quorate, options, limit));
        const { groups } = await quorate.machine(catalogMachine).read(null, remaining());
        const waiting = new Set(groups.map((_group, index) => FIRST_KEYED_GROUP + index));
        await retryWithin(clock, remaining(), (limit) => activateKeyed(quorate, waiting, options, limit));
      });
      if (options.json) printJson({ activated: true });
      else print("the newest versions are in force");
    });
}

async function showStatus(quorate: Quorate, options: CommonOptions): Promise<void> {
  const answers = requireOneCluster(await askAll(quorate.client, options));
  const versions = answers.filter(({ why }) => why === undefined).map(versionsOf);
  const { keyed, keyedProblem } = await countAllKeys(quorate, answers, options);
  if (options.json) return printJson(versions.map((each) => ({ ...each, keyed, keyedProblem })));
  printTable(
    ["node", "in force", "supports"],
    versions.map((each) => Object.values(each).slice(0, 3)),
  );
  for (const line of describePendingUpgrades(answers)) print(line);
  for (const { machine, keys, outdated } of keyed) {
    const counts = Object.entries(keys).map(([version, count]) => `${count} of version ${version}`);
    const advice = outdated === 0 ? "" : `. To convert the older ones, run: quorate upgrade convert`;
    print(`keys of ${machine}: ${counts.join(", ") || "none"}${advice}`);
  }
  if (keyedProblem !== "") print(`the keys could not be counted: ${keyedProblem}`);
}

/** The status of the nodes matters most when something is down, so an error here does not fail the command. */
async function countAllKeys(
  quorate: Quorate,
  answers: readonly NodeAnswer[],
  options: CommonOptions,
): Promise<{ readonly keyed: readonly KeyVersions[]; readonly keyedProblem: string }> {
  const keyed: KeyVersions[] = [];
  const why = explainMissingLeader(answers);
  if (why !== "") return { keyed, keyedProblem: answers.some(({ groups = 0 }) => groups !== 0) ? why : "" };
  const problems: string[] = [];
  const note = (error: unknown): [] => {
    if (!(error instanceof QuorateError)) throw error;
    problems.push(error.message);
    return [];
  };
  for (const machine of await findKeyedMachines(quorate, timeoutOf(options)).catch(note))
    await countKeys(quorate, machine, timeoutOf(options)).then((counted) => keyed.push(counted), note);
  return { keyed, keyedProblem: problems.join("; ") };
}

/** The number of failed keys that the error of `convert` names. */
const NAMED_KEYS_MAX = 10;

async function convertAll(quorate: Quorate, options: CommonOptions): Promise<void> {
  const conversions: Conversion[] = [];
  for (const machine of await findKeyedMachines(quorate, timeoutOf(options))) {
    const conversion = await convertKeys(quorate, machine, timeoutOf(options));
    conversions.push(conversion);
    if (!options.json) print(`keys of ${machine}: ${conversion.converted} converted`);
  }
  if (options.json) printJson(conversions);
  else if (conversions.length === 0) print("the cluster has no keyed state machines");
  const failures = conversions
    .filter(({ failed }) => failed.length > 0)
    .map(({ machine, failed }) => {
      const names = failed.slice(0, NAMED_KEYS_MAX).map((key) => JSON.stringify(key));
      return `"upgrade" of ${machine} threw for ${failed.length} keys, such as ${names.join(", ")}`;
    });
  if (failures.length === 0) return;
  const advice = "They are unchanged. Read one to see the error, correct the function, and run this command again";
  throw new QuorateError("UPGRADE_FAILED", `${failures.join("; ")}. ${advice}`, { outcome: "not-applied" });
}

function versionsOf(answer: NodeAnswer): Readonly<Record<string, string | number>> {
  const { node = 0, versions = "", supportedVersions = "", upgrade = "" } = answer;
  return { node, versions, supportedVersions, upgrade };
}

/**
 * Returns the lines about pending upgrades that `quorate upgrade status` prints. Only the leader of
 * a group knows whether an upgrade is pending there.
 */
export function describePendingUpgrades(answers: readonly NodeAnswer[]): readonly string[] {
  const pending = new Set(answers.map(({ upgrade = "" }) => String(upgrade)).filter((upgrade) => upgrade !== ""));
  if (pending.size > 0) return [...pending];
  const why = explainMissingLeader(answers);
  return [why === "" ? "no upgrade is pending" : `it is not known whether an upgrade is pending (${why})`];
}

/** Activates the new versions of the state machines in the main group. Only its leader can do this. */
async function activate(
  { client }: Quorate,
  options: ActivateOptions,
  limit: { readonly timeoutMs: number },
): Promise<void> {
  const answers = requireOneCluster(await askAll(client, { ...options, timeout: limit.timeoutMs }));
  const leader = answers.find(({ role }) => role === "leader");
  if (leader === undefined)
    throw new QuorateError("NO_LEADER", explainMissingLeader(answers), { outcome: "not-applied" });
  const nodes = new NodeAccess(client);
  await nodes.activateVersions(leader.endpoint, options.force, limit);
  // If the release has brought the first keyed machines, their groups do not exist yet. One node is
  // enough to have them created.
  await nodes.askNode(leader.endpoint, ACTIVATE_TOPIC, activationCodecs.force.encode(options.force), limit);
}

/**
 * Activates the new versions in the keyed groups. Each node does this for the groups that it leads, which are then
 * taken from `waiting`.
 *
 * @throws QuorateError `NO_LEADER` if any are left, as after a change of their leader.
 */
async function activateKeyed(
  { client }: Quorate,
  waiting: Set<number>,
  { force }: ActivateOptions,
  limit: CallOptions,
): Promise<void> {
  if (waiting.size === 0) return;
  const content = activationCodecs.force.encode(force);
  const nodes = new NodeAccess(client);
  const endpoints = nodes.endpoints().filter(({ node }) => node !== 0);
  const answers = await Promise.allSettled(
    endpoints.map(({ endpoint }) => nodes.askNode(endpoint, ACTIVATE_TOPIC, content, limit)),
  );
  for (const answer of answers) {
    if (answer.status === "fulfilled")
      for (const group of activationCodecs.groups.decode(answer.value)) waiting.delete(group);
    else if (answer.reason instanceof QuorateError && answer.reason.code === "NOT_ACTIVE") throw answer.reason;
  }
  if (waiting.size === 0) return;
  const why = `the new versions are not in force in ${waiting.size} groups, which have no leader: run the command again`;
  throw new QuorateError("NO_LEADER", why, { outcome: "unknown" });
}
