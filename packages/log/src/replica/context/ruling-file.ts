import { type Clock, crc32c, type QuorateError } from "@quorate/base";
import type { Disk, Done } from "../../disk/disk.ts";
import { runInOrder } from "../../disk/in-turn.ts";
import { readWholeFile, replaceFile } from "../../disk/whole-file.ts";
import { logCorrupt, logNewer } from "../../errors.ts";
import type { Ruling } from "../../transport/fault-messages.ts";

/** Two copies, so that a node keeps its promises if one is damaged. The first is written first. */
export const RULING_FILES = ["rulings", "rulings.copy"] as const;
const FORMAT_VERSION = 1;
const FILE_BYTES_MAX = 64 << 20;
const RETRY_MS = 1_000;
const NONE: readonly Ruling[] = [];

/** Rulings by group. */
type Rulings = ReadonlyMap<number, readonly Ruling[]>;

/** The rulings in a data folder. `durable` are those that both copies have. */
export interface StoredRulings {
  readonly latest: Rulings;
  readonly durable: Rulings;
}

/**
 * Stores the rulings of all groups of a node (rule 28). The files exist only once a step has failed.
 * They are not part of the log.
 */
export class RulingFile {
  readonly #disk: Disk;
  readonly #clock: Clock;
  #latest: Rulings;
  #durable: Rulings;
  #isWriting = false;
  #cancelRetry: () => void = () => undefined;
  #onClosed: (() => void) | null = null;
  /** Called for each group whose rulings have become durable. */
  onDurable: (group: number) => void = () => undefined;
  /** Why the last write failed; null if it succeeded. It is retried. */
  error: QuorateError | null = null;

  constructor(disk: Disk, clock: Clock, { latest, durable }: StoredRulings) {
    this.#disk = disk;
    this.#clock = clock;
    this.#latest = latest;
    this.#durable = durable;
    this.#write();
  }

  /** The rulings that bind this node, durable or not. */
  latest(group: number): readonly Ruling[] {
    return this.#latest.get(group) ?? NONE;
  }

  /** The rulings that peers may hear of, and that this node may act on. */
  durable(group: number): readonly Ruling[] {
    return this.#durable.get(group) ?? NONE;
  }

  set(group: number, rulings: readonly Ruling[]): void {
    this.#latest = new Map(this.#latest).set(group, rulings);
    this.#write();
  }

  /** Calls `done` once no write is in progress. */
  close(done: () => void): void {
    this.#cancelRetry();
    this.#onClosed = done;
    if (!this.#isWriting) done();
  }

  #write(): void {
    if (this.#isWriting || this.#onClosed !== null || this.#latest === this.#durable) return;
    this.#cancelRetry();
    this.#isWriting = true;
    const rulings = this.#latest;
    const bytes = encodeRulings(rulings);
    runInOrder(
      RULING_FILES,
      (path, next) => replaceFile(this.#disk, path, bytes, next),
      (error) => {
        this.#isWriting = false;
        this.error = error;
        if (this.#onClosed !== null) return this.#onClosed();
        if (error !== null) {
          this.#cancelRetry = this.#clock.after(RETRY_MS, () => this.#write());
          return;
        }
        const before = this.#durable;
        this.#durable = rulings;
        for (const [group, ofGroup] of rulings) if (before.get(group) !== ofGroup) this.onDurable(group);
        this.#write();
      },
    );
  }
}

/** Reads the rulings of a data folder. Errors: `LOG_CORRUPT` if both copies are damaged, `LOG_NEWER`, `LOG_FAILED`. */
export function readRulings(disk: Disk, done: Done<StoredRulings>): void {
  const none: Rulings = new Map();
  disk.list("", (listError, names) => {
    if (listError !== null) return done(listError, undefined as never);
    const texts = new Map<string, string>();
    const readCopy = (path: string, next: Done): void =>
      readWholeFile(disk, path, FILE_BYTES_MAX, (error, bytes) => {
        if (error !== null) return next(error.code === "LOG_CORRUPT" ? null : error, undefined);
        const [head = "", body = "", checksum] = new TextDecoder().decode(bytes).split("\n");
        if (checksum !== checksumOf(head, body)) return next(null, undefined);
        const version = Number(head.split(" ").at(-1));
        texts.set(path, body);
        next(version === FORMAT_VERSION ? null : logNewer(path, version, FORMAT_VERSION), undefined);
      });
    const paths = RULING_FILES.filter((path) => names.includes(path));
    runInOrder(paths, readCopy, (error) => {
      if (error !== null) return done(error, undefined as never);
      const [first, copy] = RULING_FILES.map((path) => texts.get(path));
      const text = first ?? copy;
      // If the second copy was never written, no peer has heard of a ruling.
      if (text === undefined && paths.includes(RULING_FILES[1]))
        return done(logCorrupt(RULING_FILES[0], 0, "both copies of the file are damaged"), undefined as never);
      const latest: Rulings = text === undefined ? none : new Map(JSON.parse(text) as [number, Ruling[]][]);
      done(null, { latest, durable: first === copy ? latest : none });
    });
  });
}

function encodeRulings(rulings: Rulings): Uint8Array {
  const head = `quorate rulings ${FORMAT_VERSION}`;
  const body = JSON.stringify([...rulings]);
  return new TextEncoder().encode(`${head}\n${body}\n${checksumOf(head, body)}\n`);
}

function checksumOf(head: string, body: string): string {
  return crc32c(new TextEncoder().encode(`${head}\n${body}\n`))
    .toString(16)
    .padStart(8, "0");
}
