import { crc32c, QuorateError } from "@quorate/base";
import type { Disk, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { readWholeFile, replaceFile } from "../disk/whole-file.ts";
import { logCorrupt, logNewer, wiped, wrongCluster } from "../errors.ts";
import type { FormedMember, TimelineName } from "../transport/transport.ts";
import type { WalFault } from "../wal/recovered.ts";
import type { Timeline } from "./timeline.ts";

/**
 * The cluster and the node to which a data folder belongs, stored in the file `identity`. The
 * `incarnation` is a number that identifies this disk of the node. It is durable before any message
 * contains it.
 *
 * States:
 *
 * - `new`: the node has not agreed to any members yet.
 * - `agreed`: the node has agreed to form the cluster with `members`. With this folder, it never
 *   agrees to other members.
 * - `formed`: all `members` have agreed. The node votes.
 * - `joined`: the node joined the cluster after `members` had formed it.
 * - `old-copy`: the folder is an old copy. A peer noticed this, because it had heard of later
 *   writes than the folder contained. Promises and votes may be missing, so the node never votes
 *   again with this folder (rule 14).
 * - `superseded`: a failover has left this node behind. Its log may differ from that of the new
 *   timeline, so the node never serves again with this data (standby rule 11).
 */
export interface Identity {
  readonly cluster: string;
  readonly node: number;
  readonly incarnation: number;
  readonly state: "new" | "agreed" | "formed" | "joined" | "old-copy" | "superseded";
  /** The members that formed the cluster, ascending by node; empty while `new`. */
  readonly members: readonly FormedMember[];
  /** Absent before the first failover. */
  readonly timeline?: Timeline;
  /**
   * The timeline that has invited the node (standby rule 66). While `superseded`, the node has yet to set its data aside.
   * While `new`, it has done so, and has kept `members`.
   */
  readonly rejoins?: TimelineName;
}

/** See `Timelines.clusterId`. */
export function clusterIdOf({ members }: Identity): number {
  return crc32c(new TextEncoder().encode(members.map(({ node, incarnation }) => `${node} ${incarnation}`).join()));
}

/** The path of the identity inside the data folder. */
export const IDENTITY_FILE = "identity";
/** A second copy, so that the node keeps its identity if one of the files is damaged. */
const COPY_FILE = "identity.copy";
export const IDENTITY_FILES: readonly string[] = [IDENTITY_FILE, COPY_FILE];
const FORMAT_VERSION = 1;
/** The format of a folder that knows of a failover. Releases without timelines must refuse it. */
const FORMAT_WITH_TIMELINE = 2;
/** The format with `rejoins` or `oldMembers`. Older releases would not know that the data may be in two places. */
const FORMAT_WITH_REJOIN = 3;
const FIRST_LINE_START = "quorate identity ";
/** Longer files are rejected. An identity with the timeline of thousands of groups is shorter. */
const IDENTITY_BYTES_MAX = 16 * 1024 * 1024;
const STATES: readonly Identity["state"][] = ["new", "agreed", "formed", "joined", "old-copy", "superseded"];

/**
 * Encodes an identity as three lines of text: `quorate identity 1`, the fields as JSON, and the
 * CRC-32C of the first two lines in hexadecimal.
 */
export function encodeIdentity(identity: Identity): Uint8Array {
  const { cluster, node, incarnation, state, members, timeline, rejoins } = identity;
  const fields = JSON.stringify({
    cluster,
    node,
    incarnation,
    state,
    members: members.map((m) => [m.node, m.incarnation]),
    timeline,
    rejoins,
  });
  const usualVersion = timeline === undefined && state !== "superseded" ? FORMAT_VERSION : FORMAT_WITH_TIMELINE;
  const version =
    rejoins === undefined && timeline?.takeover?.oldMembers === undefined ? usualVersion : FORMAT_WITH_REJOIN;
  const body = `${FIRST_LINE_START}${version}\n${fields}\n`;
  const encoder = new TextEncoder();
  const checksum = crc32c(encoder.encode(body)).toString(16).padStart(8, "0");
  return encoder.encode(`${body}${checksum}\n`);
}

/**
 * Decodes the file `identity`.
 *
 * @throws QuorateError `LOG_CORRUPT` or `LOG_NEWER`.
 */
export function decodeIdentity(bytes: Uint8Array): Identity {
  let text: string;
  try {
    text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch (cause) {
    throw logCorrupt(IDENTITY_FILE, 0, "the file is not text", cause);
  }
  const lines = text.split("\n");
  const [firstLine, fields, checksum, afterLastLine] = lines;
  if (
    firstLine === undefined ||
    !firstLine.startsWith(FIRST_LINE_START) ||
    fields === undefined ||
    checksum === undefined
  ) {
    throw logCorrupt(IDENTITY_FILE, 0, "the file does not begin like an identity");
  }
  const body = `${firstLine}\n${fields}\n`;
  const expected = crc32c(new TextEncoder().encode(body)).toString(16).padStart(8, "0");
  if (expected !== checksum || afterLastLine !== "" || lines.length !== 4) {
    throw logCorrupt(IDENTITY_FILE, body.length, "the checksum does not match");
  }
  const version = Number(firstLine.slice(FIRST_LINE_START.length));
  if (![FORMAT_VERSION, FORMAT_WITH_TIMELINE, FORMAT_WITH_REJOIN].includes(version))
    throw logNewer(IDENTITY_FILE, version, FORMAT_WITH_REJOIN);
  return checkIdentity(JSON.parse(fields));
}

/**
 * Returns the incarnation in the bytes of a file `identity`; `null` if they are unreadable. For
 * tools that inspect a disk.
 */
export function incarnationOf(bytes: Uint8Array): number | null {
  try {
    return decodeIdentity(bytes).incarnation;
  } catch (error) {
    if (error instanceof QuorateError) return null;
    throw error;
  }
}

function checkIdentity(value: unknown): Identity {
  const createError = (why: string): QuorateError => logCorrupt(IDENTITY_FILE, FIRST_LINE_START.length + 2, why);
  if (typeof value !== "object" || value === null) throw createError("the fields are not an object");
  const { cluster, node, incarnation, state, members, timeline, rejoins } = value as Record<string, unknown>;
  if (typeof cluster !== "string" || typeof node !== "number" || typeof incarnation !== "number") {
    throw createError("cluster, node or incarnation is missing");
  }
  if (!isState(state)) throw createError("the state is unknown");
  if (!Array.isArray(members)) throw createError("the members are missing");
  const checked = members.map((member: unknown): FormedMember => {
    if (!Array.isArray(member) || typeof member[0] !== "number" || typeof member[1] !== "number") {
      throw createError("a member is not a pair of node and incarnation");
    }
    return { node: member[0], incarnation: member[1] };
  });
  for (const each of [timeline, rejoins])
    if (each !== undefined && !Number.isSafeInteger((each as Partial<TimelineName> | null)?.number))
      throw createError("the timeline is invalid");
  return {
    cluster,
    node,
    incarnation,
    state,
    members: checked,
    ...(timeline === undefined ? {} : { timeline: timeline as Timeline }),
    ...(rejoins === undefined ? {} : { rejoins: rejoins as TimelineName }),
  };
}

function isState(value: unknown): value is Identity["state"] {
  return STATES.includes(value as Identity["state"]);
}

/** The identity that was read from the two files, and any damage to them. */
export interface LoadedIdentity {
  readonly identity: Identity;
  /** Damage to one of the files. The other one is intact. */
  readonly faults: readonly WalFault[];
  /** Whether both files are intact and equal. */
  readonly areCopiesEqual: boolean;
}

/** The identity of a claimed folder. */
export interface FolderIdentity {
  /** `null` if the folder is empty. */
  readonly identity: Identity | null;
  readonly faults: readonly WalFault[];
}

/**
 * Reads the identity of a claimed folder, and repairs a damaged, missing or outdated copy of it.
 *
 * Errors: `WRONG_CLUSTER` for the folder of another cluster or node; `LOG_CORRUPT` if both files
 * are unreadable; `WIPED` if there is a log but no identity.
 */
export function readIdentity(disk: Disk, cluster: string, node: number, done: Done<FolderIdentity>): void {
  const end = (error: QuorateError | null, identity: Identity | null, faults: readonly WalFault[] = []): void => {
    done(error, { identity, faults });
  };
  disk.list("", (listError, names) => {
    if (listError !== null) return end(listError, null);
    if (!hasIdentityFile(names)) {
      if (!names.includes("wal") && !names.includes("snapshot")) return end(null, null);
      return end(
        wiped(node, "its folder holds a log, but the file `identity` that says whose log it is is gone"),
        null,
      );
    }
    loadIdentity(disk, (error, loaded) => {
      if (error !== null) return end(error, null);
      const { identity, faults, areCopiesEqual } = loaded;
      if (identity.cluster !== cluster || identity.node !== node) {
        const owner = `node ${identity.node} of cluster ${identity.cluster}`;
        return end(wrongCluster(owner, `node ${node} of cluster ${cluster}`), null);
      }
      if (areCopiesEqual) return end(null, identity, faults);
      writeIdentity(disk, identity, (writeError) => end(writeError, identity, faults));
    });
  });
}

/** Whether `names`, the names in a folder, include one of the two identity files. */
export function hasIdentityFile(names: readonly string[]): boolean {
  return names.includes(IDENTITY_FILE) || names.includes(COPY_FILE);
}

/**
 * Reads the identity of a folder, which may belong to any node.
 *
 * The identity is stored in two files. This function uses the first file if it is intact, and
 * otherwise the copy. A new identity is written to the first file, and then to the copy. If the
 * process crashed in between, the copy contains the previous identity. That is safe: no peer has
 * heard of the newer identity yet.
 *
 * Errors: `LOG_CORRUPT`, `LOG_NEWER`, `OVERLOADED`; `LOG_FAILED` if there is no identity.
 */
export function loadIdentity(disk: Disk, done: Done<LoadedIdentity>): void {
  loadIdentityIn(disk, "", done);
}

/** @param folder - empty, or a path that ends with a slash. */
export function loadIdentityIn(disk: Disk, folder: string, done: Done<LoadedIdentity>): void {
  readIdentityFile(disk, folder + IDENTITY_FILE, (firstError, first) => {
    if (isNoDamage(firstError)) return done(firstError, undefined as never);
    readIdentityFile(disk, folder + COPY_FILE, (copyError, copy) => {
      const error = isNoDamage(copyError) ? copyError : firstError !== null && copyError !== null ? firstError : null;
      if (error !== null) return done(error, undefined as never);
      const faults: WalFault[] = [];
      for (const [file, fault] of [
        [IDENTITY_FILE, firstError],
        [COPY_FILE, copyError],
      ] as const) {
        if (fault !== null)
          faults.push({
            file,
            offset: Number(fault.detail["offset"] ?? 0),
            why: "it cannot be read; the other copy of it is whole",
          });
      }
      const areCopiesEqual = firstError === null && copyError === null && isSame(first, copy);
      done(null, { identity: firstError === null ? first : copy, faults, areCopiesEqual });
    });
  });
}

/** Whether a file could not be read although it may be intact. The other one must not replace it then. */
function isNoDamage(error: QuorateError | null): boolean {
  return error?.code === "LOG_NEWER" || error?.code === "OVERLOADED";
}

function isSame(first: Identity, copy: Identity): boolean {
  const bytes = encodeIdentity(copy);
  return encodeIdentity(first).every((byte, at) => byte === bytes[at]);
}

function readIdentityFile(disk: Disk, path: string, done: Done<Identity>): void {
  const fail = (error: QuorateError): void => {
    done(error, undefined as never);
  };
  readWholeFile(disk, path, IDENTITY_BYTES_MAX, (error, bytes) => {
    if (error !== null) return fail(error);
    let identity: Identity;
    try {
      identity = decodeIdentity(bytes);
    } catch (thrown) {
      if (thrown instanceof QuorateError) return fail(thrown);
      return fail(logCorrupt(path, 0, "the fields cannot be read", thrown));
    }
    done(null, identity);
  });
}

/**
 * Replaces the identity in both files, one after the other, and makes it durable. Each file is
 * replaced atomically.
 */
export function writeIdentity(disk: Disk, identity: Identity, done: Done, folder: string = ""): void {
  const bytes = encodeIdentity(identity);
  runInOrder(IDENTITY_FILES, (path, next) => replaceFile(disk, folder + path, bytes, next), done);
}

/** For the disk of each running host: the write in progress, and those that wait for it. */
const queuedWrites = new WeakMap<Disk, (() => void)[]>();

/**
 * Like `writeIdentity`, but after the earlier calls for this disk. A host may retire while it stores a timeline or its
 * members. Both writes use the same temporary files, and the later one must win.
 */
export function writeIdentityInOrder(disk: Disk, identity: Identity, done: Done): void {
  const queue = queuedWrites.getOrInsert(disk, []);
  queue.push(() =>
    writeIdentity(disk, identity, (error) => {
      queue.shift();
      queue[0]?.();
      done(error, undefined);
    }),
  );
  if (queue.length === 1) queue[0]!();
}

/** Calls `next` once the earlier calls of `writeIdentityInOrder` have ended; at once if there are none. */
export function afterIdentityWrites(disk: Disk, next: () => void): void {
  const queue = queuedWrites.get(disk) ?? [];
  if (queue.length === 0) return next();
  queue.push(() => {
    queue.shift();
    queue[0]?.();
    next();
  });
}
