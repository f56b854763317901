/** Tells which tokens belong to one application, so that a new one finds the idempotency keys of the one it replaces. */
import { APP_MACHINE } from "@quorate/app";
import {
  type AppScope,
  ENDINGS_KEYSPACE,
  ONCE_KEYSPACE,
  onceKeyspacesOf,
  RUNS_PREFIX,
  scheduleLocksOf,
  TABLE_KEYSPACES,
} from "@quorate/sdk";
import { type Grants, hashOf } from "@quorate/server";
import type { TokenTrace, Tokens } from "@quorate/server/tokens-file";

const OWN_KEYSPACES = `${ONCE_KEYSPACE}.`;

/** Returns the scope for a new token, whose grants do not include one yet. */
export function chooseScope(token: TokenTrace, { tokens, removed }: Tokens): AppScope {
  const parts = partsOf(token);
  const related = [...removed, ...tokens].filter((each) => overlaps(each, token));
  const named = related.filter((each) => appNameOf(each) !== "");
  // A token for a part of an application must not get the results of the whole.
  const replaced =
    named.findLast(({ name }) => name === token.name) ??
    named
      .filter((each) => partsOf(each).every((part) => parts.includes(part)))
      .sort((one, other) => partsOf(one).length - partsOf(other).length)
      .at(-1);
  return {
    name: replaced === undefined ? hashOf(JSON.stringify(parts)).slice(0, 16) : appNameOf(replaced),
    isShared: [token, ...related].some(usesSharedKeys),
  };
}

/** Adds the rights to the schedules and idempotency keys of `scope`. */
export function withScope<Given extends Partial<Grants>>(grants: Given, scope: AppScope): Given {
  const { write = [], lock = [], writeKeyspace = [] } = grants;
  return {
    ...grants,
    write: [...write, RUNS_PREFIX + scheduleLocksOf(scope)],
    lock: [...lock, scheduleLocksOf(scope)],
    writeKeyspace: [...writeKeyspace, ...onceKeyspacesOf(scope).map((name) => `${name}/`)],
  };
}

/** Keeps a trace of each removed token until another token of its application can tell the same. */
export function withTraces(tokens: Tokens["tokens"], removed: readonly TokenTrace[]): Tokens {
  const hasKeys = (token: TokenTrace): boolean => appNameOf(token) !== "" || usesSharedKeys(token);
  const isReplaced = (old: TokenTrace): boolean =>
    tokens.some((each) => hasKeys(each) && overlaps(each, old) && ["", appNameOf(each)].includes(appNameOf(old)));
  return {
    tokens,
    removed: removed
      .filter((old) => hasKeys(old) && partsOf(old).length > 0 && !isReplaced(old))
      .map(({ name, writeKeyspace, writeRoom }) => ({ name, writeKeyspace, writeRoom })),
  };
}

/** Empty if the token has no idempotency keys of its own. */
export function appNameOf({ writeKeyspace = [] }: TokenTrace): string {
  return writeKeyspace.find((grant) => grant.startsWith(OWN_KEYSPACES))?.slice(OWN_KEYSPACES.length, -1) ?? "";
}

function usesSharedKeys({ writeKeyspace = [] }: TokenTrace): boolean {
  return writeKeyspace.some((grant) => `${ONCE_KEYSPACE}//`.startsWith(grant));
}

/** The rooms, tables and queues that a token may write. Tokens files of 0.3.0 name rooms without their machine. */
function partsOf({ writeKeyspace = [], writeRoom = [] }: TokenTrace): readonly string[] {
  return [
    ...writeKeyspace.filter((grant) => grant.startsWith(TABLE_KEYSPACES) || grant.startsWith(`${ENDINGS_KEYSPACE}/`)),
    ...writeRoom.map((grant) => grant.replace(`${APP_MACHINE}/`, "")),
  ].sort();
}

function overlaps(one: TokenTrace, other: TokenTrace): boolean {
  const parts = partsOf(other);
  return partsOf(one).some((part) => parts.includes(part));
}
