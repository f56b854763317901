import assert from "node:assert/strict";
import { COMMANDS } from "./etcd/commands.ts";
import { Elections } from "./etcd/elections.ts";
import { KeyRequests } from "./etcd/keys.ts";
import { Leases } from "./etcd/leases.ts";
import { absent, LEASE_NOT_FOUND, NO_LEASE, select } from "./etcd/plain-etcd.ts";
import { ALL_KEYS, Timeline } from "./etcd/timeline.ts";
import { WatchStream } from "./etcd/watch-stream.ts";
import { GUEST_TOKEN, UNKNOWN, Wire } from "./etcd/wire.ts";
import { Patience } from "./harness/patience.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";

const URL = "http://etcd";
const LONG_SECONDS = 600;
const SHORT_SECONDS_MAX = 3;

/** A call ends with its node, so unlike Quorate's own clients, these have outcomes that stay unknown. */
class EtcdModel {
  readonly #run: Run;
  readonly #patience: Patience;
  readonly #wire: Wire;
  readonly #timeline: Timeline;
  readonly #leases: Leases;
  readonly #keys: KeyRequests;
  readonly #elections: Elections;
  readonly #streams: WatchStream[] = [];
  readonly #streamOf = new Map<Caller, WatchStream>();
  /** The grants whose answers are missing. */
  #openGrantCount = 0;
  #chosenIdCount = 0;

  static async start(run: Run): Promise<EtcdModel> {
    const patience = new Patience(run);
    const wire = new Wire(run, patience);
    for (;;) {
      const { response } = await wire.ask("Range", ALL_KEYS);
      if (response !== undefined) return new EtcdModel(run, patience, wire, response.header);
    }
  }

  constructor(run: Run, patience: Patience, wire: Wire, revision: number) {
    this.#run = run;
    this.#patience = patience;
    this.#wire = wire;
    this.#timeline = new Timeline(run, wire, revision);
    this.#leases = new Leases(run, patience);
    this.#keys = new KeyRequests(wire, this.#timeline, this.#leases);
    this.#elections = new Elections(run, patience, wire, this.#timeline, this.#keys, this.#leases);
    const isLeftOver = ({ lease }) => this.#leases.find(lease)?.goneSinceMs < Infinity;
    patience.keep(null, "the keys of a lease end with it", () => {
      this.#leases.noteExpiries();
      return ![...this.#timeline.latest.keys.values()].some(isLeftOver);
    });
  }

  // ── keys ──

  put = (caller, request, isGuest) => this.#ask(caller, { request_put: request }, isGuest);
  deleteRange = (caller, request, isGuest) => this.#ask(caller, { request_delete_range: request }, isGuest);
  range = (caller, request, isGuest) => this.#ask(caller, { request_range: request }, isGuest);
  txn = (caller, request, isGuest) => this.#ask(caller, { request_txn: request }, isGuest);
  readTxn = this.txn;
  pause = (caller: Caller, ms: number) => caller.sleep(ms);

  /** Also reads and watches at the new end of the history. */
  async compact(caller: Caller, drawn, isGuest: boolean): Promise<void> {
    const revision = this.#resolve(drawn);
    await caller.shield(() => this.#keys.compact(revision, isGuest));
    await this.range(caller, { ...ALL_KEYS, revision }, false);
    if (revision > this.#timeline.states[0]!.revision)
      await this.range(caller, { key: "a", revision: revision - 1 }, false);
    await this.watch(caller, { ...ALL_KEYS, start_revision: revision, prev_kv: true }, false);
  }

  async #ask(caller: Caller, operation, isGuest: boolean): Promise<void> {
    await caller.shield(() => this.#keys.ask(this.#resolve(operation), isGuest));
  }

  /** Replaces what stands for revisions, leases and the fields of keys. */
  #resolve(drawn) {
    const [{ keys }, { states }, leases] = [this.#timeline.latest, this.#timeline, this.#leases];
    return JSON.parse(JSON.stringify(drawn), function (_, each) {
      if (each?.back !== undefined) return (states.at(-1 - each.back) ?? states[0]!).revision;
      if (each?.recent !== undefined) return leases.idAt(each.recent);
      return each?.present === undefined ? each : (keys.get(this.key) ?? absent(""))[each.present];
    });
  }

  // ── watches ──

  /** @param isGuest - counts if the caller has no stream. */
  async watch(caller: Caller, request, isGuest: boolean): Promise<void> {
    if (!this.#streamOf.get(caller)?.isOpen) {
      this.#streams.push(new WatchStream(await this.#wire.open("Watch", isGuest), this.#timeline, isGuest));
      this.#streamOf.set(caller, this.#streams.at(-1)!);
    }
    this.#streamOf.get(caller)!.create(this.#resolve(request), this.#freshRevision);
  }

  cancelWatch = (caller: Caller, id: string) => this.#streamOf.get(caller)?.cancel(id);
  askForProgress = (caller: Caller) => this.#streamOf.get(caller)?.askForProgress(this.#freshRevision);
  vanished = (caller: Caller) => this.closeStream(caller);

  /** A node that has no leader answers from what it has. */
  get #freshRevision(): number {
    return this.#patience.wasTroubled(null, this.#run.world.nowMs) ? 0 : this.#keys.acknowledged;
  }

  /** Halfway, the client takes one response, so that the stream is full again in the midst of its backlog. */
  stopReading(caller: Caller, ms: number): void {
    const { real } = this.#streamOf.get(caller)?.call ?? {};
    real?.setRoom(false);
    this.#run.world.time.after(ms / 2, () => real?.setRoom(true, 1));
    this.#run.world.time.after(ms, () => real?.setRoom(true));
  }

  closeStream(caller: Caller): void {
    const stream = this.#streamOf.get(caller);
    stream?.call.real.cancel();
    if (stream !== undefined) stream.isClosed = true;
  }

  // ── leases ──

  /** @param idPrefix - empty if the store chooses the id. */
  async grant(_caller: Caller, TTL: number, idPrefix: string): Promise<void> {
    const ID = idPrefix === "" ? NO_LEASE : `${idPrefix}${1_000 + ++this.#chosenIdCount}`;
    this.#openGrantCount += 1;
    const { call, error, response } = await this.#wire.ask("LeaseGrant", { ID, TTL });
    if (error === UNKNOWN) return;
    this.#openGrantCount -= 1;
    assert.equal(error, undefined);
    const { id, seconds } = this.#leases.add(response.ID, TTL, call);
    assert.deepEqual([id, response.TTL], [ID === NO_LEASE ? id : ID, seconds]);
  }

  async grantAgain(_caller: Caller, back: number): Promise<void> {
    const lease = this.#leases.find(this.#leases.idAt(back));
    if (lease?.seconds !== LONG_SECONDS || lease.revokingSinceMs < Infinity) return;
    lease.isPinned = true;
    const { error } = await this.#wire.ask("LeaseGrant", { ID: lease.id, TTL: 2 });
    if (error === UNKNOWN) return;
    assert.equal(error, "lease already exists");
  }

  async revoke(_caller: Caller, back: number): Promise<void> {
    const [ID, floor] = [this.#leases.idAt(back), this.#keys.acknowledged];
    const lease = this.#leases.find(ID);
    if (lease?.isPinned) return;
    const [wasRevoked, { nowMs }] = [lease === undefined || lease.revokingSinceMs < Infinity, this.#run.world];
    if (!wasRevoked) lease!.revokingSinceMs = nowMs;
    const hadKeys = [...this.#timeline.latest.keys.values()].some((each) => each.lease === ID);
    const { call, error, response } = await this.#wire.ask("LeaseRevoke", { ID });
    if (error === UNKNOWN) return;
    assert.equal(error ?? LEASE_NOT_FOUND, LEASE_NOT_FOUND);
    this.#leases.judge(ID, error !== undefined, call);
    this.#leases.noteGone(ID);
    if (error === undefined && hadKeys) this.#run.hit("a lease with keys is revoked");
    if (error === undefined) this.#judgeKeysOf(ID, [], response.header, floor);
  }

  async keepAlive(_caller: Caller, backs: number[]): Promise<void> {
    const ids = backs.map((back) => this.#leases.idAt(back));
    const leases = ids.map((id) => this.#leases.find(id));
    for (const lease of leases) if (lease) lease.openRenewalCount += 1;
    const { call, error } = await this.#wire.ask(
      "LeaseKeepAlive",
      ids.map((ID) => ({ ID })),
    );
    if (error !== UNKNOWN) assert.deepEqual([error, call.responses.length], [undefined, ids.length]);
    for (const [index, { ID, TTL }] of call.responses.entries()) {
      const lease = leases[index];
      assert.deepEqual([ID, TTL], [ids[index], TTL && lease?.seconds]);
      this.#leases.judge(ID, TTL === 0, call);
      if (TTL === 0 && lease?.revokingSinceMs === Infinity) this.#run.hit("a keep-alive finds its lease expired");
      if (TTL > 0) lease!.renewals.push(call);
      if (lease) lease.openRenewalCount -= 1;
    }
  }

  async timeToLive(_caller: Caller, back: number, keys: boolean): Promise<void> {
    const [ID, floor] = [this.#leases.idAt(back), this.#keys.acknowledged];
    const { call, error, response } = await this.#wire.ask("LeaseTimeToLive", { ID, keys });
    if (error === UNKNOWN) return;
    assert.deepEqual([error, response.ID], [undefined, ID]);
    this.#leases.judge(ID, response.TTL === -1, call);
    if (keys) this.#judgeKeysOf(ID, response.keys, response.header, floor);
    else assert.deepEqual(response.keys, []);
    if (response.TTL === -1) return assert.equal(response.grantedTTL, 0);
    const lease = this.#leases.find(ID)!;
    const isCalm = !this.#patience.wasTroubled(null, lease.renewals[0]!.beganMs);
    const passedMs = isCalm ? Math.max(0, 0.9 * (call.beganMs - lease.lastRenewalMs)) : 0;
    const leastSeconds = Math.floor((lease.earliestExpiryMs(call.beganMs) - call.endedMs) / 1000);
    assert.equal(response.grantedTTL, lease.seconds);
    assert.ok(
      response.TTL >= leastSeconds && response.TTL <= Math.max(0, lease.seconds - passedMs / 1000),
      response.TTL,
    );
  }

  async listLeases(): Promise<void> {
    const known = [...this.#leases.all];
    const { call, error, response } = await this.#wire.ask("LeaseLeases", {});
    if (error === UNKNOWN) return;
    const ids = response.leases.map(({ ID }) => ID);
    for (const { id } of known) this.#leases.judge(id, !ids.includes(id), call);
    assert.ok(ids.filter((id) => this.#leases.find(id) === undefined).length <= this.#openGrantCount);
  }

  #judgeKeysOf(id: string, real: string[], revision: number, floor: number): void {
    this.#keys.judgeAt(revision, floor, `lease ${id}`, ({ keys }) => {
      const attached = select(keys, ALL_KEYS).filter(({ lease }) => lease === id);
      assert.deepEqual(
        real.toSorted(),
        attached.map(({ key }) => key),
      );
    });
  }

  // ── locks, elections and the cluster ──

  lock = (caller, name, back) => this.#contend(caller, "Lock", name, back, "");
  campaign = (caller, name, back, value) => this.#contend(caller, "Campaign", name, back, value);
  contendAgain = (_caller, back) => this.#elections.contendAgain(back);
  proclaim = (caller, back, value) => caller.shield(() => this.#elections.proclaim(back, value));
  leave = (caller, back) => caller.shield(() => this.#elections.leave(back));
  leader = (_caller, name) => this.#elections.leader(name);
  observe = (_caller, name) => this.#elections.observe(name);

  /** @param back - null for a new lease. */
  async #contend(caller: Caller, method, name: string, back: number | null, value: string): Promise<void> {
    if (back === null || this.#leases.all.length === 0) await this.grant(caller, LONG_SECONDS, "");
    await this.#elections.contend(method, name, this.#leases.idAt(back ?? 0), value);
    await caller.sleep(5);
  }

  async askAboutCluster(_caller: Caller, method): Promise<void> {
    const isLogin = method === "Authenticate";
    const request = isLogin ? { password: GUEST_TOKEN } : { linearizable: true };
    const { call, error, response } = await this.#wire.ask(method, request, isLogin);
    if (error === UNKNOWN || this.#patience.wasTroubled(null, call.beganMs)) return;
    assert.equal(error, undefined);
    const ids = this.#run.cluster.nodes.map(({ id }) => id);
    if (isLogin) assert.equal(response.token, GUEST_TOKEN);
    if (method === "Check") assert.equal(response.status, 1, "SERVING");
    if (method === "Alarm") assert.deepEqual(response.alarms, []);
    if (method === "Status") assert.deepEqual([ids.includes(response.leader), response.errors], [true, []]);
    if (method !== "MemberList") return;
    if (ids.length > 1 && this.#run.startCount > ids.length) this.#run.hit("the members are listed after a restart");
    const members = response.members.map(({ ID, clientURLs, isLearner }) => [ID, clientURLs, isLearner]);
    assert.deepEqual(
      members.sort(),
      ids.map((id) => [id, [URL], false]),
    );
  }

  /** Lists the members as soon as the cluster is calm after a restart. */
  async listAfterRestart(caller: Caller, index: number): Promise<void> {
    const { world, cluster, hasFaults } = this.#run;
    if (cluster.nodes.length === 1 || !hasFaults) return;
    await this.#run.restart(0, index, "kill", 50);
    await world.sleep(100);
    for (let ms = 0; ms < 3_000 && this.#patience.wasTroubled(null, world.nowMs); ms += 50) await caller.sleep(50);
    await this.askAboutCluster(caller, "MemberList");
  }

  async end(): Promise<void> {
    const [caller, timeline] = [this.#run.callers[0]!, this.#timeline];
    const isShort = ({ lease }) => this.#leases.find(lease)?.seconds < LONG_SECONDS;
    const haveExpired = () => ![...timeline.latest.keys.values()].some(isShort);
    const resumesInMs = Math.max(0, this.#leases.resumedMs - this.#run.world.nowMs);
    await this.#patience.until("short leases expire", haveExpired, resumesInMs + 1000 * SHORT_SECONDS_MAX);
    await this.#patience.end();
    await this.listLeases();
    await this.range(caller, ALL_KEYS, false);
    // No later change wakes a stream whose client has not read this one.
    for (const each of this.#streamOf.keys()) this.stopReading(each, 100);
    await this.deleteRange(caller, ALL_KEYS, false);
    const shown = () => this.#streams.flatMap(({ call }) => call.responses.map(({ header }) => header));
    const hasAll = () => timeline.latest.revision >= Math.max(this.#keys.acknowledged, ...shown());
    await this.#patience.until("the witness has all revisions", hasAll);
    this.#keys.judge();
    this.#elections.judge();
    const isCompacted = (revision: number) => this.#keys.isCompacted(revision, { beganMs: 0, endedMs: Infinity });
    const sendsNotices = "etcd.progressMs" in this.#run.world.lowLimits;
    const debts = () => this.#streams.flatMap((stream) => stream.judge(isCompacted, sendsNotices));
    await this.#patience.until(`streams send ${debts().join()}`, () => debts().length === 0, 400);
    const responses = this.#streams.flatMap(({ call }) => call.responses);
    if (responses.some(({ compact_revision }) => compact_revision > 0)) this.#run.hit("a watch ends with a compaction");
    if (shown().length > 0) this.#wire.noteSuccess("Watch");
  }
}

testModel("etcd's API agrees with etcd's rules on a map", {
  runs: 1,
  sampledRuns: 0,
  small: { runs: 25, quickRuns: 2, stepsMax: 100 },
  stepsMax: 300,
  commands: COMMANDS,
  conditions: [
    "a keep-alive finds its lease expired",
    "a lease with keys is revoked",
    "a watch ends with a compaction",
    "a waiting contender repeats its call",
    "a contender loses its key while it waits",
    "the call of a contender ends with its node",
    "a former leader proclaims",
    "the members are listed after a restart",
  ],
  examples: {
    "a node is asked about the others before it has a link to them": {
      world: "cluster",
      seed: 1_376_235_232,
      nodes: 3,
      limits: { "rows.checkpointEntries": 6 },
      commands: [
        ["restart", 2, "kill", 0],
        ["askAboutCluster", "Alarm"],
      ],
    },
  },
  start: (run) => EtcdModel.start(run),
  cluster: { etcdUrl: () => URL },
  // The witness must keep up with the history.
  limits: { "kv.historyRevisionsMax": [6, 16], "kv.historyBytesMax": [8_192] },
});
