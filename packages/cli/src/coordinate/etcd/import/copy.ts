import { setTimeout as delay } from "node:timers/promises";
import { QuorateError } from "@quorate/base";
import { type ImportedSpan, NO_LEASE } from "@quorate/kv";
import { KeyProgress } from "../../../shared/progress.ts";
import { Capacity } from "./capacity.ts";
import {
  type Inventory,
  isCurrent,
  isImported,
  type Key,
  listExtra,
  listLeasedToCreate,
  listMissing,
  nameKeys,
  summarize,
} from "./inventory.ts";
import { Leases } from "./leases.ts";
import type { Change, Source } from "./source.ts";
import type { Target, Write } from "./target.ts";

/** etcd's shortest TTL is 2 s. */
const LEASE_ROUND_MS = 250;
/** etcd may go on for other keys, and tell its watchers of revisions that the import has not seen. */
const LATE_REVISIONS = 500_000;
const POLL_MS = 100;
const POLLS_PER_PING = 10;

export interface CopyReport {
  /** That of etcd whose keys the target has. */
  revision: number;
  keys: number;
  leases: number;
  leasedKeys: number;
  /** The keys that were left out, because their leases ended during the copy. */
  expiredKeys: number;
  deletedKeys: number;
  /** The keys that another client of the target had written: those that were overwritten, and those that etcd lacks. */
  replacedKeys: number;
  otherKeys: number;
  /** Whether a client of etcd had changed the keys again at the end. */
  hasChanged: boolean;
}

export interface CopyOptions {
  /** Whether to replace the keys that another client of the target has written. */
  readonly overwrites: boolean;
  /** Whether to delete the keys that etcd lacks, even if no import has written them. */
  readonly deletesOthers: boolean;
  /** If present, the copy follows etcd's changes until this aborts. */
  readonly followsUntil?: AbortSignal | undefined;
  readonly say: (message: string) => void;
}

/** Makes the keys of the target equal to those of the source, and compares them. It writes nothing before all are checked. */
export class EtcdCopy {
  readonly #source: Source;
  readonly #target: Target;
  readonly #options: CopyOptions;
  readonly #leases: Leases;
  /** The keys of the source at `#revision`. */
  readonly #wanted: Inventory = new Map();
  /** The keys that the target had from other clients when the copy began, and that etcd lacked. */
  #otherKeys: ReadonlySet<string> = new Set();
  #revision = 0;
  #deletedCount = 0;
  #replacedCount = 0;
  #isFollowing = false;
  #isTaking = false;
  /** From then on, the holders renew their leases at the target, or revoke them. */
  #hasSwitched = false;

  constructor(source: Source, target: Target, options: CopyOptions) {
    this.#source = source;
    this.#target = target;
    this.#options = options;
    this.#leases = new Leases(source, target);
  }

  async run(): Promise<CopyReport> {
    const ended = new AbortController();
    const [renewing, copying] = [this.#renewLeases(ended.signal), this.#copy(ended.signal)];
    try {
      return await Promise.race([copying, renewing.then(() => copying)]);
    } finally {
      ended.abort();
      await Promise.allSettled([renewing, copying]);
    }
  }

  async #renewLeases(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted && !this.#hasSwitched; await delay(LEASE_ROUND_MS))
      await this.#leases.renewDue(this.#isFollowing);
  }

  async #copy(signal: AbortSignal): Promise<CopyReport> {
    const { followsUntil, say } = this.#options;
    this.#revision = await this.#source.readRevision();
    await this.#check();
    const present = await this.#target.takeInventory(await this.#target.readRevision());
    const spans = await this.#target.readImports();
    const replaced = listMissing(this.#wanted, present).filter(
      (name) => present.has(name) && !isImported(present.get(name)!.modRevision, spans),
    );
    this.#requireOverwrite(replaced);
    this.#replacedCount = replaced.length;
    await this.#target.continueAbove(this.#revision);
    await this.#reconcile(present, spans, signal);
    if (followsUntil !== undefined) await this.#follow(followsUntil, signal);
    await this.#target.continueAbove(this.#revision + LATE_REVISIONS);
    await this.#leases.renewAll();
    this.#hasSwitched = true;
    const revision = await this.#target.readRevision();
    if (followsUntil !== undefined)
      say(`Quorate has all changes up to revision ${this.#revision} of etcd. Start the clients on Quorate now`);
    return this.#compare(revision, followsUntil !== undefined);
  }

  async #check(): Promise<void> {
    const capacity = new Capacity();
    for await (const page of this.#source.scan(this.#revision)) {
      capacity.add(page);
      for (const key of page) this.#wanted.set(key.name, summarize(key));
    }
    capacity.require();
  }

  #requireOverwrite(replaced: readonly string[]): void {
    if (replaced.length === 0 || this.#options.overwrites) return;
    const message = `Quorate has ${nameKeys(replaced)} from other clients, and etcd has another value or lease. To replace them, add --overwrite`;
    throw new QuorateError("REFUSED", message, { outcome: "not-applied" });
  }

  async #reconcile(present: Inventory, spans: readonly ImportedSpan[], signal: AbortSignal): Promise<void> {
    const [target, wanted] = [this.#target, this.#wanted];
    const { imported, others } = listExtra(wanted, present, spans);
    const deleted = this.#options.deletesOthers ? [...imported, ...others] : imported;
    this.#deletedCount = deleted.length;
    this.#otherKeys = new Set(this.#options.deletesOthers ? [] : others);
    const leased = new Map<string, Key | null>(listLeasedToCreate(wanted, present).map((name) => [name, null]));
    await target.write([...deleted, ...[...leased.keys()].filter((name) => present.has(name))].map(toDelete));
    // The keys that stay must not expire meanwhile.
    await this.#leases.copy([...wanted].filter(([name]) => !leased.has(name)).flatMap(([, key]) => leaseOf(key)));
    const progress = new KeyProgress("copied");
    try {
      let count = 0;
      for await (const page of this.#source.scan(this.#revision)) {
        signal.throwIfAborted();
        for (const key of page) if (leased.has(key.name)) leased.set(key.name, key);
        await target.write(
          page.filter(({ name, lease }) => lease === NO_LEASE && !isCurrent(present.get(name), wanted.get(name)!)),
        );
        progress.show((count += page.length) / wanted.size, count);
      }
    } finally {
      progress.end();
    }
    await this.#apply(
      [...leased.values()].map((key) => ({ ...key!, modRevision: key!.createRevision, kind: "create" })),
    );
  }

  async #follow(until: AbortSignal, signal: AbortSignal): Promise<void> {
    const ended = new AbortController();
    const end = (): void => ended.abort();
    signal.addEventListener("abort", end);
    signal.throwIfAborted();
    this.#isFollowing = true;
    const [applying, waiting] = [this.#applyChanges(ended.signal), this.#awaitSwitch(until, ended.signal)];
    await Promise.allSettled([applying.finally(end), waiting.finally(end)]);
    const [, revision] = await Promise.all([applying, waiting]);
    signal.throwIfAborted();
    // The last change of these keys may be long compacted.
    this.#revision = Math.max(this.#revision, revision);
    this.#isFollowing = false;
  }

  async #applyChanges(signal: AbortSignal): Promise<void> {
    for await (const changes of this.#source.watch(this.#revision, signal)) await this.#take(changes);
  }

  /** Returns the revision of etcd after `until` has aborted, once the target has caught up with it. */
  async #awaitSwitch(until: AbortSignal, signal: AbortSignal): Promise<number> {
    const isWaiting = (): boolean => !until.aborted && !signal.aborted;
    await this.#catchUp(signal);
    const advice = "Stop the clients that write to etcd, and then press Ctrl-C here";
    if (isWaiting()) this.#options.say(`${this.#wanted.size} keys are copied, and etcd's changes follow. ${advice}`);
    // A silent watch does not show that its connection is lost.
    for (let round = 1; isWaiting(); await delay(POLL_MS))
      if (round++ % POLLS_PER_PING === 0) await this.#source.readRevision();
    return this.#catchUp(signal);
  }

  /** Returns etcd's present revision, once the target has all changes up to it. */
  async #catchUp(signal: AbortSignal): Promise<number> {
    const revision = await this.#source.readRevision();
    const isAt = (taken: number): boolean => this.#revision === taken && !this.#isTaking;
    while (!signal.aborted && this.#revision < revision) {
      const before = this.#revision;
      await delay(POLL_MS);
      // etcd reads all keys for this question, so it is not asked while changes arrive.
      if (isAt(before) && (await this.#source.isUnchanged(before, this.#wanted.size, revision)) && isAt(before)) break;
    }
    return revision;
  }

  async #take(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return;
    new Capacity().add(changes).require();
    this.#requireOverwrite(changes.map(({ name }) => name).filter((name) => this.#otherKeys.has(name)));
    const revision = changes.at(-1)!.modRevision;
    this.#isTaking = true;
    await this.#target.continueAbove(revision);
    await this.#apply(changes);
    for (const change of changes)
      if (change.kind === "delete") this.#wanted.delete(change.name);
      else this.#wanted.set(change.name, summarize(change));
    this.#revision = revision;
    this.#isTaking = false;
  }

  /** Several revisions share a command, unless they change the same key, or create keys for different leases. */
  async #apply(changes: readonly Change[]): Promise<void> {
    await this.#leases.copy(changes.flatMap(leaseOf));
    const batch = new Map<string, Write>();
    let created: Change | undefined;
    for (const change of changes) {
      const { kind, name, lease, modRevision } = change;
      const contends = kind === "create" && lease !== NO_LEASE;
      const mustFollow =
        contends && created !== undefined && created.lease !== lease && created.modRevision < modRevision;
      if (batch.has(name) || mustFollow) {
        await this.#target.write([...batch.values()]);
        batch.clear();
        created = undefined;
      }
      if (contends) created = change;
      batch.set(name, kind === "delete" || this.#hasEnded(lease) ? toDelete(name) : change);
    }
    await this.#target.write([...batch.values()]);
  }

  #hasEnded(lease: string): boolean {
    return lease !== NO_LEASE && !this.#leases.has(lease);
  }

  /** @param rereads - whether `#wanted` comes from events, which the comparison must not trust. */
  async #compare(targetRevision: number, rereads: boolean): Promise<CopyReport> {
    const [wanted, revision] = [this.#wanted, this.#revision];
    if (rereads) {
      wanted.clear();
      for await (const page of this.#source.scan(revision))
        for (const key of page) wanted.set(key.name, summarize(key));
    }
    const allCount = wanted.size;
    const present = await this.#target.takeInventory(targetRevision);
    const missing = listMissing(wanted, present).filter((name) => !this.#hasEnded(wanted.get(name)!.lease));
    const { imported, others } = listExtra(wanted, present, await this.#target.readImports());
    const wrong = [...missing, ...imported, ...(this.#options.deletesOthers ? others : [])];
    if (wrong.length > 0) {
      const message = `Quorate differs from revision ${revision} of etcd in ${nameKeys(wrong)}. Stop the other clients that write these keys`;
      throw new QuorateError("TOO_STALE", message, { outcome: "not-applied" });
    }
    if (others.length > 0)
      this.#options.say(
        `${others.length} other keys stay, which etcd lacks and no import of it has written: ${nameKeys(others)}. To delete them, add --delete-others`,
      );
    const copied = [...wanted.values()].filter(({ lease }) => !this.#hasEnded(lease));
    const leases = copied.flatMap(leaseOf);
    return {
      revision,
      keys: copied.length,
      leases: new Set(leases).size,
      leasedKeys: leases.length,
      expiredKeys: allCount - copied.length,
      deletedKeys: this.#deletedCount,
      replacedKeys: this.#replacedCount,
      otherKeys: others.length,
      hasChanged: await this.#source.hasBeenWritten(revision, wanted),
    };
  }
}

function leaseOf({ lease }: Pick<Key, "lease">): readonly string[] {
  return lease === NO_LEASE ? [] : [lease];
}

function toDelete(name: string): Write {
  return { name, value: null, lease: NO_LEASE };
}
