import { createHash, randomBytes } from "node:crypto";
import { chmodSync, closeSync, fsyncSync, openSync, readFileSync, renameSync, writeSync } from "node:fs";

import { QuorateError } from "@quorate/machine";

/**
 * What a token allows. Each prefix stands for all names that begin with it. The empty prefix stands
 * for all names.
 */
export interface Grants {
  /** Prefixes of keys that may be read. */
  readonly read: readonly string[];
  /** Prefixes of keys that may be read and written. */
  readonly write: readonly string[];
  /** Prefixes of the names of locks that may be acquired and queried. */
  readonly lock: readonly string[];
  /** Names of the application's own state machines that may be used. */
  readonly machines: readonly string[];
  /** Whether the metrics of the nodes may be read. */
  readonly metrics: boolean;
  /** Whether everything is allowed. */
  readonly admin: boolean;
}

/** A token as stored in the tokens file. */
export interface StoredToken extends Grants {
  readonly name: string;
  /**
   * SHA-256 of the token, in hexadecimal digits. A fast hash is safe here: a token has 256 random
   * bits, so nobody can guess it. With a slow hash, attackers could overload a node by sending
   * wrong tokens.
   */
  readonly sha256: string;
}

/**
 * Returns whether a token allows any requests to the cluster. Reading the metrics of a node is not
 * such a request.
 */
export function allowsRequests({ admin, read, write, lock, machines }: Grants): boolean {
  return admin || [read, write, lock, machines].some((names) => names.length > 0);
}

/**
 * The prefix of every token, by which secret scanners find tokens that were published by mistake.
 */
const TOKEN_PREFIX = "quorate_";

/** Returns a new random token. */
export function newToken(): string {
  return TOKEN_PREFIX + randomBytes(32).toString("base64url");
}

/** Returns the hash under which a token is stored. */
export function hashOf(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

/**
 * Reads a tokens file.
 *
 * @throws QuorateError `BAD_OPTION` if it cannot be read, or if its content is invalid.
 */
export function readTokens(file: string): readonly StoredToken[] {
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(file, "utf8"));
  } catch (cause) {
    // Omit the message of a syntax error, because it quotes the content of the file.
    const why = cause instanceof SyntaxError ? "it is not valid JSON" : (cause as Error).message;
    throw tokensError(file, `${why}. Make it with: quorate token add NAME --tokens ${file}`);
  }
  const tokens = (value as { readonly tokens?: unknown } | null)?.tokens;
  if (!Array.isArray(tokens)) throw tokensError(file, `it has no list "tokens"`);
  const parsedTokens = tokens.map((token, index) =>
    parseToken(token, () => tokensError(file, `entry ${index + 1} is invalid`)),
  );
  if (new Set(parsedTokens.map(({ name }) => name)).size !== parsedTokens.length)
    throw tokensError(file, "two tokens have one name");
  return parsedTokens;
}

/** Replaces a tokens file. A crash leaves either the old or the new content. */
export function writeTokens(file: string, tokens: readonly StoredToken[]): void {
  const next = `${file}.new`;
  try {
    const descriptor = openSync(next, "w", 0o600);
    try {
      chmodSync(next, 0o600);
      writeSync(descriptor, `${JSON.stringify({ tokens }, null, 2)}\n`);
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
    renameSync(next, file);
  } catch (cause) {
    const message = `the tokens file ${file} was not changed: ${(cause as Error).message}`;
    throw new QuorateError("NOT_WRITABLE", "not-applied", message, {}, null, cause);
  }
}

function parseToken(value: unknown, invalid: () => QuorateError): StoredToken {
  if (typeof value !== "object" || value === null) throw invalid();
  const {
    name,
    sha256,
    read = [],
    write = [],
    lock = [],
    machines = [],
    metrics = false,
    admin = false,
    ...unknown
  } = value as {
    readonly [key: string]: unknown;
  };
  const isNames = (names: unknown): names is readonly string[] =>
    Array.isArray(names) && names.every((each) => typeof each === "string");
  const isValid =
    typeof name === "string" &&
    name !== "" &&
    typeof sha256 === "string" &&
    /^[0-9a-f]{64}$/.test(sha256) &&
    typeof metrics === "boolean" &&
    typeof admin === "boolean" &&
    // Refuse unknown fields. If a misspelt field were ignored, the token would not have the
    // permissions that its author intended.
    Object.keys(unknown).length === 0;
  if (!isValid || !isNames(read) || !isNames(write) || !isNames(lock) || !isNames(machines)) throw invalid();
  return { name, sha256, read, write, lock, machines, metrics, admin };
}

function tokensError(file: string, why: string): QuorateError {
  return new QuorateError("BAD_OPTION", "not-applied", `the tokens file ${file} cannot be used: ${why}`);
}
