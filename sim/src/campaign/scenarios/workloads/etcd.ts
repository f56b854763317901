import {
  ENUMS,
  EtcdError,
  isCompacted,
  keyToText,
  type MethodName,
  type Received,
  type RequestName,
  type ResponseName,
  type Sent,
  Status,
  textToKey,
} from "@quorate/etcd";
import { EtcdCall } from "../../../world/etcd-calls.ts";
import { eventually, PATIENT, type PromisedTime, STUCK_MS } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { type Copy, keyTarget, type Target, type Workload, type WorkloadKind } from "./workload.ts";

/** Each write puts its number into both keys of this range. */
const PAIR = { key: textToKey("etcd/pair/"), range_end: textToKey("etcd/pair0") };
const PAIR_KEYS = ["etcd/pair/a", "etcd/pair/b"].map(textToKey);
const LOCK = "etcd/lock";
const TTL_SECONDS = 2;
/** Less than the TTL, by more than clocks drift. */
const RELIED_MS = 1_900;
const EXPIRED: PromisedTime = { ms: 20_000, promise: "a lease ends after its TTL (guide/etcd.md)" };
const WITH_LEADER = { token: "", needsLeader: true };

/** A client that follows the pair through many streams. */
interface Follower {
  /** It has seen all changes up to this revision, at which the keys had this version. 0 while it must list them. */
  revision: number;
  version: number;
}

/** Clients of etcd's API write, read and watch a pair of keys, compact, and take a lock under leases, each time at any node. */
export const etcd: WorkloadKind = {
  machines: [],
  options: { etcdUrl: () => "http://simulated" },
  steps: ["kv call", "kv call", "kv call", "session open", "snapshots-installed"],
  // A holder relies on its lease.
  excludes: ["clock-drift"],
  loadMs: 3_000,
  events: [
    "etcd event",
    "etcd progress",
    "etcd watch compacted",
    "etcd lock taken",
    "etcd lease renewed",
    "etcd restored",
  ],
  create: (run, cluster, connect) => new Etcd(run, cluster, connect()),
};

class Etcd implements Workload {
  readonly targets: readonly Target[] = [keyTarget("etcd")];
  readonly worksAlone = true;
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  /** All clients wait by its clock, and so end with it. */
  readonly #resident: VirtualClient;
  readonly #followers: readonly Follower[] = [0, 1].map(() => ({ revision: 0, version: 0 }));
  /** By the number of a write: its revision; 0 if it has failed for certain, and null while nobody knows. */
  readonly #writes: (number | null)[] = [];
  /** The revision of the newest write that a client has seen. */
  #newest = 0;
  #holder = { lease: "", untilMs: 0 };

  constructor(run: ScenarioRun, cluster: VirtualCluster, resident: VirtualClient) {
    this.#run = run;
    this.#cluster = cluster;
    this.#resident = resident;
  }

  async step(_client: VirtualClient, random: Random): Promise<boolean> {
    if (random.below(2) === 0) return this.#write(random, STUCK_MS);
    return (await this.#read(random, STUCK_MS)) !== null;
  }

  async work(endMs: number): Promise<void> {
    const { world } = this.#run;
    const programs: ((random: Random) => Promise<unknown>)[] = [
      ...this.#followers.flatMap((follower) => [
        (random: Random) => this.#follow(follower, random),
        (random: Random) => this.#write(random),
        (random: Random) => this.#compete(random, endMs),
      ]),
      (random) =>
        random.below(8) > 0 ? this.#read(random) : this.#call(random, "Compact", { revision: this.#newest }),
    ];
    await Promise.all(
      programs.map(async (program, index) => {
        const random = this.#run.random(`etcd ${index} until ${endMs}`);
        for (; world.nowMs < endMs; await this.#pause(random.below(100)))
          this.#run.countCall("etcd", Boolean(await program(random)));
      }),
    );
  }

  async verify({ kv }: VirtualClient): Promise<void> {
    const [run, random] = [this.#run, this.#run.random("etcd at the end")];
    await eventually(run.world, "K1", async () => ((await this.#write(random)) ? "" : "etcd's API takes no write"));
    for (const follower of this.#followers)
      await eventually(run.world, "Q10", async () => {
        await this.#follow(follower, random);
        return follower.revision >= this.#newest ? "" : `a watch is at ${follower.revision}, not at ${this.#newest}`;
      });
    const { version } = (await kv.get("etcd/pair/a", PATIENT))!;
    const [least, most] = [this.#writes.filter(Boolean).length, this.#writes.filter((each) => each !== 0).length];
    if (version < least || version > most) run.fail("Q9", `${version} writes were applied, not ${least} to ${most}`);
    await eventually(
      run.world,
      "Q11",
      async () => ((await kv.count({ prefix: LOCK }, PATIENT)).count === 0 ? "" : "a key outlives its lease"),
      { within: EXPIRED },
    );
  }

  async verifyCopy(_client: VirtualClient, _copy: Copy, cluster: VirtualCluster): Promise<void> {
    const run = this.#run;
    await eventually(run.world, "Q12", async () => {
      const stream = new EtcdCall(cluster.node(1), "Watch").send({
        create_request: { ...PAIR, start_revision: this.#newest + 1 },
      });
      await run.world.sleep(200);
      stream.cancel();
      const [created, ended] = stream.responses;
      const isTold = (created?.header!.revision ?? 0) > this.#newest && (ended?.compact_revision ?? 0) > 0;
      return isTold ? "" : `a watch from before the restore gets ${JSON.stringify(stream.responses)}`;
    });
    run.hit("etcd restored");
  }

  async #write(random: Random, patienceMs?: number): Promise<boolean> {
    const [number, newest] = [this.#writes.push(null) - 1, this.#newest];
    const isGuarded = random.below(3) === 0;
    const request = {
      compare: isGuarded ? [{ ...PAIR, target: ENUMS.CompareTarget.indexOf("MOD"), mod_revision: newest }] : [],
      success: PAIR_KEYS.map((key) => ({ request_put: { key, value: textToKey(`${number}`), prev_kv: true } })),
    };
    const response = await this.#call(random, "Txn", request, patienceMs);
    if (response === null) return false;
    const before = response.responses[0]?.response_put!.prev_kv?.mod_revision ?? 0;
    if (response.succeeded && (isGuarded ? before !== newest : before < newest))
      this.#run.fail("Q9", `write ${number} began after revision ${newest}, and has replaced ${before}`);
    this.#note(number, response.succeeded ? response.header!.revision : 0);
    return response.succeeded;
  }

  async #read(random: Random, patienceMs?: number): Promise<Follower | null> {
    const newest = this.#newest;
    const response = await this.#call(random, "Range", PAIR, patienceMs);
    if (response === null) return null;
    const { mod_revision = 0, version = 0 } = response.count === 0 ? {} : this.#notePair("Q9", response.kvs);
    if (mod_revision < newest) this.#run.fail("Q9", `a read returns revision ${mod_revision} after ${newest}`);
    return { revision: response.header!.revision, version };
  }

  /** Lists and watches as Kubernetes does, for the life of one stream. */
  async #follow(follower: Follower, random: Random): Promise<void> {
    if (follower.revision === 0) Object.assign(follower, await this.#read(random));
    if (follower.revision === 0) return;
    const stream = new EtcdCall(random.pick(this.#cluster.nodes), "Watch", {
      token: "",
      needsLeader: random.below(2) === 0,
    });
    stream.send({ create_request: { ...PAIR, start_revision: follower.revision + 1, progress_notify: true } });
    for (let rounds = random.pick([1, 4, 20]); rounds > 0; rounds--) {
      stream.setRoom(random.below(4) > 0);
      if (random.below(2) === 0) stream.send({ progress_request: {} });
      await this.#pause(random.below(200));
    }
    stream.cancel();
    for (const response of stream.responses)
      if (follower.revision > 0 && !response.created) this.#takeIn(follower, response);
  }

  #takeIn(follower: Follower, { header, events, canceled }: Received<"WatchResponse">): void {
    const run = this.#run;
    run.hit(canceled ? "etcd watch compacted" : events.length > 0 ? "etcd event" : "etcd progress");
    for (let index = 0; index < events.length; index += 2) {
      const { version, mod_revision } = this.#notePair(
        "Q10",
        events.slice(index, index + 2).map(({ kv }) => kv!),
      );
      if (version !== follower.version + 1 || mod_revision <= follower.revision)
        run.fail("Q10", `version ${version} at revision ${mod_revision} follows ${JSON.stringify(follower)}`);
      follower.version = version;
    }
    if (!canceled && header!.revision < follower.revision)
      run.fail("Q10", `a watch goes back to ${header!.revision} from ${follower.revision}`);
    follower.revision = canceled ? 0 : header!.revision;
  }

  /** Takes the lock, keeps it for a while, and then revokes the lease or lets it expire. */
  async #compete(random: Random, endMs: number): Promise<void> {
    const [run, { time }] = [this.#run, this.#run.world];
    const own = {
      untilMs: time.trueMs + RELIED_MS,
      lease: (await this.#call(random, "LeaseGrant", { TTL: TTL_SECONDS }))?.ID ?? "",
    };
    if (own.lease === "") return;
    let key: Uint8Array | undefined;
    for (let rounds = random.pick([1, 3, 15]); rounds > 0 && run.world.nowMs < endMs; rounds--) {
      key ??= (await this.#call(random, "Lock", { name: textToKey(LOCK), lease: own.lease }))?.key;
      if (key !== undefined && this.#holder !== own && time.trueMs < own.untilMs) {
        if (time.trueMs < this.#holder.untilMs)
          run.fail("Q11", `the leases ${this.#holder.lease} and ${own.lease} hold the lock`);
        this.#holder = own;
        run.hit("etcd lock taken");
      }
      await this.#pause(random.below(400));
      const sentMs = time.trueMs;
      const renewed = await this.#call(random, "LeaseKeepAlive", { ID: own.lease });
      const isGone =
        renewed?.TTL === 0 || (key !== undefined && (await this.#call(random, "Range", { key }))?.count === 0);
      if (isGone && time.trueMs < own.untilMs) run.fail("Q11", `lease ${own.lease} or its key has ended too early`);
      if (isGone) return;
      if (renewed === null) continue;
      own.untilMs = sentMs + RELIED_MS;
      run.hit("etcd lease renewed");
    }
    if (random.below(4) === 0) return;
    own.untilMs = 0;
    await this.#call(random, "LeaseRevoke", { ID: own.lease });
  }

  #notePair(invariant: "Q9" | "Q10", kvs: readonly Received<"KeyValue">[]): Received<"KeyValue"> {
    const revisions = kvs.map(({ mod_revision }) => mod_revision);
    if (kvs.length !== 2 || revisions[0] !== revisions[1])
      this.#run.fail(invariant, `the pair has the revisions ${revisions.join()}`);
    this.#note(Number(keyToText(kvs[0]!.value)), revisions[0]!);
    return kvs[0]!;
  }

  #note(number: number, revision: number): void {
    const known = (this.#writes[number] ??= revision);
    if (known !== revision) this.#run.fail("Q9", `write ${number} has the revisions ${known} and ${revision}`);
    this.#newest = Math.max(this.#newest, revision);
  }

  /** Returns null if the call fails, or its client gives up. */
  async #call<M extends MethodName>(
    random: Random,
    method: M,
    request: Sent<RequestName<M>>,
    patienceMs: number = random.pick([5, 300, 1_000, 1_000]),
  ): Promise<Received<ResponseName<M>> | null> {
    const call = new EtcdCall(random.pick(this.#cluster.nodes), method, WITH_LEADER).send(request).finish();
    const ending = await Promise.race([call.ended, this.#pause(patienceMs)]);
    call.cancel();
    await this.#pause(0);
    const isMistake =
      ending instanceof EtcdError &&
      [Status.invalidArgument, Status.internal, Status.outOfRange].some((status) => status === ending.status);
    if (isMistake && !isCompacted(ending)) throw ending;
    return ending === null ? call.responses[0]! : null;
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#resident.process.clock.after(ms, resolve));
  }
}
