/** Checks an application against the cluster, and brings it into force. */
import {
  type AppChanges,
  CODE_BYTES_MAX,
  compareApps,
  type Deploy,
  DOES_NOT_LOAD,
  EMPTY_MANIFEST,
  type StartRunner,
} from "@quorate/app";
import { type Clock, QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { pause } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { type About, aboutOf, callCode, queryCode } from "../deploys/code-calls.ts";
import { findHiddenData } from "./find-hidden-data.ts";
import { refusal, tryMigrations } from "./try-migrations.ts";
import { type BundledTables, tryTables } from "./try-tables.ts";

export interface Bundle extends BundledTables {
  /** Names the source for operators. */
  readonly file: string;
  readonly code: string;
  /** Starts a runner beside this process. */
  readonly startRunner: StartRunner;
}

export interface DeployOptions {
  /** Allows removing what clients may still call, and hiding stored data. */
  readonly force: boolean;
  /** The limit for each request, and for the groups to switch. */
  readonly timeoutMs: number;
  /** Gets each stage, and then its progress. */
  readonly onProgress?: (stage: string, done: number, total?: number) => void;
}

export interface DeployPlan extends AppChanges {
  /** The id of the deploy against which the bundle was checked. */
  readonly after: number;
  readonly isSame: boolean;
  readonly checkedRooms: number;
  /** What could not be checked. */
  readonly notes: readonly string[];
}

/** `deploy` is null if the group has not answered, and `problem` then says why. */
export interface GroupDeploy {
  readonly group: number;
  readonly deploy: Deploy | null;
  readonly problem: string;
}

const ASK_MS_MAX = 2_000;
const POLL_MS = 20;

/**
 * Returns what a deploy would change. Changes nothing.
 *
 * @throws QuorateError `BAD_OPTION` if the bundle does not load on a node, or does not fit the stored data.
 */
export async function planDeploy(
  quorate: Quorate,
  clock: Clock,
  bundle: Bundle,
  options: DeployOptions,
): Promise<DeployPlan> {
  const { timeoutMs } = options;
  if (byteLength(bundle.code) > CODE_BYTES_MAX) {
    const message = `${bundle.file} has ${byteLength(bundle.code)} bytes with its imports, and ${CODE_BYTES_MAX} are allowed. Move what only clients need to another file`;
    throw new QuorateError("TOO_LARGE", message, { outcome: "not-applied" });
  }
  const current = await readSettled(quorate, clock, timeoutMs);
  const old = aboutOf(current)?.manifest ?? EMPTY_MANIFEST;
  const changes = compareApps(old, bundle.manifest);
  const plan = { ...changes, after: current.id, isSame: current.code === bundle.code, checkedRooms: 0, notes: [] };
  if (plan.isSame) return plan;
  if (changes.refusals.length > 0) throw refusal(changes.refusals.join(". Also, "));
  if (!options.force)
    requireHarmless(changes.needed, await findHiddenData(quorate, clock, { old, bundle }, { timeoutMs }));
  const notes = await loadOnNodes(quorate, bundle, options);
  const tried = await tryMigrations(quorate, clock, { old, bundle, migrating: changes.migrating }, options);
  const tableNotes = await tryTables(quorate, old, bundle, options);
  return { ...plan, checkedRooms: tried.checkedRooms, notes: [...notes, ...tried.notes, ...tableNotes] };
}

function requireHarmless(needed: readonly string[], hidden: readonly string[]): void {
  const reasons = [
    needed.length > 0 &&
      `it removes what clients, timers or waiting calls may need: ${needed.join(", ")}. If they do not, add --force`,
    hidden.length > 0 && `it hides stored data: ${hidden.join(". Also, ")}. If you do not need that data, add --force`,
  ].filter(Boolean);
  if (reasons.length > 0) throw refusal(reasons.join(". Also, "));
}

/** Orders the deploy, and waits for the groups. Those that are `behind` switch when they are back. */
export async function applyDeploy(
  quorate: Quorate,
  clock: Clock,
  { file, code, manifest }: Bundle,
  plan: DeployPlan,
  { timeoutMs, onProgress }: DeployOptions,
): Promise<{ readonly id: number; readonly behind: readonly GroupDeploy[] }> {
  const about: About = {
    file,
    by: quorate.owner,
    dateMs: clock.wallMs(),
    bytes: byteLength(code),
    manifest,
  };
  const command = { kind: "deploy", id: plan.after, code, about: JSON.stringify(about) } as const;
  const id = plan.isSame ? plan.after : await callCode(quorate, MAIN_GROUP, command, { timeoutMs });
  for (const endMs = clock.nowMs() + (timeoutMs || Infinity); ; await pause(clock, POLL_MS)) {
    const groups = await readDeploys(quorate, { timeoutMs });
    const behind = groups.filter(({ deploy }) => (deploy?.id ?? 0) < id);
    onProgress?.("groups switched", groups.length - behind.length, groups.length);
    if (behind.length === 0 || clock.nowMs() >= endMs) return { id, behind };
  }
}

/** Returns the deploy in force in each group, beginning with the main group. */
export async function readDeploys(
  quorate: Quorate,
  options: Required<Pick<CallOptions, "timeoutMs">>,
): Promise<readonly GroupDeploy[]> {
  const main = await queryCode(quorate, MAIN_GROUP, { kind: "about" }, options).catch(explainMissingFlag);
  const { groups } = await quorate.machine(catalogMachine).read(null, options);
  const timeoutMs = Math.min(ASK_MS_MAX, options.timeoutMs || Infinity);
  const keyed = groups.map(async (_, index): Promise<GroupDeploy> => {
    const group = FIRST_KEYED_GROUP + index;
    try {
      return { group, deploy: await queryCode(quorate, group, { kind: "about" }, { timeoutMs }), problem: "" };
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return { group, deploy: null, problem: error.message };
    }
  });
  return [{ group: MAIN_GROUP, deploy: main, problem: "" }, ...(await Promise.all(keyed))];
}

/** Returns the deploy of the main group, once the keyed groups exist, and none that answers has a later one. */
async function readSettled(quorate: Quorate, clock: Clock, timeoutMs: number): Promise<Deploy> {
  for (const endMs = clock.nowMs() + (timeoutMs || Infinity); ; await pause(clock, POLL_MS)) {
    const groups = await readDeploys(quorate, { timeoutMs });
    const whole = await queryCode(quorate, MAIN_GROUP, { kind: "whole" }, { timeoutMs });
    const ahead = groups.find(({ deploy }) => (deploy?.id ?? 0) > whole.id);
    if (groups.length > 1 && ahead === undefined) return whole;
    if (clock.nowMs() < endMs) continue;
    const why =
      ahead === undefined
        ? "the cluster has not created its groups yet"
        : `group ${ahead.group} has a later deploy than the main group`;
    throw new QuorateError("DEADLINE", `Nothing was deployed: ${why}. See: quorate status`, { outcome: "not-applied" });
  }
}

/** A node may run another version of Node than this process. Returns notes on those that do not answer. */
async function loadOnNodes(
  quorate: Quorate,
  { code }: Bundle,
  { timeoutMs, onProgress }: DeployOptions,
): Promise<string[]> {
  const { nodes: all } = await quorate.machine(catalogMachine).read("without-groups", { timeoutMs });
  const nodes = all.filter(({ state }) => state !== "removed").map(({ node }) => node);
  const notes: string[] = [];
  let done = 0;
  const load = async (node: number): Promise<void> => {
    const options = { timeoutMs: Math.min(ASK_MS_MAX, timeoutMs || Infinity), level: "stale", at: node } as const;
    await queryCode(quorate, MAIN_GROUP, { kind: "load", code }, options).catch((error: unknown) => {
      if (!(error instanceof QuorateError) || (error.code === "DENIED" && error.detail["refused"] !== "client"))
        throw error;
      if (error.reason === "code-does-not-load")
        throw refusal(`on node ${node}, ${error.message.slice(error.message.indexOf(DOES_NOT_LOAD))}`);
      notes.push(`node ${node} has not confirmed that the code loads (${error.code}); that does not stop the deploy`);
    });
    onProgress?.("nodes have loaded it", ++done, nodes.length);
  };
  await Promise.all(nodes.map(load));
  return notes.sort();
}

function explainMissingFlag(error: unknown): never {
  if (!(error instanceof QuorateError) || error.code !== "UNKNOWN_MACHINE") throw error;
  const message =
    "This cluster takes no deploys. Start every node with --allow-deploy; quorate upgrade status names those that lack it.";
  throw new QuorateError(error.code, message, { outcome: "not-applied", detail: error.detail, cause: error });
}

function byteLength(text: string): number {
  return new TextEncoder().encode(text).length;
}
