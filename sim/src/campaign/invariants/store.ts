import { KV_NAME, kvMachine, type KvShape } from "@quorate/kv";
import { type BatchCommand, type Composite, DATE_MACHINE, type Reply } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { PlainStore } from "../ghost/plain-store.ts";
import { BEFORE_COMMANDS, type GhostSessions } from "../ghost/sessions.ts";
import type { SettledRequest } from "../ghost/step-outcomes.ts";
import { commandsOf } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";
import { WatchChecker, type WatchSelection } from "./watch.ts";

type StatusAnswer = Extract<KvShape["answer"], { readonly kind: "status" }>;

const ALL_KEYS = { kind: "prefix", from: "", end: "" } as const;

const { command: commandCodec, result: resultCodec, query: queryCodec, answer: answerCodec } = kvMachine().codecs;

/**
 * Checks the results of the key-value store (D6), what clients read from it (J6), and the changes
 * that watches deliver (J4). All of them must match `PlainStore`, a simple store that executes the
 * same commands.
 */
export class StoreChecker extends Checker {
  readonly #sessions: GhostSessions;
  readonly #store = new PlainStore();
  /** For each lock: the highest fencing token with which a transaction has written. */
  readonly #highestTokens = new Map<string, number>();
  #appliedTo = 0;
  /** The revision after the last applied slot. */
  #revision = 0;
  /** The versions in force after the last applied slot, by machine. */
  readonly #versions = new Map<string, number>();
  /** The last revision when the healed cluster had settled; 0 before. */
  #settledRevision = 0;

  constructor(sessions: GhostSessions, ...base: ConstructorParameters<typeof Checker>) {
    super(...base);
    this.#sessions = sessions;
  }

  override applied(node: number, entry: Entry, tookEffect: boolean, composite: Composite): void {
    if (entry.slot <= this.#appliedTo) return;
    this.#appliedTo = entry.slot;
    const revisionBefore = this.#revision;
    this.#revision = composite.revision;
    const upgradeCount = this.#countUpgrades(composite);
    if (!tookEffect || entry.kind !== "batch") return;
    const { logTimeMs } = composite;
    // Keys whose session has expired, and then expired keys, are deleted before the first command of
    // the batch. These deletions have the first revision after the upgrades of the batch.
    const expiryRevision = revisionBefore + upgradeCount + 1;
    this.#store.endSessions(this.#sessions.endedBy(BEFORE_COMMANDS), expiryRevision);
    this.#store.deleteExpired(logTimeMs, expiryRevision, composite.limits[EXPIRIES_LIMIT]);
    let revision = revisionBefore;
    const outcomes = this.ghost.outcomes.all;
    for (const [index, command] of commandsOf(entry.bytes).entries()) {
      const settled = outcomes[index]!;
      if (settled.isNew) revision = settled.settlement.revision;
      this.#checkResult(`slot ${entry.slot}, at node ${node}`, index, command, settled, logTimeMs);
      this.#store.endSessions(this.#sessions.endedBy(index), revision);
      // The leader's date is followed by another clock step, which deletes keys that the first has left.
      if (command.machine === DATE_MACHINE && command.request.session === 0)
        this.#store.deleteExpired(logTimeMs, revision + 1, composite.limits[EXPIRIES_LIMIT]);
    }
  }

  /** Returns how many revisions the last batch used to bring new versions into force. */
  #countUpgrades({ versions }: Composite): number {
    let count = 0;
    for (const [name, version] of versions) {
      // A machine that joins the log takes no revision.
      count += version - (this.#versions.get(name) ?? version);
      this.#versions.set(name, version);
    }
    return count;
  }

  #checkResult(
    where: string,
    index: number,
    sent: BatchCommand,
    { settlement, isNew }: SettledRequest,
    logTimeMs: number,
  ): void {
    if (sent.machine !== KV_NAME || !isNew || settlement.error !== "") return;
    const { revision } = settlement;
    const { session } = sent.request;
    const lives = (id: number): boolean => this.#sessions.livedAt(id, index);
    const actual = resultCodec.decode(settlement.bytes);
    const command = commandCodec.decode(sent.command);
    // Before the command, the expired keys that it concerns are deleted in a step of its own.
    this.#store.deleteExpiredFor(command, logTimeMs, revision - 1);
    // A command whose result is too large changes nothing. The simple store has no limit for
    // results, so it must not apply the command.
    if (actual.kind === "refused" && actual.code === "RESULT_TOO_LARGE") return;
    const expected = this.#store.apply(command, { revision, logTimeMs, session, lives, actual });
    this.#checkFence(where, command, actual);
    if (sameBytes(resultCodec.encode(expected), settlement.bytes)) return;
    const comparison = `the store returned ${show(actual)}, but ${show(expected)} is correct`;
    this.report("D6", `in ${where}, command ${session}:${sent.request.number}, revision ${revision}: ${comparison}`);
  }

  /**
   * Checks I2 for transactions that require a lock: no transaction succeeds with a lower fencing
   * token than an earlier one.
   */
  #checkFence(
    where: string,
    command: ReturnType<typeof commandCodec.decode>,
    actual: ReturnType<typeof resultCodec.decode>,
  ): void {
    if (command.kind !== "transaction" || actual.kind !== "transaction" || !actual.succeeded) return;
    for (const compare of command.when) {
      if (compare.kind !== "lockHeld") continue;
      const { lock, token } = compare;
      const highest = this.#highestTokens.get(lock) ?? 0;
      if (token < highest)
        this.report(
          "I2",
          `in ${where}, a write under token ${token} of lock ${lock} succeeds after one under token ${highest}`,
        );
      this.#highestTokens.set(lock, Math.max(token, highest));
    }
  }

  /**
   * Checks that the answer to a client's query shows the keys as they were at the revision of the
   * answer (J6).
   */
  queryAnswered(who: string, query: Uint8Array, { revision, bytes }: Reply): void {
    const actual = answerCodec.decode(bytes);
    const expected =
      actual.kind === "status"
        ? this.#expectedStatus(actual, revision)
        : this.#store.query(limitedToPage(query, actual), revision);
    if (expected === null || actual.kind === "refused" || sameBytes(answerCodec.encode(expected), bytes)) return;
    const comparison = `${show(actual)} at revision ${revision}, but ${show(expected)} is correct`;
    this.report("J6", `${who} queried ${show(queryCodec.decode(query))} and received ${comparison}`);
  }

  /**
   * Returns the correct status of the store: the number of keys, and the last revision that changed
   * a key. The limits and sizes are not checked, so they are copied from the actual answer.
   */
  #expectedStatus(actual: StatusAnswer, revision: number): StatusAnswer {
    const { all } = this.#store.changes;
    const lastRevision = all[this.#store.changes.indexAfter(revision) - 1]?.revision ?? 0;
    return { ...actual, keys: this.#store.keysAt(revision, ALL_KEYS).length, lastRevision };
  }

  override calmed(): void {
    this.#settledRevision = this.#revision;
  }

  /**
   * Checks that a watch has continued after the faults. Must be called at the end of the calm phase.
   */
  checkContinued(watch: WatchChecker): void {
    watch.checkDeliveredTo(this.#settledRevision);
  }

  /**
   * Creates the checker of a new watch.
   *
   * @param who - name of the watch for reports.
   * @param deliveredTo - the watch must deliver every change above this revision.
   * @param selection - the options of the watch. The default is all keys.
   */
  createWatchChecker(who: string, deliveredTo: number, selection: WatchSelection = {}): WatchChecker {
    return new WatchChecker(this.report, this.#store, who, deliveredTo, selection);
  }
}

/**
 * Decodes a query. If the store returned only a part of a range, the limit is set to the length of
 * that part, so that the simple store returns the same part.
 */
function limitedToPage(query: Uint8Array, answer: KvShape["answer"]): KvShape["query"] {
  const asked = queryCodec.decode(query);
  return asked.kind === "range" && answer.kind === "range" && answer.next !== ""
    ? { ...asked, limit: answer.count }
    : asked;
}

/** Name of the limit for the number of expired keys that one clock step deletes. */
const EXPIRIES_LIMIT = `${KV_NAME}.expiriesMax`;

function sameBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, index) => byte === other[index]);
}

function show(message: object): string {
  return JSON.stringify(message, (_key, value: unknown) =>
    value instanceof Uint8Array ? new TextDecoder().decode(value.subarray(0, 40)) : value,
  );
}
