import assert from "node:assert/strict";
import { APP_MACHINE, appMachine, codeMachine } from "@quorate/app";
import { applyDeploy, planDeploy } from "@quorate/cluster";
import { cursorKey, entryKey, kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import { KEYSPACE_MACHINE, routingKeyOfRoom, tenantPrefix } from "@quorate/ranges";
import { watchQuery } from "@quorate/sdk/client-exports";
import { type Mishap, runnerFaultsOf, simulatedRunners } from "../../sim/src/world/runners.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import {
  definitionsOf,
  FEED,
  formatOf,
  loadRelease,
  MACHINES,
  RESULT_BYTES_MAX,
  ROOM_BYTES_MAX,
  splitAddress,
} from "./rooms/code.ts";
import { DEPLOYED_COMMANDS, KEYED_COMMANDS } from "./rooms/commands.ts";
import type { Past } from "./rooms/past.ts";
import { CONDITIONS, type Kind, RoomsModel } from "./rooms/rooms-model.ts";

/** With small results, a room of a few KiB is large. */
const SMALL_RESULTS = {
  sessionLimits: { resultBytesMax: RESULT_BYTES_MAX },
  services: [kvMachine({ valueBytesMax: 2_048, pageBytesMax: 4_096 }), lockMachine],
};

/** A session must outlast the stalls of its caller. */
const SESSION_LIMITS = { "sessions.callTtlMs": [4_000] };

// ── keyed machines ──

const KEYED_ROOMS = ["plain:a", "plain:a/1", "plain:b", "pinned:a", "movable:a", "movable:b"];

function keyedKind({ cover }: Run): Kind {
  const all = (client, name) => cover("KeyedClient", client.keyed(MACHINES[name]));
  const at = (client, room) => all(client, splitAddress(room)[0]).at(splitAddress(room)[1]);
  let watchCount = 0;
  return {
    rooms: KEYED_ROOMS,
    hasLogTime: true,
    all,
    one(client, room, options = {}) {
      const real = cover("KeyClient", at(client, room));
      return {
        act: (action) => real.call(action),
        count: () => real.call(null),
        read: () => real.read(null, options),
        describe: (question) => real.read(question, options),
        // The query null gives the whole state.
        watch: () => (++watchCount % 2 === 0 ? watchQuery(real, null, options) : real.watch(options)),
        location: () => real.location(),
      };
    },
    inTransaction(client, tx, room) {
      const real = cover("RoomInTransaction", tx.in(at(client, room)));
      return { act: (action) => real.call(action), read: () => real.read() };
    },
  };
}

class KeyedModel extends RoomsModel {
  /** The log has the steps of each room, once and in order. */
  protected override async judgeAtRest(past: Past): Promise<void> {
    const log = this.witness.log(FEED);
    const tags = new Map(KEYED_ROOMS.map((room) => [room, [] as string[]]));
    for (let page = await log.read(); page.length > 0; page = await log.read({ after: page.at(-1).position }))
      for (const { value } of page) tags.get(value[0])!.push(value[1]);
    for (const [room, appended] of tags)
      assert.deepEqual(
        appended,
        past.stepsOf(room).map(({ entry }) => entry.tag),
        `the appends of ${room}`,
      );
  }

  /** A new client calls some rooms, and closes. */
  async visit(_caller: Caller, calls) {
    const client = this.run.connect();
    const answers = [];
    for (const [index, action] of calls) answers.push(await this.call({ client }, index, action));
    this.gone.set(client, this.dateMs);
    await client.close();
    return answers;
  }

  queryAll(caller: Caller, index: number, options) {
    const beganMs = this.dateMs;
    const lookOf = (room, answer) => this.hasAnswer(room, answer, options.level, beganMs);
    return this.list(caller, index, options, 0, (rooms, real) => rooms.entries({ ...real, query: "why" }), lookOf);
  }

  async locate({ client }: Caller, index: number): Promise<void> {
    const { group, leader } = await keyedKind(this.run).one(client, this.roomAt(index)).location();
    assert.ok([2, 3].includes(group) && leader >= 0 && leader <= this.run.cluster.nodes.length);
  }
}

testModel("keyed machines do what their calls, timers, effects and sessions say, once and in order", {
  runs: 1,
  sampledRuns: 0,
  stepsMax: 110,
  nodes: [1, 1, 1, 1, 1, 3],
  commands: KEYED_COMMANDS,
  conditions: CONDITIONS,
  limits: SESSION_LIMITS,
  start: (run) => new KeyedModel(run, keyedKind(run)),
  cluster: { ...SMALL_RESULTS, machines: Object.values(MACHINES) },
  client: { sessionTtlMs: 4_000 },
  targets: [
    ...[...KEYED_ROOMS, "archive:plain:a"].map((room) => ({
      machine: splitAddress(room)[0],
      key: routingKeyOfRoom(room.slice(room.indexOf(":") + 1)),
    })),
    ...[entryKey(5), cursorKey(2)].map((key) => ({
      machine: KEYSPACE_MACHINE,
      key: tenantPrefix(`log.${FEED}`, "") + key,
    })),
  ],
});

// ── deployed rooms ──

const DEPLOYED_ROOMS = ["cart:a", "cart:a/1", "cart:b", "carts:a", "carts:b"];
/** A call may fail if its runner dies again and again. */
const KILL_PAUSE_MS = 300;
/** Clients keep the first release. */
const DEFINITIONS = definitionsOf(1);

function deployedKind({ cover }: Run): Kind {
  const all = (client, name) => cover("Rooms", client.room(DEFINITIONS[name]));
  return {
    rooms: DEPLOYED_ROOMS,
    hasLogTime: false,
    all,
    one(client, room, options) {
      const [name, id] = splitAddress(room);
      return cover("RoomHandle", all(client, name).at(id, options));
    },
    inTransaction(_client, tx, room) {
      const [name, id] = splitAddress(room);
      return tx.room(DEFINITIONS[name]).at(id);
    },
  };
}

class DeployedModel extends RoomsModel {
  /** The last release whose deploy has begun, and ended. */
  #begun = 0;
  #inForce = 0;
  #deploys = Promise.resolve();
  #alarms = 0;
  #tickers = 0;

  protected override expectFormat(level?: string) {
    const oldest = level === "stale" || level === "session" ? 1 : this.#inForce;
    return (state) => formatOf(state) >= oldest && formatOf(state) <= this.#begun;
  }

  /** The operator is no caller, and deploys one release at a time. */
  deploy(): Promise<void> {
    const { clock } = this.witness.process;
    const options = { force: false, timeoutMs: 20_000 };
    return (this.#deploys = this.#deploys.then(async () => {
      const code = String(++this.#begun);
      const bundle = {
        file: "app.ts",
        code,
        manifest: loadRelease(code).manifest,
        startRunner: simulatedRunners(loadRelease),
      };
      const plan = await planDeploy(this.witness, clock, bundle, options);
      assert.deepEqual((await applyDeploy(this.witness, clock, bundle, plan, options)).behind, []);
      this.#inForce = this.#begun;
    }));
  }

  override async call(caller: Pick<Caller, "client">, index: number, drawn, hasKey = false) {
    const { nodes } = this.run.cluster;
    const faults = nodes.flatMap(({ process }) => (process?.isAlive ? [runnerFaultsOf(process.clock)] : []));
    const killedMs = faults.map((each) => each.killedMs);
    const answer = await super.call(caller, index, drawn, hasKey);
    if (faults.some((each, place) => each.killedMs > killedMs[place]!))
      this.run.hit("a runner is killed during a call");
    if (this.#begun > this.#inForce) this.run.hit("a call is answered during a deploy");
    return answer;
  }

  /** It fails, and so do the calls before it in its transaction. */
  callHanging(caller: Caller, index: number, action, before) {
    if (before === undefined) return this.call(caller, index, action);
    return this.transact(caller, index, [...before, [index, action]]);
  }

  /** No caller may notice it. */
  harmRunners(_caller: Caller, how: Mishap | "idle"): void {
    for (const { process } of this.run.cluster.nodes) {
      if (!process?.isAlive) continue;
      const faults = runnerFaultsOf(process.clock);
      if (process.clock.nowMs() < faults.killedMs + KILL_PAUSE_MS) continue;
      faults.mishap = how === "idle" ? null : how;
      if (how === "idle") for (const runner of faults.living) runner.kill();
    }
  }

  async callWrongly({ client }: Caller, index: number): Promise<void> {
    const room = deployedKind(this.run).one(client, this.roomAt(index));
    await assert.rejects(room.act({ tag: 5 }), { code: "REFUSED", message: /argument of "act"/u });
    await assert.rejects(room.describe(5), { code: "REFUSED", message: /argument of "describe"/u });
  }

  /** Sets a timer in a new room, by a method that leaves the state as it is. */
  async setAlarm({ client }: Caller, afterMs: number, replacesAnother: boolean): Promise<void> {
    const alarm = client.room(DEFINITIONS.alarms).at(String(++this.#alarms), { timeoutMs: 20_000 });
    if (replacesAnother) await alarm.set(3_600_000);
    await alarm.set(afterMs);
    for await (const rings of alarm.watch()) if (rings > 0) return assert.equal(rings, 1);
  }

  overfill(caller: Caller, index: number) {
    return this.call(caller, index, { fails: "grow" });
  }

  /** A call leaves a fast timer running, and a transaction that is slower than the timer stops it. */
  async stopTicker(_caller: Caller, periodMs: number): Promise<void> {
    const [id, options] = [String(++this.#tickers), { timeoutMs: 20_000 }];
    const ticker = this.witness.room(DEFINITIONS.tickers).at(id, options);
    await ticker.start(periodMs);
    const first = await ticker.count();
    for await (const { ticks } of ticker.watch()) if (ticks > first) break;
    // Without a claim that lasts, a transaction holds off no writer at all (rule 38).
    const { lowLimits } = this.run.world;
    if (lowLimits["transactions.claimsMax"] === 0 || "transactions.claimMs" in lowLimits) return ticker.stop();
    const seen = await this.witness.transact(async (tx) => {
      const { ticks } = await tx.room(DEFINITIONS.tickers).at(id).read();
      await this.run.world.sleep(80);
      tx.room(DEFINITIONS.tickers).at(id).stop();
      return ticks;
    }, options);
    assert.equal(await ticker.count(), seen);
    this.run.hit("a transaction holds off a timer");
  }

  override async end(): Promise<void> {
    await this.#deploys;
    await super.end();
  }
}

testModel("deployed rooms do what their calls, timers and effects say, once and in order, through deploys", {
  runs: 1,
  sampledRuns: 0,
  stepsMax: 110,
  nodes: [1, 1, 1, 1, 1, 3],
  commands: DEPLOYED_COMMANDS,
  conditions: [
    ...CONDITIONS,
    "a call is answered during a deploy",
    "a runner is killed during a call",
    "a call is repeated with its key",
    "a transaction holds off a timer",
  ],
  limits: SESSION_LIMITS,
  async start(run) {
    const model = new DeployedModel(run, deployedKind(run));
    await model.deploy();
    return model;
  },
  cluster: {
    ...SMALL_RESULTS,
    machines: [codeMachine(loadRelease, simulatedRunners(loadRelease)), appMachine()],
    runnerLimits: { methodMsMax: 100, roomBytesMax: ROOM_BYTES_MAX },
  },
  targets: [...DEPLOYED_ROOMS, "archive:cart:a"].map((room) => ({
    machine: APP_MACHINE,
    key: routingKeyOfRoom(room.replace(":", "/")),
  })),
});
