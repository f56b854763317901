import { type Command, InvalidArgumentError } from "commander";

import { decodeWithMaps, QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { callEffects, hasEffects, listEffects, nameEnds } from "@quorate/cluster";
import { type EffectId, matchesRoute, type PendingEffect, type RoutePattern } from "@quorate/keyed";
import { jobCodec, LOG, QUEUE, routeOf } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { inspect } from "node:util";
import { type CommonOptions, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson, printTable } from "../shared/output.ts";

const COLUMNS = ["effect", "from", "to", "content", "failures", "reason"] as const;
const CONTENT_LENGTH_MAX = 60;

type Row = Readonly<Record<(typeof COLUMNS)[number], string | number>>;

/** The flags that select the effects of a sender or a target. */
interface Selection {
  readonly from?: string;
  readonly fromKey?: string;
  readonly to?: string;
  readonly toKey?: string;
  readonly toQueue?: string;
  readonly toLog?: string;
}

type Options = CommonOptions & Selection;

const ACTIONS = {
  retry: { description: "try a failed effect again now, or all of a sender or a target", done: "tried again" },
  drop: { description: "delete a failed effect, or all pending effects of a sender or a target", done: "dropped" },
} as const;

/** Adds the commands `quorate effect list`, `retry` and `drop`. */
export function addEffect(program: Command, withCommon: (command: Command) => Command): void {
  const effect = program.command("effect");
  const add = (name: string, description: string): Command =>
    withCommon(effect.command(name).description(description))
      .option("--from <machine>", "select the effects that this machine has sent", parseName)
      .option("--from-key <key>", "with --from: only those of this room", parseName)
      .option("--to <machine>", "select the effects for this machine", parseName)
      .option("--to-key <key>", "with --to: only those for this room", parseName)
      .option("--to-queue <queue>", "select the jobs for this queue", parseName)
      .option("--to-log <log>", "select the appends to this log", parseName);
  add("list", "show the effects that could not be delivered, or all pending effects of a sender or a target")
    .option("--all", "also those that wait or are under way", false)
    .action(list);
  for (const kind of ["retry", "drop"] as const) {
    add(kind, ACTIONS[kind].description)
      .argument("[effect]", "GROUP:NUMBER, from effect list", parseEffect)
      .action((id: EffectId | undefined, options: Options) => {
        const pattern = patternOf(options);
        if (id === undefined && pattern !== null) return changeAll(kind, pattern, options);
        if (id !== undefined && pattern === null) return changeOne(kind, id, options);
        throw badOption("name either one effect, or select effects with --from, --to, --to-queue or --to-log");
      });
  }
}

async function list(options: Options & { readonly all: boolean }): Promise<void> {
  const pattern = patternOf(options);
  const onlyFailed = !options.all && pattern === null;
  const { results, error } = await inEachGroup(options, async (quorate, group) => {
    const rows: Row[] = [];
    for await (const effect of listEffects(quorate, group, onlyFailed, timeoutOf(options))) {
      const { id, channel, failures, reason } = effect;
      if (pattern !== null && !matchesRoute(pattern, channel)) continue;
      const [from, to] = nameEnds(channel);
      rows.push({ effect: `${group}:${id}`, from, to, content: showContent(effect), failures, reason });
    }
    return rows;
  });
  const rows = results.flat();
  if (options.json) printJson(rows);
  else if (rows.length > 0) printTable([...COLUMNS], rows.map(toCells));
  else if (error === null)
    print(onlyFailed ? "no effect has failed" : `no ${pattern === null ? "" : "such "}effect is pending`);
  if (error !== null) throw error;
}

async function changeOne(kind: keyof typeof ACTIONS, { group, id }: EffectId, options: Options): Promise<void> {
  const result = await withCluster(options, async (quorate) =>
    (await listGroups(quorate, options)).includes(group)
      ? callEffects(quorate, group, { kind, id }, timeoutOf(options))
      : "absent",
  );
  const absent = `there is no failed effect ${group}:${id}. See: quorate effect list`;
  if (result !== "done") throw new QuorateError("REFUSED", absent, { outcome: "not-applied" });
  if (options.json) printJson({ effect: `${group}:${id}` });
  else print(`effect ${group}:${id} ${kind === "retry" ? "is" : "was"} ${ACTIONS[kind].done}`);
}

async function changeAll(kind: keyof typeof ACTIONS, pattern: RoutePattern, options: Options): Promise<void> {
  const limit = timeoutOf(options);
  const { results, error } = await inEachGroup(options, async (quorate, group) =>
    (await hasEffects(quorate, group, limit))
      ? ((await callEffects(quorate, group, { kind: `${kind}-all`, pattern }, limit)) as number)
      : 0,
  );
  const count = results.reduce((sum, each) => sum + each, 0);
  const absent = `there is no such ${kind === "retry" ? "failed" : "pending"} effect. See: quorate effect list --all`;
  if (count === 0) throw error ?? new QuorateError("REFUSED", absent, { outcome: "not-applied" });
  if (options.json) printJson({ effects: count });
  else print(`${count} ${count === 1 ? "effect" : "effects"} ${ACTIONS[kind].done}`);
  if (error !== null) throw error;
}

/** A group without a quorum must not keep an operator from the effects that others have for it. `error` names such groups. */
function inEachGroup<T>(
  options: CommonOptions,
  work: (quorate: Quorate, group: number) => Promise<T>,
): Promise<{ readonly results: readonly T[]; readonly error: QuorateError | null }> {
  return withCluster(options, async (quorate) => {
    const groups = await listGroups(quorate, options);
    const outcomes = await Promise.allSettled(groups.map((group) => work(quorate, group)));
    const results = outcomes.flatMap((outcome) => (outcome.status === "fulfilled" ? [outcome.value] : []));
    const first = outcomes.find((outcome) => outcome.status === "rejected")?.reason as Error | undefined;
    if (first === undefined) return { results, error: null };
    if (!(first instanceof QuorateError)) throw first;
    const missing = groups.filter((_, index) => outcomes[index]!.status === "rejected");
    const message = `the effects that wait in ${missing.length === 1 ? "group" : "groups"} ${missing.join(", ")} were left out. ${first.message}`;
    return { results, error: new QuorateError(first.code, message, { outcome: "unknown" }) };
  });
}

/** Returns null if no flag selects effects. */
function patternOf({ from, fromKey, to, toKey, toQueue, toLog }: Selection): RoutePattern | null {
  if (fromKey !== undefined && from === undefined) throw badOption("--from-key needs --from, which names the machine");
  if (toKey !== undefined && to === undefined) throw badOption("--to-key needs --to, which names the machine");
  if ([to, toQueue, toLog].filter((target) => target !== undefined).length > 1)
    throw badOption("an effect has one target: give --to, --to-queue or --to-log");
  const sender = [from ?? null, fromKey ?? null] as const;
  if (toQueue !== undefined) return [...sender, QUEUE, toQueue];
  if (toLog !== undefined) return [...sender, LOG, toLog];
  return (from ?? to) === undefined ? null : [...sender, to ?? null, toKey ?? null];
}

function badOption(message: string): QuorateError {
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

function parseName(text: string, earlier: string | undefined): string {
  if (earlier !== undefined) throw new InvalidArgumentError("give it only once");
  return text;
}

function parseEffect(text: string): EffectId {
  const [group, id] = (/^(\d+):(\d+)$/u.exec(text) ?? []).slice(1).map(Number);
  if (!Number.isSafeInteger(id)) throw new InvalidArgumentError("expected GROUP:NUMBER, such as 2:517");
  return { group: group!, id: id! };
}

async function listGroups(quorate: Quorate, options: CommonOptions): Promise<readonly number[]> {
  const { groups } = await quorate.machine(catalogMachine).read(null, timeoutOf(options));
  return Array.from({ length: groups.length + 1 }, (_, index) => MAIN_GROUP + index);
}

function showContent({ channel, bytes, awaits }: PendingEffect): string {
  if (awaits !== null) return `waits for ${awaits.group}:${awaits.id}`;
  const [, , target] = routeOf(channel);
  if (target === QUEUE) return jobCodec.decode(bytes)[0];
  const decoded = decodeWithMaps(bytes);
  const content = target === LOG ? decoded : (decoded as readonly [key: string, command: unknown])[1];
  return inspect(content, { depth: null, breakLength: Infinity, maxArrayLength: null, maxStringLength: null });
}

function toCells(row: Row): string[] {
  const content = String(row.content);
  const clipped = content.length > CONTENT_LENGTH_MAX ? `${content.slice(0, CONTENT_LENGTH_MAX)}…` : content;
  return COLUMNS.map((column) => (column === "content" ? clipped : String(row[column])).replace(/\p{Cc}/gu, " "));
}
