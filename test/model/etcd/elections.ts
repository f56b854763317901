/** The services `Lock` and `Election`: each contender has the key `NAME/LEASE-IN-HEX`, and the oldest key wins. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import type { Patience } from "../harness/patience.ts";
import type { Run } from "../harness/run.ts";
import type { KeyRequests } from "./keys.ts";
import type { Leases } from "./leases.ts";
import { COMPARED_FIELDS, type KeyValue, LEASE_NOT_FOUND, select } from "./plain-etcd.ts";
import type { State, Timeline } from "./timeline.ts";
import { type Call, UNKNOWN, type Wire } from "./wire.ts";

interface Contender {
  readonly method: "Lock" | "Campaign";
  readonly request: { readonly name: string; readonly lease: string; readonly value: string };
  readonly key: string;
  readonly call: Call;
  isCancelled: boolean;
}

const isWaiting = ({ call, isCancelled }: Contender): boolean => call.endedMs === Infinity && !isCancelled;

function cancel(contender: Contender): void {
  contender.isCancelled = true;
  contender.call.real.cancel();
}

/** A repeated call may have created the key again. */
const hasEnded = ({ keys }: State, { key, rev }): boolean => keys.get(key)?.create_revision !== rev;

function leaderOf({ keys }: State, name: string): KeyValue | undefined {
  const contenders = select(keys, { key: `${name}/`, range_end: `${name}0` });
  return contenders.sort((one, other) => one.create_revision - other.create_revision)[0];
}

export class Elections {
  readonly #run: Run;
  readonly #patience: Patience;
  readonly #wire: Wire;
  readonly #timeline: Timeline;
  readonly #keys: KeyRequests;
  readonly #leases: Leases;
  readonly #contenders: Contender[] = [];
  readonly #observers: { name: string; floor: number; call: Call }[] = [];

  constructor(run: Run, patience: Patience, wire: Wire, timeline: Timeline, keys: KeyRequests, leases: Leases) {
    this.#run = run;
    this.#patience = patience;
    this.#wire = wire;
    this.#timeline = timeline;
    this.#keys = keys;
    this.#leases = leases;
  }

  /** Does not wait for the answer. */
  async contend(method: Contender["method"], name: string, lease: string, value: string): Promise<void> {
    const call = await this.#wire.open(method);
    const key = `${name}/${BigInt(lease).toString(16)}`;
    if (this.#callsFor(key).length === 0)
      this.#enter({ method, request: { name, lease, value }, key, call, isCancelled: false });
  }

  /** A client repeats a call that waits. The node of the first call learns late that it was given up: the key stays. */
  async contendAgain(back: number): Promise<void> {
    const modRevisionOf = ({ key }: Contender) => this.#timeline.latest.keys.get(key)?.mod_revision;
    const mayRepeat = (each: Contender) =>
      isWaiting(each) && modRevisionOf(each) !== undefined && this.#callsFor(each.key).length === 1;
    const waiting = this.#contenders.filter(mayRepeat);
    const first = waiting[back % waiting.length];
    if (first === undefined) return;
    const call = await this.#wire.open(first.method);
    if (!mayRepeat(first)) return;
    const [second, before] = [{ ...first, call }, modRevisionOf(first)];
    this.#enter(second);
    while (isWaiting(second) && modRevisionOf(first) === before) await this.#run.world.sleep(5);
    if (isWaiting(first) && isWaiting(second)) this.#run.hit("a waiting contender repeats its call");
    if (isWaiting(first)) cancel(first);
  }

  #callsFor(key: string): Contender[] {
    return this.#contenders.filter((each) => each.key === key);
  }

  #enter(contender: Contender): void {
    const { method, request, key, call } = contender;
    const [{ name, lease, value }, floor] = [request, this.#keys.acknowledged];
    this.#contenders.push(contender);
    this.#keys.allow({ operation: { request_put: { key, value, lease } }, floor, beganMs: call.beganMs });
    call.send(request).real.finish();
    const mustWait = ({ keys } = this.#timeline.latest) => keys.has(key) && leaderOf({ keys }, name)!.key !== key;
    this.#patience.keep(null, `${key} is answered once it has won or gone`, () => !isWaiting(contender) || mustWait());
    const judge = (error: string | undefined): void => {
      if (error === UNKNOWN && !contender.isCancelled) this.#run.hit("the call of a contender ends with its node");
      if (error === UNKNOWN) return this.#allowDeletion(key);
      if (error === LEASE_NOT_FOUND) return this.#leases.judge(lease, true, call);
      if (error !== undefined) {
        assert.equal(error, "mutex: session is expired");
        this.#run.hit("a contender loses its key while it waits");
        const hasGone = ({ keys, revision }: State) => !keys.has(key) && this.#timeline.at(revision - 1).keys.has(key);
        return this.#keys.judgeSome(floor, call.endedMs, `the end of ${key}`, hasGone);
      }
      this.#wire.noteSuccess(method);
      const { header, ...won } = call.responses[0];
      this.#keys.judgeAt(header, floor + 1, method, (state) => {
        const oldest = leaderOf(state, name)!;
        const leader = { name: `${name}/`, key: oldest.key, rev: oldest.create_revision, lease: oldest.lease };
        assert.deepEqual([oldest.key, won], [key, method === "Lock" ? { key } : { leader }]);
      });
    };
    this.#run.spawn(call.ended.then(judge));
  }

  /** A contender stops waiting, unlocks or resigns. */
  async leave(back: number): Promise<void> {
    const { keys } = this.#timeline.latest;
    const present = this.#contenders.filter(({ key }) => keys.has(key));
    const contender = present[back % present.length] ?? this.#contenders.at(-1);
    if (contender === undefined) return;
    const { key, call, request } = contender;
    const { leader } = call.responses[0] ?? {};
    const floor = this.#keys.acknowledged;
    this.#allowDeletion(key);
    if (isWaiting(contender)) {
      cancel(contender);
      // A call leaves the key to its repetition, and that leaves it to the first call if it may have won.
      const [first, second] = this.#callsFor(key);
      const isShared = () =>
        second !== undefined && (contender === first || leaderOf(this.#timeline.latest, request.name)?.key === key);
      const mayStay = () => call.responses.length > 0 || isShared() || this.#patience.wasTroubled(null, call.beganMs);
      return this.#patience.expect(null, `${key} goes`, () => !this.#timeline.latest.keys.has(key) || mayStay());
    }
    if (call.responses.length === 0) return;
    const { error, response } = await (leader
      ? this.#wire.ask("Resign", { leader })
      : this.#wire.ask("Unlock", { key }));
    if (error === UNKNOWN) return;
    assert.equal(error, undefined);
    const isGone = (state: State) => (leader ? hasEnded(state, leader) : !state.keys.has(key));
    this.#keys.judgeAt(response.header, floor, `the end of ${key}`, (state) => assert.ok(isGone(state)));
  }

  async proclaim(back: number, value: string): Promise<void> {
    const leaders = this.#contenders.flatMap(({ call }) => call.responses[0]?.leader ?? []);
    const leader = leaders.at(-1 - (back % leaders.length));
    if (leader === undefined) return;
    const { key, lease, rev } = leader;
    const floor = this.#keys.acknowledged;
    const { call, error, response } = await this.#wire.ask("Proclaim", { leader, value });
    const compare = [{ key, target: COMPARED_FIELDS.indexOf("create_revision"), create_revision: rev }];
    const operation = { request_txn: { compare, success: [{ request_put: { key, lease, value } }] } };
    const asked = { operation, floor, beganMs: call.beganMs, endedMs: call.endedMs };
    if (error === UNKNOWN) return this.#keys.allow(asked);
    if (error !== undefined) {
      assert.equal(error, "election: not leader");
      this.#run.hit("a former leader proclaims");
      return this.#keys.judgeSome(floor, call.endedMs, error, (state) => hasEnded(state, leader));
    }
    const responses = [{ response_put: { ...response, prev_kv: null } }];
    this.#keys.noteResponse(asked, { response_txn: { ...response, succeeded: true, responses } });
  }

  async leader(name: string): Promise<void> {
    const floor = this.#keys.acknowledged;
    const { call, error, response } = await this.#wire.ask("Leader", { name });
    if (error === undefined)
      this.#keys.judgeAt(response.header, floor, "Leader", (state) =>
        assert.deepEqual(response.kv, leaderOf(state, name)),
      );
    else if (error !== UNKNOWN) {
      assert.equal(error, "election: no leader");
      this.#keys.judgeSome(floor, call.endedMs, error, (state) => leaderOf(state, name) === undefined);
    }
  }

  async observe(name: string): Promise<void> {
    const call = await this.#wire.open("Observe");
    this.#observers.push({ name, floor: this.#keys.acknowledged, call: call.send({ name }) });
    const keepsUp = (leader = leaderOf(this.#timeline.latest, name)) =>
      call.endedMs < Infinity || leader === undefined || isDeepStrictEqual(call.responses.at(-1)?.kv, leader);
    this.#patience.keep(null, `an observer of ${name} keeps up`, keepsUp);
  }

  /** An observer gets each leader and each of its values once, unless the history has dropped them. */
  judge(): void {
    for (const { name, floor, call } of this.#observers.filter((each) => each.call.responses.length > 0)) {
      this.#wire.noteSuccess("Observe");
      const [from, to] = [call.responses[0].header, call.responses.at(-1).header];
      assert.ok(from >= floor);
      const leaders = new Set(this.#timeline.between(from, to).flatMap((state) => leaderOf(state, name) ?? []));
      const seen = call.responses.map(({ kv }) => kv);
      const mayMiss = this.#keys.isCompacted(from, { beganMs: 0, endedMs: Infinity }) !== "no";
      const isSeen = (leader: KeyValue) => seen.some((kv) => isDeepStrictEqual(kv, leader));
      assert.deepEqual(
        seen,
        [...leaders].filter((leader) => !mayMiss || isSeen(leader)),
      );
    }
  }

  #allowDeletion(key: string): void {
    this.#keys.allow({ operation: { request_delete_range: { key } }, floor: 0, beganMs: 0 });
  }
}
