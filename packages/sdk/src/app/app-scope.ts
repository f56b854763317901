/**
 * Where a client keeps its idempotency keys and schedules. The text of its token decides: so nodes
 * enforce it by ordinary rights, and it never changes under a running client (see `ClientScope`).
 */

/** Without a name, only the places that all clients share are used. */
export interface AppScope {
  /** The application's name; empty if the token has none. */
  readonly name: string;
  readonly isShared: boolean;
}

export const SHARED_SCOPE: AppScope = { name: "", isShared: true };
export const APP_NAME: RegExp = /^[\w-]{1,48}$/u;
/** Has the result of each transaction with an `idempotencyKey`, under that key. An application's own is this, a dot and its name. */
export const ONCE_KEYSPACE = "quorate.once";
/** The locks of all shared schedules have this prefix, so that one right covers them. */
export const SCHEDULE_LOCKS = "quorate/schedules/";

const SCOPED_TOKEN = /^quorate_[\w-]{43}\.([\w-]+)(\.shared)?$/u;

export function addScope(token: string, { name, isShared }: AppScope): string {
  return name === "" ? token : `${token}.${name}${isShared ? ".shared" : ""}`;
}

export function scopeOfToken(token: string = ""): AppScope {
  const [, name, shared] = SCOPED_TOKEN.exec(token) ?? [];
  return name === undefined ? SHARED_SCOPE : { name, isShared: shared !== undefined };
}

/** A scope with both keyspaces is the step between the other two: it finds their keys, and they find its keys. */
export function onceKeyspacesOf({ name, isShared }: AppScope): readonly string[] {
  return [...(name === "" ? [] : [`${ONCE_KEYSPACE}.${name}`]), ...(isShared ? [ONCE_KEYSPACE] : [])];
}

export function scheduleLocksOf({ name, isShared }: AppScope): string {
  return isShared ? SCHEDULE_LOCKS : `quorate/schedules.${name}/`;
}
