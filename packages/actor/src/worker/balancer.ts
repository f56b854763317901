import { chooseWorker } from "../rendezvous.ts";
import type { WorkerParts } from "./context.ts";
import type { AnnouncedWorker } from "./handover.ts";
import type { Mailbox } from "./mailbox.ts";
import { mayTryAgain } from "./ownership.ts";

const ROUNDS_PER_LEASE = 2;
const SHARE_PER_ROUND = 0.05;
const MOVES_PER_ROUND_MAX = 250;
/** Hashing many keys for many workers at once would stall the calls. */
const HASHES_PER_ROUND_MAX = 50_000;

/** Reads which workers serve one kind of actor, and paces the handovers to them (actor rule 7). */
export class Balancer {
  readonly #parts: WorkerParts;
  readonly #actor: string;
  #workers: ReadonlyMap<string, AnnouncedWorker> = new Map();
  /** Valid until the workers change. */
  #homes = new WeakMap<Mailbox, AnnouncedWorker>();
  #readAtMs = -Infinity;
  #dueMs = -Infinity;

  constructor(parts: WorkerParts, actor: string) {
    this.#parts = parts;
    this.#actor = actor;
  }

  /** Runs a round, if one is due. */
  async balance(all: readonly Mailbox[]): Promise<void> {
    const { clock, closing, leaseMs, url } = this.#parts;
    if (clock.nowMs() < this.#dueMs) return;
    const mailboxes = all.filter(({ actor }) => actor === this.#actor);
    if (mailboxes.length === 0) return;
    this.#dueMs = Infinity;
    try {
      await this.#readWorkers();
      // Without its own announcement, this worker would hand over actors that must soon come back.
      if (!closing.aborted && this.#workers.has(url)) this.#handOverSome(mailboxes);
    } catch (error) {
      // During an outage, the actors stay where they are.
      if (!closing.aborted && !mayTryAgain(error)) throw error;
    } finally {
      this.#dueMs = clock.nowMs() + leaseMs / ROUNDS_PER_LEASE;
    }
  }

  async #readWorkers(): Promise<void> {
    const { clock, closing } = this.#parts;
    const beganMs = clock.nowMs();
    const workers = new Map<string, AnnouncedWorker>();
    for (const [url, revision] of await this.#parts.readWorkers(this.#actor, closing)) {
      const known = this.#workers.get(url);
      if (known?.revision === revision) workers.set(url, known);
      else workers.set(url, { url, revision, absentAtMs: this.#readAtMs, seenAtMs: clock.nowMs() });
    }
    const hasNew = [...workers].some(([url, worker]) => worker !== this.#workers.get(url));
    if (hasNew || workers.size !== this.#workers.size) this.#homes = new WeakMap();
    this.#workers = workers;
    this.#readAtMs = beganMs;
  }

  #handOverSome(mailboxes: readonly Mailbox[]): void {
    const urls = [...this.#workers.keys()].sort();
    let movesLeft = Math.min(MOVES_PER_ROUND_MAX, Math.ceil(mailboxes.length * SHARE_PER_ROUND));
    let hashesLeft = HASHES_PER_ROUND_MAX;
    for (const mailbox of mailboxes) {
      let home = this.#homes.get(mailbox);
      if (home === undefined) {
        if (hashesLeft <= 0) continue;
        hashesLeft -= urls.length;
        home = this.#workers.get(chooseWorker(urls, mailbox.key)!)!;
        this.#homes.set(mailbox, home);
        mailbox.noteHome(home.url);
      }
      if (movesLeft > 0 && mailbox.handOverSoon(home)) movesLeft--;
    }
  }
}
