import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { setTimeout as delay } from "node:timers/promises";

import { type Command, InvalidArgumentError, Option } from "commander";

import { durationMs, QuorateError } from "@quorate/base";
import type { Client } from "@quorate/client";
import { readTextFile } from "@quorate/io";

import { clientEndpointOf, type ConnectOptions, LOCAL_ENDPOINTS, type Quorate } from "@quorate/sdk";
import { printMessage } from "./output.ts";

/** Options that all commands for a cluster share. */
export interface CommonOptions {
  readonly json: boolean;
  readonly endpoints: readonly string[];
  /**
   * Time limit in milliseconds. By default, a call may take `TIMEOUT_MS`, but the command fails
   * after `REACH_TIMEOUT_MS` if no replica can be reached.
   */
  readonly timeout?: number;
  readonly tls?: string;
  readonly tokenFile?: string;
}

const TIMEOUT_MS = 10_000;
const REACH_TIMEOUT_MS = 1_500;
const REACH_CHECK_MS = 50;

/**
 * The environment variable with a client's token. There is no command-line option for the token
 * itself, because other users of the machine can see command lines.
 */
const TOKEN_VARIABLE = "QUORATE_TOKEN";

/** Adds the options that all commands for a cluster share. */
export function withCommon(command: Command): Command {
  command
    .option("--json", "print JSON", false)
    .option(
      "--endpoints <list>",
      "addresses of nodes, separated by commas (or QUORATE_ENDPOINTS)",
      parseEndpoints,
      defaultEndpoints(),
    );
  return withIdentity(command).hook("preAction", (_, called) => {
    // Convert each address to the URL that `connect` uses. A client identifies its connections by
    // URL, so it would open a second connection for an address in another form.
    const options = called.opts<CommonOptions>();
    const identity = identityOf(options);
    called.setOptionValue(
      "endpoints",
      options.endpoints.map((endpoint) => clientEndpointOf(endpoint, identity)),
    );
  });
}

/** Adds the options that say who the client is, and how long it waits. */
export function withIdentity(command: Command): Command {
  return command
    .option(
      "--timeout <duration>",
      "give up after this time (default: 10s, or 1.5s if no node can be reached)",
      durationWithUnitBelow(1_000),
    )
    .addOption(
      new Option("--tls <folder>", "certificates for TLS (quorate certs)").argParser(parsePath).env("QUORATE_TLS"),
    )
    .addOption(
      new Option("--token-file <file>", `file with the token (or ${TOKEN_VARIABLE})`)
        .argParser(parsePath)
        .env("QUORATE_TOKEN_FILE"),
    );
}

/** Returns the options of `connect` that say who the client is. */
export function identityOf({
  tls,
  tokenFile,
}: Pick<CommonOptions, "tls" | "tokenFile">): Pick<ConnectOptions, "tls" | "token"> {
  const token = tokenFile === undefined ? (process.env[TOKEN_VARIABLE] ?? "").trim() : readToken(tokenFile);
  // Without a token, the certificate would give the command all rights.
  if (token === "" && (tokenFile !== undefined || (tls !== undefined && TOKEN_VARIABLE in process.env))) {
    const [source, without] =
      tokenFile === undefined ? [TOKEN_VARIABLE, "unset it"] : [tokenFile, "leave out --token-file"];
    const message = `${source} is empty. Put a token into it, or ${without} to connect without a token`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  return { ...(tls === undefined ? {} : { tls }), ...(token === "" ? {} : { token }) };
}

export function readToken(file: string, flag: string = "--token-file"): string {
  try {
    return readTextFile(file).trim();
  } catch (cause) {
    const message = `the token cannot be read: ${(cause as Error).message}. Check ${flag}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause });
  }
}

/** Returns the time limit of one call. */
export function timeoutOf({ timeout = TIMEOUT_MS }: Pick<CommonOptions, "timeout">): { readonly timeoutMs: number } {
  return { timeoutMs: timeout };
}

/** Returns the value of `performance.now()` at which a wait that begins now ends. 0 means no limit, as for a call. */
export function deadlineOf({ timeoutMs }: { readonly timeoutMs: number }): number {
  return performance.now() + (timeoutMs || Infinity);
}

/** Parses a duration such as `500ms`, `30 s` or `1h30m`; a plain number is in milliseconds. */
export function parseDurationMs(text: string): number {
  const ms = durationMs(text);
  if (ms === null) throw new InvalidArgumentError("not a duration such as 500ms, 10s, 1h30m or 7d");
  return ms;
}

/** Returns a parser for durations that refuses a plain number below `belowMs`, because other tools count in seconds. */
export function durationWithUnitBelow(belowMs: number): (text: string) => number {
  return (text) => {
    const ms = parseDurationMs(text);
    if (/[a-z]/i.test(text) || ms === 0 || ms >= belowMs) return ms;
    throw new InvalidArgumentError(`it needs a unit: write ${text.trim()}s for seconds, or ${text.trim()}ms`);
  };
}

/** Parses a size such as `500MiB` or `1.5 TB`; a plain number is in bytes. */
export function parseBytes(text: string): number {
  const [, number, prefix, binary] = /^(\d+(?:\.\d+)?) *(?:([KMGT])(i?)B|B)?$/i.exec(text.trim()) ?? [];
  const power = prefix === undefined ? 0 : "KMGT".indexOf(prefix.toUpperCase()) + 1;
  const bytes = Math.ceil(Number(number) * (binary === "" ? 1000 : 1024) ** power);
  if (!Number.isSafeInteger(bytes) || bytes === 0) throw new InvalidArgumentError("not a size such as 500MiB or 20GiB");
  return bytes;
}

/**
 * Expands `~`, which no shell does in a file, a unit of systemd or `--data=~/x`. A path that exists
 * under a folder called `~` stays, because it may hold the data of a node.
 */
export function parsePath(text: string): string {
  return /^~(?:$|[/\\])/.test(text) && !existsSync(text) ? homedir() + text.slice(1) : text;
}

/** Returns a parser for whole numbers from `min` to `max`. */
export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (!/^\d+$/.test(text.trim()) || value < min || value > max)
      throw new InvalidArgumentError(`not a whole number from ${min} to ${max}`);
    return value;
  };
}

/** Parses the text of a variable or of a setting in a file, as the flag of `option` would. */
export function parseSetting(option: Option, text: string): unknown {
  const word = text.trim().toLowerCase();
  if (option.isBoolean()) {
    if (["true", "1", "false", "0"].includes(word)) return word === "true" || word === "1";
    throw new InvalidArgumentError("it must be true or false");
  }
  if (option.parseArg === undefined) return text;
  return option.parseArg(option.argChoices === undefined ? text : word, option.defaultValue);
}

/** Splits a list at its commas. Spaces and a trailing comma are allowed. */
export function splitList(text: string): string[] {
  return text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** Parses endpoints that are separated by commas. */
export function parseEndpoints(text: string): string[] {
  const endpoints = splitList(text);
  if (endpoints.length === 0)
    throw new InvalidArgumentError("not a list of addresses such as 127.0.0.1:7401,127.0.0.1:7402");
  return endpoints;
}

/**
 * Returns the endpoints in QUORATE_ENDPOINTS. The default is the cluster that `quorate up` starts.
 */
function defaultEndpoints(): readonly string[] {
  const fromEnvironment = process.env["QUORATE_ENDPOINTS"];
  const endpoints = splitList(fromEnvironment ?? "");
  return endpoints.length === 0 ? LOCAL_ENDPOINTS : endpoints;
}

/**
 * Connects to the cluster, runs `work`, and closes the connection even if `work` fails.
 *
 * @throws QuorateError `NO_REPLICA`, without waiting for `work`, if no replica can be reached.
 */
export async function withCluster<T>(
  options: CommonOptions & { readonly sessionTtlMs?: number },
  work: (quorate: Quorate) => Promise<T>,
): Promise<T> {
  const { endpoints, sessionTtlMs, timeout = 0 } = options;
  // Import the client only here, so that commands without a cluster start faster.
  const { connect } = await import("@quorate/server/connect");
  const workEnded = new AbortController();
  const quorate = connect({
    endpoints,
    onWarning: printMessage,
    ...identityOf(options),
    ...(sessionTtlMs === undefined ? {} : { sessionTtlMs }),
  });
  try {
    return await Promise.race([
      work(quorate),
      rejectIfUnreachable(quorate.client, Math.max(timeout, REACH_TIMEOUT_MS), workEnded.signal),
    ]);
  } finally {
    workEnded.abort();
    await quorate.close();
  }
}

/**
 * Rejects if the client has tried for `ms` to connect, and no replica has answered. Otherwise stays pending.
 *
 * The client connects at its first call, which may come late. Time is counted in checks, because after a stall of this
 * process a single timer would fire before the client has read the answers that arrived meanwhile.
 */
async function rejectIfUnreachable(client: Client, ms: number, signal: AbortSignal): Promise<never> {
  for (let triedMs = 0; triedMs < ms;) {
    const hasTried = client.endpoints().some(({ state, why }) => state !== "idle" || why !== "");
    const hasWorkEnded = await delay(REACH_CHECK_MS, false, { signal }).catch(() => true);
    if (hasWorkEnded || client.endpoints().some(({ node }) => node > 0)) return new Promise(() => undefined);
    if (hasTried) triedMs += REACH_CHECK_MS;
  }
  const tried = client
    .endpoints()
    .map(({ endpoint, why }) => `${endpoint}: ${why === "" ? "no answer" : why}`)
    .join("; ");
  throw new QuorateError(
    "NO_REPLICA",
    `no node can be reached. ${tried}. Check the addresses (--endpoints, QUORATE_ENDPOINTS), or start a cluster: quorate up`,
    { outcome: "not-applied" },
  );
}
