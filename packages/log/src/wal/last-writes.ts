import { must } from "@quorate/paxos";
import { BLOCK_BYTES, SECTOR_BYTES } from "../disk/sector.ts";
import type { GroupSummary } from "./group-summary.ts";
import { type LastWrite, type Witness, WITNESS_HEAD_BYTES, WITNESS_LINE_BYTES } from "./witness.ts";

const BLOCK_SECTORS = BLOCK_BYTES / SECTOR_BYTES;
/** With up to this many groups, each witness covers damage of any length. */
const LINES_MIN = 8;
/** Witnesses that list all groups may take this share of the log. */
const FULL_LIST_SHARE = 1 / 64;

interface Link {
  readonly group: number;
  sector: number;
  summary: GroupSummary;
  older: Link | null;
  newer: Link | null;
}

/**
 * Tracks the last durable record of each group, and makes witnesses from them (rule 59). The groups form an LRU list, so
 * that idle ones add nothing to the cost of a write.
 */
export class LastWrites {
  readonly #links = new Map<number, Link>();
  #newest: Link | null = null;
  /** Every record from this sector on was noted. */
  readonly #knownFrom: number;
  /** Where the units with the last witness, the one before it, and the last full one begin. */
  #lastAt = 0;
  #beforeLastAt = 0;
  #fullAt = 0;

  constructor(knownFrom: number) {
    this.#knownFrom = knownFrom;
  }

  get newest(): LastWrite | null {
    return this.#newest;
  }

  /** Must be called for each durable record except witnesses, in log order. */
  note(group: number, sector: number, summary: GroupSummary): void {
    let link = this.#links.get(group);
    if (link === undefined) {
      link = { group, sector, summary, older: null, newer: null };
      this.#links.set(group, link);
    }
    link.sector = sector;
    link.summary = summary;
    if (link === this.#newest) return;
    if (link.older !== null) link.older.newer = link.newer;
    if (link.newer !== null) link.newer.older = link.older;
    if (this.#newest !== null) this.#newest.newer = link;
    link.older = this.#newest;
    link.newer = null;
    this.#newest = link;
  }

  /**
   * Returns the witness for the unit that begins at `sector`; `null` if its block has one, or none fits in `bytesMax`.
   * Disks lose whole blocks, so the first unit behind the damage is the first of its block.
   */
  takeWitness(sector: number, bytesMax: number): Witness | null {
    const linesMax = Math.floor((bytesMax - WITNESS_HEAD_BYTES) / WITNESS_LINE_BYTES);
    const isDue = Math.floor(sector / BLOCK_SECTORS) > Math.floor(this.#lastAt / BLOCK_SECTORS);
    if (!isDue || linesMax < 1 || this.#newest === null) return null;
    must(this.#newest.sector < sector, "a witness describes only the units before its own");
    const listsAll = this.#links.size * WITNESS_LINE_BYTES <= (sector - this.#fullAt) * SECTOR_BYTES * FULL_LIST_SHARE;
    const writes: LastWrite[] = [];
    let link: Link | null = this.#newest;
    while (link !== null && writes.length < linesMax) {
      // A bad block may take the last witness, and with it the end of a unit that began in an earlier block.
      const isNeeded = link.sector >= this.#beforeLastAt;
      if (!isNeeded && !listsAll && writes.length >= LINES_MIN) break;
      writes.push({ group: link.group, sector: link.sector, summary: link.summary });
      link = link.older;
    }
    if (listsAll) this.#fullAt = sector;
    // If the unit lacks room for a needed line, the next one has a witness too.
    if (link === null || link.sector < this.#beforeLastAt || writes.length >= LINES_MIN) {
      this.#beforeLastAt = this.#lastAt;
      this.#lastAt = sector;
    }
    return { fromSector: link === null ? this.#knownFrom : link.sector + 1, writes };
  }
}
