import { spawn } from "node:child_process";
import { once } from "node:events";

import { shellWord } from "@quorate/io";
import type { Keyspace, KvChange, KvRange } from "@quorate/kv";

import { isKeyspace, type Store } from "./kv-store.ts";
import { jsonValue, lineOf } from "./kv-value.ts";
import { printJson, printMessage, printRow } from "../../shared/output.ts";

/** Options of `watchKeys`. */
export interface WatchCommandOptions {
  readonly json: boolean;
  readonly fromRevision: number;
  /** Limits only the start of the watch. */
  readonly timeoutMs: number;
  /** Where the watch of a keyspace resumes. */
  readonly cursor?: string | undefined;
  /** Command to run for each change, one at a time. If it is empty, changes are printed. */
  readonly command: readonly string[];
}

/**
 * Watches keys until `signal` aborts or a command fails. Prints each change, or runs a command for
 * it. Returns the exit code of the failed command, 1 if changes were missed, or otherwise 0.
 */
export async function watchKeys(
  kv: Store,
  range: KvRange,
  options: WatchCommandOptions,
  signal: AbortSignal,
): Promise<number> {
  if (isKeyspace(kv)) return watchKeyspace(kv, range, options, signal);
  const { timeoutMs } = options;
  const fromRevision = 1 + (await kv.watch(range, { fromRevision: options.fromRevision, signal, timeoutMs }).started());
  printMessage(`watching from revision ${fromRevision}`);
  for await (const event of kv.watch(range, { fromRevision, signal })) {
    if (event.kind === "compacted") {
      printMessage(`the cluster no longer has the changes up to revision ${event.revision}: read the keys again`);
      return 1;
    }
    const code = event.kind === "changes" ? await report(event, options) : 0;
    if (code !== 0) return code;
  }
  return 0;
}

async function watchKeyspace(
  keyspace: Keyspace,
  range: KvRange,
  options: WatchCommandOptions,
  signal: AbortSignal,
): Promise<number> {
  const start = {
    signal,
    timeoutMs: options.timeoutMs,
    ...(options.cursor === undefined ? {} : { cursor: options.cursor }),
  };
  // The cursor after the last event that was reported whole; empty if the watch cannot resume.
  let cursor = await keyspace.watch(range, start).started();
  const watch = keyspace.watch(range, { signal, progress: true, cursor });
  printMessage("watching");
  try {
    for await (const event of watch) {
      if (event.kind === "compacted") {
        cursor = "";
        printMessage("the cluster no longer has all changes after the cursor: read the keys again");
        return 1;
      }
      const code = event.kind === "changes" ? await report(event, options, watch.cursor) : 0;
      if (code !== 0) return code;
      cursor = watch.cursor;
    }
    return 0;
  } finally {
    if (cursor !== "") printMessage(`to resume, add --cursor ${shellWord(cursor)}`);
  }
}

/** Returns the exit code of a command that has failed; otherwise 0. In JSON, the last change has the cursor. */
async function report(
  { changes, revision }: { readonly changes: readonly KvChange[]; readonly revision: number },
  { json, command }: WatchCommandOptions,
  cursor?: string,
): Promise<number> {
  for (const change of changes) {
    if (command.length > 0) {
      const code = await runCommand(change, revision, command);
      if (code !== 0) return code;
    } else if (json) printJson({ ...toJson(change, revision), cursor: change === changes.at(-1) ? cursor : undefined });
    else if (change.kind === "put") printRow("put", change.key, lineOf(change.entry));
    else printRow("delete", change.key, change.cause);
  }
  return 0;
}

function toJson(change: KvChange, revision: number): object {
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
