/** Makes the requests for keys, and judges them at the end, when the timeline has all revisions. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import type { Leases, Period } from "./leases.ts";
import { type Certainty, COMPACTED, DENIED, FUTURE, NO_LEASE, PlainRequest } from "./plain-etcd.ts";
import type { State, Timeline } from "./timeline.ts";
import { UNKNOWN, type Wire } from "./wire.ts";

const METHODS = { request_range: "Range", request_put: "Put", request_delete_range: "DeleteRange", request_txn: "Txn" };

/** A request as the model needs it. Its period has no end while it may still take effect. */
export interface Asked extends Period {
  readonly operation: object;
  readonly isGuest?: boolean;
  /** It sees at least this revision. */
  readonly floor: number;
  /** A serializable read may miss a compaction. */
  readonly mayLag?: boolean;
}

const hasChanged = ({ response_put, response_delete_range, response_txn }): boolean =>
  Boolean(response_put || response_delete_range?.deleted || response_txn?.responses.some(hasChanged));

function isSerializable({ request_range, request_txn }): boolean {
  const all = request_txn ? [...request_txn.success, ...request_txn.failure] : [{ request_range }];
  return all.length > 0 && all.every((each) => each.request_range?.serializable);
}

export class KeyRequests {
  /** The highest revision that any answer has had. */
  acknowledged: number;
  readonly #wire: Wire;
  readonly #timeline: Timeline;
  readonly #leases: Leases;
  /** The same for each process of a node. */
  readonly #acknowledgedBy = new Map<object, number>();
  readonly #compactions: (Period & { revision: number })[] = [];
  readonly #judges: (() => void)[] = [];
  /** By the revisions that their responses have claimed. */
  readonly #writes = new Map<number, Asked>();
  /** The writes whose revisions no response has told. */
  readonly #possible = new Set<Asked>();

  constructor(wire: Wire, timeline: Timeline, leases: Leases) {
    this.#wire = wire;
    this.#timeline = timeline;
    this.#leases = leases;
    this.acknowledged = timeline.latest.revision;
  }

  async ask(operation, isGuest = false): Promise<string | undefined> {
    const [[kind, request]] = Object.entries(operation);
    const [acknowledged, byProcess] = [this.acknowledged, new Map(this.#acknowledgedBy)];
    const { call, error, response } = await this.#wire.ask(METHODS[kind], request, isGuest);
    const mayLag = isSerializable(operation);
    const floor = mayLag ? (byProcess.get(call.process) ?? 0) : acknowledged;
    const asked = { operation, isGuest, floor, mayLag, beganMs: call.beganMs, endedMs: call.endedMs };
    if (error === UNKNOWN) this.allow(asked);
    else if (error !== undefined) this.#noteError(asked, error);
    else this.noteResponse(asked, { [kind.replace("request", "response")]: response });
    this.#acknowledgedBy.set(
      call.process,
      Math.max(this.#acknowledgedBy.get(call.process) ?? 0, response?.header ?? 0),
    );
    return error;
  }

  /** Notes a write that may take effect from now on. */
  allow(asked: Omit<Asked, "endedMs">): void {
    this.#possible.add({ ...asked, endedMs: Infinity });
  }

  noteResponse(asked: Asked, response): void {
    const [{ header: revision }] = Object.values(response);
    const isWrite = hasChanged(response);
    const what = JSON.stringify(asked);
    this.noteRevision(revision, asked.floor + (isWrite ? 1 : 0), what);
    if (isWrite) assert.ok(!this.#writes.has(revision), `two writes have revision ${revision}`);
    if (isWrite) this.#writes.set(revision, asked);
    this.#judges.push(() => {
      const expected = this.#evaluate(asked, this.#timeline.at(isWrite ? revision - 1 : revision), revision);
      assert.deepEqual({ [what]: expected.certainErrors }, { [what]: [] });
      assert.deepEqual({ [what]: response }, { [what]: expected.response });
      assert.deepEqual({ [what]: this.#timeline.at(revision).keys }, { [what]: expected.keys });
    });
  }

  noteRevision(revision: number, floor: number, what: string): void {
    assert.ok(revision >= floor, `${what} has revision ${revision}, before ${floor}`);
    this.acknowledged = Math.max(this.acknowledged, revision);
  }

  /** Judges a linearizable answer by the keys at its revision. */
  judgeAt(revision: number, floor: number, what: string, judge: (state: State) => void): void {
    this.noteRevision(revision, floor, what);
    this.#judges.push(() => judge(this.#timeline.at(revision)));
  }

  /** An error has no revision, so any state during the call may explain it. */
  judgeSome(floor: number, endedMs: number, what: string, explains: (state: State) => boolean): void {
    this.#judges.push(() => {
      const later = [...this.#writes].filter(([, { beganMs }]) => beganMs > endedMs).map(([revision]) => revision - 1);
      assert.ok(this.#timeline.between(floor, Math.min(...later)).some(explains), `no state explains ${what}`);
    });
  }

  async compact(revision: number, isGuest: boolean): Promise<void> {
    const refusal = isGuest ? DENIED : revision > this.#timeline.latest.revision ? FUTURE : null;
    const own = { revision, beganMs: 0, endedMs: Infinity };
    if (refusal === null) this.#compactions.push(own);
    const { call, error } = await this.#wire.ask("Compact", { revision }, isGuest);
    Object.assign(own, { beganMs: call.beganMs, endedMs: error === undefined ? call.endedMs : Infinity });
    if (error === UNKNOWN) return;
    const others = this.#compactions.filter((each) => each !== own && each.revision >= revision);
    const isRepeated = error === undefined ? others.some(({ endedMs }) => endedMs <= call.beganMs) : others.length > 0;
    assert.equal(error, refusal ?? (isRepeated ? COMPACTED : undefined));
  }

  /** Whether a read in this period finds the revision compacted. */
  isCompacted(revision: number, { beganMs, endedMs }: Period): Certainty {
    const later = this.#compactions.filter((each) => each.revision > revision);
    if (later.some((each) => each.endedMs <= beganMs)) return "yes";
    return this.#timeline.hasShortHistory || later.some((each) => each.beganMs <= endedMs) ? "maybe" : "no";
  }

  judge(): void {
    for (const judge of this.#judges) judge();
    for (const state of this.#timeline.states.slice(1)) if (!this.#writes.has(state.revision)) this.#explain(state);
  }

  /** A change that no response has claimed must be a write without an answer, or the end of leases. */
  #explain({ revision, keys, seenMs }: State): void {
    const before = this.#timeline.at(revision - 1);
    const isCause = (asked: Asked): boolean => {
      if (asked.floor >= revision || asked.beganMs > seenMs) return false;
      const expected = this.#evaluate(asked, before, revision);
      return expected.certainErrors.length === 0 && isDeepStrictEqual(expected.keys, keys);
    };
    const cause = [...this.#possible].find(isCause);
    // Different requests may delete the same keys, so only a put uses up its cause.
    if (cause && [...keys.values()].some((kv) => kv.mod_revision === revision)) this.#possible.delete(cause);
    if (cause) return;
    const ended = new Set([...before.keys.values()].filter(({ key }) => !keys.has(key)).map(({ lease }) => lease));
    const what = `nothing explains revision ${revision}`;
    assert.deepEqual({ [what]: keys }, { [what]: new Map([...before.keys].filter(([, kv]) => !ended.has(kv.lease))) });
    const mayEnd = (id: string) => id !== NO_LEASE && this.#leases.isGone(id, { beganMs: 0, endedMs: seenMs }) !== "no";
    assert.ok([...ended].every(mayEnd), `${what}: the keys of the leases ${[...ended].join()} go at ${seenMs}`);
    const later = this.#timeline.between(revision, Infinity).flatMap((state) => [...state.keys.values()]);
    assert.ok(!later.some(({ lease }) => ended.has(lease)), `a lease gets a key after its end at ${revision}`);
  }

  #noteError(asked: Asked, error: string): void {
    const explains = (state: State) => this.#evaluate(asked, state, Infinity).errors.has(error);
    this.judgeSome(asked.floor, asked.endedMs, `"${error}" for ${JSON.stringify(asked)}`, explains);
  }

  #evaluate(asked: Asked, { revision, keys }: State, nextRevision: number): PlainRequest {
    const around = {
      revision,
      isGuest: asked.isGuest === true,
      keysAt: (past: number) => this.#timeline.at(past).keys,
      isCompacted: (past: number) => this.isCompacted(past, asked.mayLag ? { ...asked, beganMs: 0 } : asked),
      isGone: (id: string) => this.#leases.isGone(id, asked),
    };
    return new PlainRequest(asked.operation, keys, around, nextRevision);
  }
}
