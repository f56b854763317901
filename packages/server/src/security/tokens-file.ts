import { existsSync } from "node:fs";

import { QuorateError } from "@quorate/base";
import { readTextFile, replaceFile, shellWord } from "@quorate/io";
import {
  converted,
  fields,
  flag,
  listOf,
  normalName,
  nullish,
  optional,
  readJson,
  safeParse,
  text,
  unknown,
} from "@quorate/io/json";

import { completeKeyspaceGrant } from "./keyspace-permissions.ts";
import { parseRoomGrant } from "./room-permissions.ts";
import type { StoredToken } from "./tokens.ts";

const names = nullish(listOf(text), []);
const keyspaces = optional(listOf(converted(text, (grant) => completeKeyspaceGrant(grant))));
const rooms = optional(
  listOf(
    converted(text, (grant, refuse) => (parseRoomGrant(grant) === null ? refuse("must be MACHINE/PREFIX") : grant)),
  ),
);

// The message must not show the value: somebody may have pasted the token instead of its hash.
const sha256 = converted(unknown(), (hash, refuse) =>
  typeof hash === "string" && /^[0-9a-f]{64}$/i.test(hash.trim())
    ? hash.trim().toLowerCase()
    : refuse("must be the 64 hexadecimal digits of the token's SHA-256"),
);

const TOKEN_FIELDS = {
  name: converted(text, (name, refuse) => (name === "" ? refuse("must not be empty") : name)),
  sha256,
  read: names,
  write: names,
  readKeyspace: keyspaces,
  writeKeyspace: keyspaces,
  readRoom: rooms,
  writeRoom: rooms,
  lock: names,
  machines: names,
  metrics: nullish(flag, false),
  admin: nullish(flag, false),
  deploy: optional(flag),
};

const TRACE_FIELDS = { name: text, writeKeyspace: TOKEN_FIELDS.writeKeyspace, writeRoom: rooms };

/** What tells the application of a token. */
export type TokenTrace = Pick<StoredToken, "name" | "writeKeyspace" | "writeRoom">;

export interface Tokens {
  readonly tokens: readonly StoredToken[];
  /** Allows nothing. Only `quorate token add` reads it. Absent from the file if empty. */
  readonly removed: readonly TokenTrace[];
}

/**
 * Reads a tokens file.
 *
 * @throws QuorateError `BAD_OPTION` if it cannot be read, or if its content is invalid.
 */
export function readTokens(file: string): readonly StoredToken[] {
  return readFile(file, false).tokens;
}

/**
 * Returns the entries of a refused tokens file that are valid on their own. Null if no list of entries can be found,
 * as in a file that is still being copied.
 */
export function readValidEntries(file: string): readonly StoredToken[] | null {
  let content: unknown;
  try {
    content = readJson({ file, text: readTextFile(file) }, unknown());
  } catch (error) {
    if (error instanceof QuorateError) return null;
    throw error;
  }
  const entries: unknown = Object.entries(content ?? {}).find(([name]) => normalName(name) === "tokens")?.[1];
  if (!Array.isArray(entries)) return null;
  const schema = fields(TOKEN_FIELDS);
  return entries.map((entry) => safeParse(schema, entry)).flatMap((result) => (result.success ? [result.output] : []));
}

function readFile(file: string, keepsComment: boolean): Tokens {
  if (!existsSync(file)) {
    const message = `the tokens file ${file} cannot be found. Make it with: quorate token add NAME --tokens ${shellWord(file)}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { file } });
  }
  const [knownNames, namesByHash] = [new Set<string>(), new Map<string, string>()];
  const distinctToken = converted(fields(TOKEN_FIELDS, { keepsComment }), (each, refuse) => {
    if (knownNames.has(each.name)) refuse(`two tokens have the name "${each.name}"`);
    const twin = namesByHash.get(each.sha256);
    if (twin !== undefined) refuse(`"${twin}" and "${each.name}" are the same token: merge them`);
    knownNames.add(each.name);
    namesByHash.set(each.sha256, each.name);
    return each;
  });
  const removed = nullish(listOf(fields(TRACE_FIELDS)), []);
  const schema = fields({ tokens: listOf(distinctToken), removed }, { keepsComment });
  return readJson({ file, text: readTextFile(file), isRewritten: true }, schema);
}

/** Replaces a tokens file by what `change` makes of its tokens. A missing file has none. Comments stay. */
export function changeTokens(file: string, change: (content: Tokens) => Tokens): Promise<void> {
  const changedText = (): string => {
    const content = existsSync(file) ? readFile(file, true) : { tokens: [], removed: [] };
    const { tokens, removed } = change(content);
    return `${JSON.stringify({ ...content, tokens, removed: removed.length > 0 ? removed : undefined }, null, 2)}\n`;
  };
  return replaceFile(file, (handle) => handle.writeFile(changedText()), { isShared: true });
}
