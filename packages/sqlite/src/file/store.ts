/**
 * The store: it opens, replaces and closes its database file.
 *
 * A file that has changed since its clean close, or is outvoted, counts as an empty store. It is renamed only when the
 * cluster's data arrive, so a replica that is refused, or a seed, leaves it where it is.
 *
 * Invariant: every read goes through `file`, which refuses while the replica is in doubt.
 */
import { existsSync, realpathSync, renameSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { argument, PRIVATE_FILE_MODE, QuorateError, reasonOf, sharedByCopies, warn } from "@quorate/base";
import {
  type ApplyPlan,
  type LogEntry,
  STORE_VERSIONS,
  type StoreGuard,
  type StoreVersions,
  type Suspicion,
} from "@quorate/sdk";
import { findSimulation } from "@quorate/server/connect";
import { isNamed, SQL_RULE, toStoredValues, VALUES_RULE } from "../commands/command.ts";
import { DIGEST_VERSION } from "../versions/digest.ts";
import { type Connection, RESULT } from "../driver.ts";
import { DatabaseFile } from "./file.ts";
import { copyDatabase, makeScratchFolder } from "./scratch-copy.ts";
import { removeSeal, sealPathOf, syncFolderOf } from "./seal.ts";
import { placeDatabase, writeInRun } from "./simulated.ts";
import { requireMixedValues } from "../commands/parameters.ts";
import { SlowCommands } from "../commands/slow-commands.ts";
import { narrow, prepareOne, toArguments } from "../commands/statements.ts";
import type { SqlCommandResult, SqliteStore, SqliteStoreOptions, SqlRow, SqlValues } from "../types.ts";
import { mayBeOwnEngine, ownEngine, requireReadableSchema } from "../versions/engine.ts";
import { checkCall, FORMAT_MAX, formatOf, hasOutcome } from "../versions/formats.ts";

export const FILE_RULE: argument.ArgumentRule = (file) =>
  typeof file === "string" && file !== "" && file !== ":memory:" ? "" : "the path of a file";

const ARGUMENTS = { file: FILE_RULE, options: argument.options({ onWarning: argument.callback }) };
/** The lock of a file does not keep out a second store of the same process. */
const openPaths = /* @__PURE__ */ sharedByCopies("sqlite.openPaths", new Set<string>());

/**
 * Returns a SQLite file as a store for `seed` and `replicate`, which open it.
 *
 * @example
 * ```ts
 * import { connect } from "quorate";
 * import { sqliteStore } from "quorate/sqlite";
 *
 * await connect().seed("shop", sqliteStore("existing.db"));
 * ```
 */
export function sqliteStore(file: string, options: SqliteStoreOptions = {}): SqliteStore {
  argument.checkArguments("sqliteStore", ARGUMENTS, arguments);
  return new FileKeeper(file, options).store;
}

export class FileKeeper {
  /** Its methods need no `this`, so that users can copy them into another store. */
  readonly store: SqliteStore = {
    open: () => this.#open(),
    close: () => this.#close(),
    apply: (entries) => {
      this.onApplying?.(entries);
      const plan = this.#nextPlan;
      this.#nextPlan = null;
      const results = blameThisReplica(() => this.#takeOver().apply(entries, plan));
      this.onApplied?.(entries, results);
      return results;
    },
    batchEntriesMax: 1,
    save: () => this.#takeOver().save(),
    load: (stream) => this.#load(stream),
    digest: async () => this.#takeOver().digest(),
    beginDigest: () => {
      const digest = this.#takeOver().digest();
      return () => digest;
    },
    digestVersion: DIGEST_VERSION,
    hasUnreplicatedData: () => !this.#opened.hasChanged && this.#opened.position === "" && this.#opened.hasTables,
    setPosition: (position) => this.#setPosition(position),
    useScratchCopy: () => this.#useScratchCopy(),
    query: (sql, ...values) => this.#query(sql, values),
  };
  onApplying: ((entries: readonly LogEntry[]) => void) | null = null;
  onLoaded: (() => void) | null = null;
  onApplied: ((entries: readonly LogEntry[], results: readonly SqlCommandResult[]) => void) | null = null;
  readonly #name: string;
  readonly #warn: (message: string) => void;
  readonly #slow: SlowCommands;
  /** Without symbolic links. */
  #path = "";
  #file: DatabaseFile | null = null;
  /** Null unless a replica has the store open. */
  #guard: StoreGuard | null = null;
  #nextPlan: ApplyPlan | null = null;
  #hadChanged = false;
  #scratchFolder: string | null = null;

  constructor(name: string, { onWarning = (message) => warn(new Error(message)) }: SqliteStoreOptions) {
    this.#name = name;
    this.#warn = onWarning;
    const versions: StoreVersions = {
      engine: ownEngine(),
      format: FORMAT_MAX,
      formatOf,
      checkCall,
      codes: { rejected: RESULT.error },
      hasOutcome,
      errorOf: (result) => (result as SqlCommandResult | undefined)?.error,
      rehearse: (command, engine, hash = null) =>
        blameThisReplica(() => this.#takeOver().rehearse(command, engine, hash)),
      planNext: (plan) => (this.#nextPlan = plan),
      lastOutcome: () => this.#opened.lastOutcome,
      takeSuspicions: () => this.#takeSuspicions(),
      clearSuspicions: () => this.#file?.suspicions.clearTaken(),
      custody: {
        flaw: () => this.#opened.suspicions.flaw,
        obey: (guard) => (this.#guard = guard),
        setAside: () => this.#opened.condemn(),
      },
      mayBeOwn: mayBeOwnEngine,
      requireData: () => this.#requireFile(),
    };
    Object.assign(this.store, { [STORE_VERSIONS]: versions });
    this.#slow = new SlowCommands(onWarning);
  }

  /** The index of the last entry that the file has. */
  get index(): number {
    return this.#file?.hasChanged === false ? Number.parseInt(this.#file.position || "0") : 0;
  }

  get reader(): Connection {
    return this.file.reader;
  }

  get file(): DatabaseFile {
    if (this.#opened.hasLostWal) this.#regainLock();
    this.requireTrust(this.#opened);
    return this.#unchanged;
  }

  /** Throws unless what was read from `file` may be used. That file may have been closed or replaced since. */
  requireTrust(file: DatabaseFile): void {
    const isReplaced = file.hasChanged && file !== this.#file;
    const doubt = this.#guard?.findDoubt() ?? (isReplaced ? "its data were outvoted meanwhile" : null);
    if (doubt === null) return;
    const message = `The replica of ${this.#name} answers nothing, because ${doubt}. A barrier waits until it serves again.`;
    throw new QuorateError("TOO_STALE", message, { outcome: "not-applied" });
  }

  get #unchanged(): DatabaseFile {
    if (!this.#opened.hasChanged) return this.#opened;
    const message = `${this.#name} has changed while it was closed, and is not rebuilt yet. Await a barrier first.`;
    throw new QuorateError("TOO_STALE", message, { outcome: "not-applied" });
  }

  get #opened(): DatabaseFile {
    if (this.#file !== null) return this.#file;
    throw new QuorateError("CLOSED", `${this.#name} is not open. Its replica has ended, or not yet begun.`, {
      outcome: "not-applied",
    });
  }

  #locate(): string {
    const simulation = findSimulation();
    return simulation === undefined ? this.#name : placeDatabase(simulation, this.#name);
  }

  /** `open` would create the file. */
  #requireFile(): void {
    if (existsSync(this.#locate())) return;
    const message = `seed: the file ${resolve(this.#name)} does not exist. Check its path. To begin without data, leave out seed.`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }

  #open(): string {
    const name = this.#locate();
    findSimulation()?.atEnd(() => this.#abandon());
    const path = existsSync(name) ? realpathSync(name) : join(realpathSync(dirname(name)), basename(name));
    if (openPaths.has(path)) throw new Error(`${path} is locked. Close the other replica of this process that uses it`);
    const file = new DatabaseFile(path, this.#slow);
    [this.#path, this.#file, this.#hadChanged] = [path, file, file.hasChanged];
    this.#guard = null;
    openPaths.add(path);
    try {
      rmSync(`${path}.incoming`, { force: true });
      if (!file.hasChanged) return file.position;
      this.#warn(
        `${path} has changed since its replica was closed, through damage or another program. ` +
          `The replica keeps it as ${basename(path)}.changed-DATE, and rebuilds its data from the cluster.`,
      );
      return "";
    } catch (error) {
      this.#close();
      throw error;
    }
  }

  #close(): void {
    try {
      this.#closeFile();
    } finally {
      if (this.#scratchFolder !== null) rmSync(this.#scratchFolder, { recursive: true, force: true });
      this.#scratchFolder = null;
    }
  }

  /** Frees the file without a seal. */
  #abandon(): void {
    this.#file?.close();
    this.#file = null;
    openPaths.delete(this.#path);
  }

  #closeFile(): void {
    const file = this.#file;
    if (file === null) return;
    this.#file = null;
    openPaths.delete(this.#path);
    try {
      if (this.#scratchFolder === null && existsSync(this.#path))
        file.seal(this.#guard?.isSuspect() ?? file.suspicions.flaw !== null);
    } catch (error) {
      this.#warn(`${this.#path} got no checksum, so its next start cannot check it: ${reasonOf(error)}`);
    } finally {
      file.close();
    }
  }

  #useScratchCopy(): void {
    // `setPosition` refuses a file that has changed.
    if (this.#hadChanged || this.#scratchFolder !== null) return;
    this.#replace(() => {
      this.#scratchFolder = makeScratchFolder(this.#path);
      this.#path = copyDatabase(this.#path, this.#scratchFolder);
    });
  }

  /** SQLite still has the deleted WAL open, but a crash during its checkpoint would damage the file. */
  #regainLock(): void {
    this.#opened.emptyWal();
    this.#replace(() => undefined);
    this.#guard?.suspect();
    this.#warn(
      `Another program has opened ${this.#path}, because this process had dropped its lock, as copying the file does. ` +
        "Use backup for copies. The replica compares its data with those of the others that run.",
    );
  }

  /** Returns the file, after it has replaced a changed one by an empty one. */
  #takeOver(): DatabaseFile {
    if (this.#opened.hasLostWal) this.#regainLock();
    if (!this.#opened.hasChanged) return this.#opened;
    const path = this.#path;
    const aside = nameAside(path);
    return this.#replace(() => {
      if (existsSync(`${path}-wal`)) renameSync(`${path}-wal`, `${aside}-wal`);
      renameSync(path, aside);
      syncFolderOf(path);
      removeSeal(path);
    });
  }

  /** After a crash, the new file must meet neither the WAL nor the seal of the old one. */
  async #load(stream: AsyncIterable<Uint8Array>): Promise<void> {
    const file = this.#opened;
    const incoming = `${this.#path}.incoming`;
    try {
      if (findSimulation() === undefined) await writeFile(incoming, stream, { flush: true, mode: PRIVATE_FILE_MODE });
      else await writeInRun(incoming, stream);
      requireReadableSchema(incoming);
    } catch (error) {
      rmSync(incoming, { force: true });
      throw error;
    }
    await file.awaitDigests();
    if (this.#file !== file) throw new Error("the database was closed during its load");
    const old = this.#takeOver();
    removeSeal(this.#path);
    old.emptyWal();
    this.#replace(() => {
      syncFolderOf(this.#path);
      renameSync(incoming, this.#path);
      syncFolderOf(this.#path);
    }).adopt();
    // The replica checks the digest of a snapshot, but not what it replays afterwards.
    this.#opened.suspicions.dismiss();
    this.#opened.suspicions.raise({ kind: "unverified" });
    this.onLoaded?.();
  }

  /** If this fails, the store is closed. */
  #replace(moveFiles: () => void): DatabaseFile {
    const old = this.#opened;
    this.#file = null;
    openPaths.delete(this.#path);
    old.close();
    moveFiles();
    this.#file = new DatabaseFile(this.#path, this.#slow);
    openPaths.add(this.#path);
    return this.#file;
  }

  /** A seed would otherwise publish an empty database in place of the file that its caller means. */
  #setPosition(position: string): void {
    if (!this.#hadChanged) return this.#opened.setPosition(position);
    throw new Error(this.#explainChange());
  }

  #takeSuspicions(): Suspicion[] {
    const { hasChanged, suspicions } = this.#opened;
    return hasChanged ? [{ kind: "changed", reason: this.#explainChange() }] : suspicions.take();
  }

  #explainChange(): string {
    const advice = this.#opened.hasChanged ? `delete ${sealPathOf(this.#path)}` : "give it back its name";
    return `${this.#path} has changed since its replica was closed. To seed from it as it is, ${advice}`;
  }

  #query(sql: string, given: readonly unknown[]): SqlRow[] {
    const [named, listed] = isNamed(given[0]) ? [given[0], given.slice(1)] : [{}, given];
    argument.checkArguments("query", { sql: SQL_RULE, values: VALUES_RULE, named: VALUES_RULE }, [sql, listed, named]);
    requireMixedValues(sql, listed.length, named);
    // A store that wraps this one may read it within its own methods, as for a digest.
    const { reader } = this.#guard?.isCalling() === true ? this.#unchanged : this.file;
    const statement = prepareOne(reader, sql);
    statement.setReadBigInts(true);
    const values = [toStoredValues(named), ...toArguments(toStoredValues(listed as SqlValues))];
    const rows = statement.all(...values);
    for (const row of rows) for (const [name, value] of Object.entries(row)) row[name] = narrow(value);
    return rows;
  }
}

/** The clock may repeat a date, and an earlier copy may be the only one with some write. */
function nameAside(path: string): string {
  const dated = `${path}.changed-${new Date().toISOString().replaceAll(":", "")}`;
  for (let count = 1; ; count++) {
    const aside = count === 1 ? dated : `${dated}-${count}`;
    if (!existsSync(aside) && !existsSync(`${aside}-wal`)) return aside;
  }
}

/** An error that every replica would get is a result. So no exception is a reason to skip the command. */
function blameThisReplica<T>(apply: () => T): T {
  try {
    return apply();
  } catch (error) {
    throw Object.assign(error as Error, { isLocalFault: true });
  }
}
