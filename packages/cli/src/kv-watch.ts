import { spawn } from "node:child_process";
import { once } from "node:events";

import type { Kv, KvChange, KvRange } from "@quorate/kv";

import { jsonValue, lineOf } from "./kv-value.ts";
import { printJson, printMessage, printRow } from "./output.ts";

/** Options of `watchKeys`. */
export interface WatchCommandOptions {
  readonly json: boolean;
  readonly fromRevision: number;
  /** Command to run for each change, one at a time. If it is empty, changes are printed. */
  readonly command: readonly string[];
}

/**
 * Watches keys until `signal` aborts or a command fails. Prints each change, or runs a command for
 * it. Returns the exit code of the failed command, 1 if changes were missed, or otherwise 0.
 */
export async function watchKeys(
  kv: Kv,
  range: KvRange,
  { json, fromRevision, command }: WatchCommandOptions,
  signal: AbortSignal,
): Promise<number> {
  const watch = kv.watch(range, { fromRevision, signal });
  const revisionBefore = await watch.started();
  printMessage(`watching from revision ${revisionBefore + 1}`);
  for await (const event of watch) {
    if (event.kind === "compacted") {
      printMessage(`the cluster no longer has the changes up to revision ${event.revision}: read the keys again`);
      return 1;
    }
    if (event.kind !== "changes") continue;
    for (const change of event.changes) {
      if (command.length > 0) {
        const code = await runCommand(change, event.revision, command);
        if (code !== 0) return code;
      } else if (json) printJson(toJson(change, event.revision));
      else if (change.kind === "put") printRow("put", change.key, lineOf(change.entry));
      else printRow("delete", change.key, change.cause);
    }
  }
  return 0;
}

function toJson(change: KvChange, revision: number): unknown {
  const { kind: type, key } = change;
  return change.kind === "put"
    ? { type, key, ...jsonValue(change.entry), revision }
    : { type, key, cause: change.cause, revision };
}

/**
 * Runs the command for one change. Environment variables describe the change, and standard input
 * has the value.
 */
async function runCommand(change: KvChange, revision: number, [file, ...args]: readonly string[]): Promise<number> {
  const child = spawn(file!, args, {
    stdio: ["pipe", "inherit", "inherit"],
    env: {
      ...process.env,
      QUORATE_TYPE: change.kind,
      QUORATE_KEY: change.key.replaceAll("\0", "\\u0000"),
      QUORATE_KEY_JSON: JSON.stringify(change.key),
      QUORATE_REVISION: String(revision),
    },
  });
  // Ignore write errors: the command may exit without reading the value.
  child.stdin.on("error", () => undefined);
  child.stdin.end(change.kind === "put" ? change.entry.value : "");
  const [code] = (await once(child, "exit")) as [number | null];
  return code ?? 1;
}
