/** What a replica that halts tells the other replicas and the operators. Its notes expire after a day. */
import { QuorateError, isOutOfSpace } from "@quorate/base";
import { KEY, LOG_KEY } from "./key-names.ts";
import { readProgress } from "./progress.ts";
import { findRefusal } from "./roster.ts";
import type { StoreKeys } from "./store-keys.ts";
import { DAY_MS } from "./waits.ts";

/** The last failure of `apply`. */
export interface Halt {
  readonly owner: string;
  /** The entries of its batch. */
  readonly first: number;
  readonly last: number;
  readonly message: string;
  /** Whether the cause lies with that replica, and not with the command. */
  readonly isLocalFault?: boolean;
}

/** A replica that has halted for any reason, and whose place no other has taken. */
export interface HaltedReplica {
  readonly store: string;
  readonly owner: string;
  readonly code: string;
  readonly message: string;
  /** The last entry that its store can have, even with a part of a batch that has failed. */
  readonly indexMax: number;
}

const MESSAGE_LENGTH_MAX = 1_000;
const CAUSES_MAX = 8;
/** The codes by which the operating system reports a lack of resources, or a failing disk. */
const LOCAL_CODES: readonly unknown[] = ["EIO", "EROFS", "EMFILE", "ENFILE", "ENOMEM"];
/** The drivers of SQLite and LevelDB have codes of their own, but pass on these texts. */
const LOCAL_TEXT = /database or disk is full|disk I\/O error|no space left on device/iu;

export function readHalt(keys: StoreKeys): Promise<Halt | null> {
  return keys.read<Halt>(KEY.halt);
}

/** If `error` is a failure of `apply`, tells the next start of any replica where it was, and returns it with advice. */
export async function noteFailedApply(keys: StoreKeys, error: unknown): Promise<unknown> {
  if (!(error instanceof QuorateError) || error.code !== "HALTED") return error;
  const { first, last } = error.detail;
  if (typeof first !== "number" || typeof last !== "number") return error;
  const { owner } = keys.log.connection;
  const message = error.message.slice(0, MESSAGE_LENGTH_MAX);
  const halt: Halt = { owner, first, last, message, isLocalFault: isLocalFault(error.cause) };
  let reached = 0;
  await Promise.all([
    findRefusal(keys.forLastWords.write(KEY.halt, halt, DAY_MS)),
    findRefusal(readProgress(keys.forLastWords).then((index) => (reached = index))),
  ]);
  const advised = `${error.message}. ${adviceFor(keys, halt, reached)}`;
  return new QuorateError("HALTED", advised, { outcome: "not-applied", detail: error.detail, cause: error.cause });
}

/** Those of all stores of the log, by their ids. */
export function listHalted({ ofLog }: StoreKeys): Promise<Map<string, HaltedReplica>> {
  return ofLog.list<HaltedReplica>(LOG_KEY.haltedReplicas);
}

/** @param index - the last entry that the store is known to have. */
export async function noteHalted(keys: StoreKeys, id: string, index: number): Promise<void> {
  const { code, message, detail } = keys.signal.reason as QuorateError;
  const halted: HaltedReplica = {
    store: keys.name,
    owner: keys.log.connection.owner,
    code,
    message: message.slice(0, MESSAGE_LENGTH_MAX),
    indexMax: code === "HALTED" ? Math.max(index, Number(detail["last"] ?? 0) - 1) : index,
  };
  await findRefusal(keys.ofLog.forLastWords.write(LOG_KEY.haltedReplicas + id, halted, DAY_MS));
}

/**
 * Lets a replica that starts at the entry `index` take the place of one that has halted. Replicas have no identity beyond
 * a restart, so this goes by the entry. A store that is behind may be the same one after a power cut, or its replacement.
 */
export async function succeedHalted(keys: StoreKeys, index: number): Promise<void> {
  const isOwn = ({ owner }: HaltedReplica): number => Number(owner === keys.log.connection.owner);
  const notes = [...(await listHalted(keys))].sort(([, one], [, other]) => isOwn(other) - isOwn(one));
  for (const [id, { store, indexMax }] of notes) {
    if (store !== keys.name || index > indexMax) continue;
    // Another replica that starts may have taken this one.
    const { deleted } = await keys.persist((options) => keys.keyspace.delete(LOG_KEY.haltedReplicas + id, options));
    if (deleted) return;
  }
}

export async function forgetHalts(keys: StoreKeys): Promise<void> {
  await keys.remove(KEY.halt);
  for (const [id, { store }] of await listHalted(keys))
    if (store === keys.name) await keys.ofLog.remove(LOG_KEY.haltedReplicas + id);
}

function adviceFor(keys: StoreKeys, halt: Halt, reached: number): string {
  if (halt.isLocalFault === true) return "Remove the cause on this machine, and start the replica again.";
  if (halt.first < halt.last) return "At its next start, a replica that may write applies these entries one by one.";
  if (reached >= halt.last) return "Another replica has applied that command. Correct this one, and start it again.";
  return `If that command halts every replica, correct the store, or run: ${keys.command("skip", String(halt.first))}`;
}

function isLocalFault(error: unknown, depth: number = 0): boolean {
  if (typeof error !== "object" || error === null || depth === CAUSES_MAX) return false;
  const { isLocalFault: isMarked, code, message, cause } = error as Record<string, unknown>;
  if (isMarked === true || isOutOfSpace(error) || LOCAL_CODES.includes(code)) return true;
  return (typeof message === "string" && LOCAL_TEXT.test(message)) || isLocalFault(cause, depth + 1);
}
