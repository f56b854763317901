/**
 * One open database file: its lock, the connection that writes, the one for local reads, and the views.
 *
 * Invariants:
 * - Nothing is written before the first command, position, snapshot or digest. So a file that is refused stays as it was.
 * - The descriptor is closed last, because closing any descriptor of a file drops the POSIX locks of the process.
 * - A seal is written only for a file that nobody else has changed.
 */
import { closeSync, existsSync, openSync, statSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { PRIVATE_FILE_MODE } from "@quorate/base";
import type { ApplyPlan, CallOutcome, Doubt, LogEntry } from "@quorate/sdk";
import { SCHEMA_PRAGMAS } from "../commands/authorizer.ts";
import { digestOf } from "../versions/digest.ts";
import type { Draft } from "../commands/draft.ts";
import {
  ACTION,
  type Connection,
  openConnection,
  primaryCodeOf,
  RESULT,
  type Statement,
  valueOf,
  VERDICT,
} from "../driver.ts";
import { Executor } from "../commands/executor.ts";
import { type Checkpoint, readPages } from "./pages.ts";
import { checksumOf, readSeal, removeSeal, writeSeal } from "./seal.ts";
import type { SlowCommands } from "../commands/slow-commands.ts";
import type { SqlCommandResult } from "../types.ts";
import { isFromOtherVersion, ownEngine, recordVersion } from "../versions/engine.ts";
import { findChangedMeaning } from "../old-logs/changed-meaning.ts";
import { NOTE, Suspicions } from "../versions/suspicions.ts";
import { Verifier } from "../versions/verifier.ts";

const READ_PRAGMAS = [...SCHEMA_PRAGMAS, "table_list", "integrity_check"];
const REFUSED_IN_READS: readonly number[] = [ACTION.transaction, ACTION.savepoint, ACTION.attach];

export class DatabaseFile {
  position = "";
  /** Whether the file differs from its seal, or is condemned. Such a file may only be closed. */
  hasChanged: boolean;
  readonly suspicions: Suspicions = new Suspicions();
  readonly #path: string;
  readonly #slow: SlowCommands;
  readonly #writer: Connection;
  readonly #descriptor: number;
  /** All connections but the writer. */
  readonly #others = new Set<Connection>();
  readonly #digests = new Set<Promise<unknown>>();
  #reader: Connection | null = null;
  #executor: Executor | null = null;
  #verifier: Verifier | null = null;
  #viewCount = 0;
  /** SQLite changes it when another connection writes. */
  #dataVersion: unknown;
  #dataVersionQuery: Statement | null = null;
  #needsSeal = false;

  /** No other store of this process may have the file open. */
  constructor(path: string, slow: SlowCommands) {
    this.#slow = slow;
    this.#path = path;
    // SQLite would create a file that all users can read. It gives its WAL and journal the mode of the database.
    if (!existsSync(path)) closeSync(openSync(path, "a", PRIVATE_FILE_MODE));
    this.#writer = connectTo(path);
    let descriptor;
    try {
      this.#descriptor = descriptor = openSync(path, "r");
      this.hasChanged = this.#inspect();
    } catch (error) {
      this.#writer.close();
      if (descriptor !== undefined) closeSync(descriptor);
      if (primaryCodeOf(error) !== RESULT.busy) throw error;
      throw new Error(`${path} is locked. Stop the other process that uses it`, { cause: error });
    }
  }

  /** If this process has dropped its lock, another program takes itself for the last user, and deletes the WAL. */
  get hasLostWal(): boolean {
    return this.#executor !== null && !existsSync(`${this.#path}-wal`) && existsSync(this.#path);
  }

  get hasTables(): boolean {
    return valueOf(this.#writer, "SELECT 1 FROM sqlite_schema WHERE name <> 'quorate_position'") !== undefined;
  }

  /** It has SQLite's own functions, and can neither write nor change its settings. */
  get reader(): Connection {
    if (this.#reader !== null) return this.#reader;
    this.#reader = this.#connectReader();
    this.#reader.setAuthorizer((action, name, value) => {
      const isSetting = action === ACTION.pragma && value !== null && !READ_PRAGMAS.includes(name!.toLowerCase());
      return isSetting || REFUSED_IN_READS.includes(action) ? VERDICT.deny : VERDICT.allow;
    });
    return this.#reader;
  }

  apply(entries: readonly LogEntry[], plan: ApplyPlan | null): SqlCommandResult[] {
    return this.#useWriter((executor) =>
      entries.map(({ value, position }) => {
        const result = this.#slow.timeCommand(position, () => this.#verifier!.apply(value, position, plan));
        this.position = position;
        const reason = findChangedMeaning(value, result, executor);
        if (reason !== null) this.suspicions.raise({ kind: "old-command", reason, position });
        return result;
      }),
    );
  }

  get openDraft(): Draft | null {
    return this.#executor?.openDraft ?? null;
  }

  /** For drafts, which change nothing in the file, so their errors do not cost it its seal. */
  speculate<T>(run: (executor: Executor) => T): T {
    if (this.#executor === null) this.adopt();
    return run(this.#executor!);
  }

  dropDraft(draft: Draft): void {
    if (this.#writer.isOpen && this.openDraft === draft) this.#executor!.dropDraft();
  }

  setPosition(position: string): void {
    this.#write((executor) => executor.setPosition(position));
    // A seed defines the data of all replicas.
    this.suspicions.dismiss();
    this.position = position;
  }

  rehearse(command: unknown, callersEngine: string, callersHash: string | null): Doubt | null {
    return this.#write(() => this.#verifier!.rehearse(command, callersEngine, callersHash));
  }

  get lastOutcome(): CallOutcome | null {
    return this.#verifier?.lastOutcome ?? null;
  }

  /** Makes the file ready for writes, and lets it be sealed at its close. */
  adopt(): void {
    this.#write(() => undefined);
  }

  *save(): Generator<Uint8Array, void, undefined> {
    const checkpoint = this.#write(() => this.#writer.prepare("PRAGMA wal_checkpoint(PASSIVE)").get<Checkpoint>()!);
    const view = this.#openView();
    try {
      yield* readPages(view, this.#descriptor, `${this.#path}-wal`, checkpoint);
    } finally {
      this.#closeView(view);
    }
  }

  /** Hashes the data as they are now. */
  digest(): Promise<string> {
    // Only in WAL mode does a view let commands go on.
    this.adopt();
    const view = this.#openView();
    const digest = digestOf(view).finally(() => this.#closeView(view));
    // The caller gets the error.
    const ended = digest.catch(() => undefined).finally(() => this.#digests.delete(ended));
    this.#digests.add(ended);
    return digest;
  }

  async awaitDigests(): Promise<void> {
    await Promise.all(this.#digests);
  }

  /** Closing deletes the WAL, but would hide a failed checkpoint. */
  emptyWal(): void {
    this.#executor?.settle();
    this.#closeOthers();
    const busy = valueOf(this.#writer, "PRAGMA wal_checkpoint(TRUNCATE)");
    if (busy !== 0) throw new Error(`another connection of this process reads ${this.#path}. Close it`);
  }

  /** Its data are wrong, or cannot be verified. Without a seal, the next start doubts them too. */
  condemn(): void {
    this.hasChanged = true;
    removeSeal(this.#path);
  }

  /** Only `close` may follow. */
  seal(isSuspect: boolean): void {
    if (this.hasChanged || !this.#needsSeal || this.position === "" || this.#noteForeignWrite()) return;
    this.emptyWal();
    writeSeal(this.#path, {
      position: this.position,
      checksum: checksumOf(this.#descriptor),
      note: this.suspicions.toNote(isSuspect),
      engine: ownEngine(),
    });
  }

  close(): void {
    this.#closeOthers();
    this.#writer.close();
    closeSync(this.#descriptor);
  }

  /** Takes the lock, and reads the position. Returns whether the file differs from its seal. */
  #inspect(): boolean {
    const seal = readSeal(this.#path);
    const hadWal = existsSync(`${this.#path}-wal`);
    try {
      if (valueOf(this.#writer, "SELECT 1 FROM sqlite_schema WHERE name = 'quorate_position'") !== undefined)
        this.position = String(valueOf(this.#writer, "SELECT position FROM quorate_position ORDER BY rowid") ?? "");
    } catch (error) {
      const code = primaryCodeOf(error);
      if (seal !== null && (code === RESULT.corrupt || code === RESULT.notADatabase)) return true;
      throw error;
    }
    this.#dataVersion = this.#readDataVersion();
    this.#needsSeal = seal === null;
    const isFromOtherEngine = isFromOtherVersion(this.#descriptor) || (seal?.engine || ownEngine()) !== ownEngine();
    if (this.position !== "" && isFromOtherEngine) this.suspicions.raise({ kind: "other-engine" });
    if (seal?.position !== this.position) {
      // A replica leaves a seal if it closes, and a WAL if it is killed.
      const isTouched = !hadWal && valueOf(this.#writer, "PRAGMA journal_mode") === "wal";
      const note = isTouched ? NOTE.touched : NOTE.doubted;
      this.suspicions.restore(this.position === "" ? NOTE.unaudited : note, this.#path);
      return false;
    }
    this.suspicions.restore(seal.note ?? NOTE.none, this.#path);
    const walBytes = statSync(`${this.#path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
    return walBytes > 0 || seal.checksum !== checksumOf(this.#descriptor);
  }

  #write<T>(run: (executor: Executor) => T): T {
    return this.#useWriter((executor) => {
      executor.settle();
      return run(executor);
    });
  }

  /** A draft may still be open. After an error, the file gets no seal: its disk may be full. */
  #useWriter<T>(run: (executor: Executor) => T): T {
    this.#needsSeal = false;
    if (this.#noteForeignWrite())
      throw new Error(`another connection has written to ${this.#path}. Start the replica again to rebuild it`);
    try {
      const result = run((this.#executor ??= this.#beginWriting()));
      this.#needsSeal = true;
      return result;
    } finally {
      this.#dataVersion = this.#readDataVersion();
    }
  }

  /** The lock does not keep out the connections of this process. A seal that cannot match makes the next start rebuild. */
  #noteForeignWrite(): boolean {
    if (this.#readDataVersion() === this.#dataVersion) return false;
    writeSeal(this.#path, { position: this.position, checksum: "another connection has written" });
    return true;
  }

  #readDataVersion(): unknown {
    this.#dataVersionQuery ??= this.#writer.prepare("PRAGMA data_version");
    return this.#dataVersionQuery.get()!["data_version"];
  }

  #beginWriting(): Executor {
    removeSeal(this.#path);
    const mode = valueOf(this.#writer, "PRAGMA journal_mode = WAL");
    if (mode !== "wal") throw new Error(`SQLite cannot keep a WAL for ${this.#path}. Use a local file system`);
    this.#writer.exec("PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 8000000");
    if (isFromOtherVersion(this.#descriptor)) recordVersion(this.#writer);
    const native = openConnection(":memory:");
    this.#others.add(native);
    const executor = new Executor(this.#writer, native, this.#slow);
    this.#verifier = new Verifier(this.#writer, executor, () => this.position);
    return executor;
  }

  #connectReader(): Connection {
    // A connection that is opened as read-only would weaken the lock.
    const reader = connectTo(this.#path);
    this.#others.add(reader);
    reader.exec("PRAGMA query_only = ON");
    return reader;
  }

  #openView(): Connection {
    const view = this.#connectReader();
    view.exec("BEGIN; SELECT count(*) FROM sqlite_schema");
    // Each commit would sort the whole WAL, only to find that the view prevents its checkpoint.
    if (this.#viewCount++ === 0) this.#writer.exec("PRAGMA wal_autocheckpoint = 0");
    return view;
  }

  #closeView(view: Connection): void {
    if (!this.#others.delete(view)) return;
    view.close();
    if (--this.#viewCount === 0) this.#writer.exec("PRAGMA wal_autocheckpoint = 1000");
  }

  #closeOthers(): void {
    for (const connection of this.#others) connection.close();
    this.#others.clear();
  }
}

/** With this VFS, the first read locks the file against other processes, but not against the connections of this one. */
function connectTo(path: string): Connection {
  return openConnection(process.platform === "win32" ? path : `${pathToFileURL(path).href}?vfs=unix-excl`);
}
