import { type Command, InvalidArgumentError } from "commander";

import { decodeCbor, QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { callEffects, listEffects, nameEnds } from "@quorate/cluster";
import { type EffectId, jobCodec, type PendingEffect, QUEUE, routeOf } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { inspect } from "node:util";
import { type CommonOptions, timeoutOf, withCluster } from "./options.ts";
import { print, printJson, printTable } from "./output.ts";

const COLUMNS = ["effect", "from", "to", "content", "failures", "reason"] as const;
const CONTENT_LENGTH_MAX = 60;

type Row = Readonly<Record<(typeof COLUMNS)[number], string | number>>;

/** Adds the commands `quorate effect list`, `retry` and `drop`. */
export function addEffect(program: Command, withCommon: (command: Command) => Command): void {
  const effect = program.command("effect");
  withCommon(effect.command("list").description("show the effects that could not be delivered"))
    .option("--all", "also those that wait or are under way", false)
    .action(async (options: CommonOptions & { readonly all: boolean }) => {
      const rows = await withCluster(options, (quorate) => list(quorate, options));
      if (options.json) printJson(rows);
      else if (rows.length === 0) print(options.all ? "no effect is pending" : "no effect has failed");
      else printTable([...COLUMNS], rows.map(toCells));
    });
  for (const [kind, description, done] of [
    ["retry", "try a failed effect again now", "is tried again"],
    ["drop", "delete a failed effect, so that those behind it go on", "was dropped"],
  ] as const) {
    withCommon(effect.command(kind).description(description))
      .argument("<effect>", "GROUP:NUMBER, from effect list", parseEffect)
      .action(async ({ group, id }: EffectId, options: CommonOptions) => {
        const result = await withCluster(options, async (quorate) =>
          (await listGroups(quorate, options)).includes(group)
            ? callEffects(quorate, group, { kind, id }, timeoutOf(options))
            : "absent",
        );
        const absent = `there is no failed effect ${group}:${id}. See: quorate effect list`;
        if (result !== "done") throw new QuorateError("REFUSED", "not-applied", absent);
        if (options.json) printJson({ effect: `${group}:${id}` });
        else print(`effect ${group}:${id} ${done}`);
      });
  }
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

async function list(quorate: Quorate, options: CommonOptions & { readonly all: boolean }): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const group of await listGroups(quorate, options)) {
    for await (const effect of listEffects(quorate, group, !options.all, timeoutOf(options))) {
      const { id, channel, failures, reason } = effect;
      const [from, to] = nameEnds(channel);
      rows.push({ effect: `${group}:${id}`, from, to, content: showContent(effect), failures, reason });
    }
  }
  return rows;
}

function showContent({ channel, bytes, awaits }: PendingEffect): string {
  if (awaits !== null) return `waits for ${awaits.group}:${awaits.id}`;
  if (routeOf(channel)[2] === QUEUE) return jobCodec.decode(bytes)[0];
  const [, command] = decodeCbor(bytes) as readonly [string, unknown];
  return inspect(command, { depth: null, breakLength: Infinity, maxArrayLength: null, maxStringLength: null });
}

function toCells(row: Row): string[] {
  const content = String(row.content);
  const clipped = content.length > CONTENT_LENGTH_MAX ? `${content.slice(0, CONTENT_LENGTH_MAX)}…` : content;
  return COLUMNS.map((column) => (column === "content" ? clipped : String(row[column])).replace(/\p{Cc}/gu, " "));
}
