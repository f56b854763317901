/**
 * What a node and a bundle exchange. Logs keep bundles of all releases, so a change here needs a new version of
 * `quorate.app`, unless both sides can do without it.
 */
import type { QueueAddOptions } from "../definitions/queue.ts";

/** The rooms without a state through which transactions add jobs. Their ids are `QUEUE/RANDOM`. */
export const JOB_ROOMS = "quorate.jobs";

export interface StoredRoom {
  readonly state: unknown;
  /** The last migration that the state has passed; empty if there was none. */
  readonly migration: string;
  /** The fields that a new room had when this one was written, with commas. Later ones get their initial value. */
  readonly fields: string;
  readonly timerMs: number | null;
}

/** Stands for a large container in a stored state. Its parts may be chunked too. */
export interface ChunkedContainer {
  readonly kind: "list" | "set" | "object" | "map";
  readonly size: number;
  /** Returns the position of a key, a member or an index; −1 if it is absent. */
  find(key: unknown): number;
  valueAt(position: number): unknown;
  keys(): readonly unknown[];
  shallowCopy(): object;
}

/** Lets a method change large containers without copying them. */
export interface Chunks {
  isChunked(value: object): boolean;
  /** Returns a part of the stored room as plain data. */
  expand<T>(value: T): T;
  /** Returns what stands for a changed container in the next state. The removals precede the writes. */
  edit(container: ChunkedContainer, removed: ReadonlySet<unknown>, writes: ReadonlyMap<unknown, unknown>): object;
}

/** What a node offers during one call. */
export interface RoomHost {
  readonly key: string;
  readonly dateMs: number;
  /** Present if the stored state has chunked containers. */
  readonly chunks?: Chunks | undefined;
  send(key: string, method: string, input: unknown): void;
  addJob(queue: string, data: unknown, options?: QueueAddOptions): void;
}

/** A loaded bundle. Null stands for a room that is not stored, and undefined deletes one. */
export interface AppCode {
  readonly manifest: Manifest;
  /** Whether `call` accepts a state with chunked containers. Stored bundles of earlier releases need plain data. */
  readonly takesChunks?: boolean;
  /** @param method - null runs the timer. */
  call(
    stored: StoredRoom | null,
    method: string | null,
    input: unknown,
    host: RoomHost,
  ): readonly [next: StoredRoom | null | undefined, result: unknown];
  /** @param name - null reads the state. */
  query(
    stored: StoredRoom | null,
    name: string | null,
    input: unknown,
    host: Pick<RoomHost, "key" | "dateMs">,
  ): unknown;
  /** Returns the state after all migrations. */
  present(stored: StoredRoom | null, key: string, shown?: ShownFields): unknown;
}

/** The fields that an earlier deploy has added to a room whenever it was read, after its last migration. */
export interface ShownFields {
  readonly afterMigration: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

export interface Manifest {
  readonly rooms: readonly RoomManifest[];
  readonly tables: readonly TableManifest[];
  readonly queues: readonly string[];
}

/** Only tools read it. Stored bundles of earlier releases lack the optional fields. */
export interface TableManifest {
  readonly name: string;
  /** The fields of each index, joined by ", ". */
  readonly indexes: readonly string[];
  readonly key?: string;
  /** In the order of `indexes`. Empty if they have no names. */
  readonly named?: readonly { readonly name: string; readonly isUnique: boolean }[];
  readonly migrations?: readonly string[];
}

export interface RoomManifest {
  readonly name: string;
  readonly methods: readonly string[];
  readonly queries: readonly string[];
  readonly hasTimer: boolean;
  readonly migrations: readonly { readonly name: string; readonly checksum: number }[];
  /** The type of each field of a new room. A state without fields has its own type under the empty name. */
  readonly types: Readonly<Record<string, string>>;
}
