import { APP_MACHINE, appMachine, codeMachine, type Deploy, inProcessRunners } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { applyDeploy, callCode, planDeploy, queryCode, readDeploys } from "@quorate/cluster";
import type { CallOptions } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import { STEPS_BY_PROTOCOL } from "../../facts/steps.ts";
import { usesTokens } from "../../world/tokens-file.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../world/virtual-world.ts";
import type { Random } from "../random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attemptDated } from "./dated-call.ts";
import { loadRelease, markedRoom, migrationsUpTo, type Release } from "./deployed-app.ts";
import { Orders } from "./orders.ts";
import {
  attempt,
  type Copy,
  drawNames,
  eventually,
  type MoveTarget,
  PATIENT,
  roomTarget,
  type Target,
  type Workload,
  type WorkloadKind,
} from "./workload.ts";

/** Clients only name the room and its methods. */
const marks = markedRoom({ mark: 0 });
/** Longer than the pause of a timer that has thrown. */
const TIMERS_MS = 80_000;
const HELD_MS = 500;
/** Only the first release calls this room, because a later call would start its timer again. */
const IDLE_ROOM = "idle";

/** An operator deploys one release after the other, while clients call its rooms and place orders. */
export const deploys: WorkloadKind = {
  machines: [codeMachine(loadRelease), appMachine()],
  loadMs: 1_200,
  steps: [...STEPS_BY_PROTOCOL.deploys, "install", "effects deliver", "decide", "kv call"],
  always: ["workload"],
  events: ["deploy under faults", "deploy refused", "order repeated", "order completed again"],
  create: (run, cluster, connect) => new Deploys(run, cluster, connect),
};

class Deploys implements Workload {
  readonly targets: readonly Target[];
  readonly strikes: Orders["strikes"];
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #connectOperator: () => VirtualClient;
  readonly #orders: Orders;
  readonly #ids: readonly string[];
  /** By room: the highest mark that a client has got from it. */
  readonly #seen = new Map<string, number>();
  #mark = 0;
  #first: Deploy | null = null;
  #deploying: Promise<unknown> = Promise.resolve();

  constructor(run: ScenarioRun, cluster: VirtualCluster, connect: VirtualCluster["connect"]) {
    this.#run = run;
    this.#cluster = cluster;
    this.#connectOperator = () => connect(usesTokens(run.config) ? { token: "admin" } : {});
    this.#orders = new Orders(run, cluster, connect);
    this.strikes = this.#orders.strikes;
    this.#ids = drawNames(run.random("marked rooms"), 4);
    this.targets = [...this.#ids.map((id) => roomTarget(APP_MACHINE, `marks/${id}`)), ...this.#orders.targets];
  }

  async prepare(client: VirtualClient): Promise<void> {
    // Waiting a minute for the timer takes as long as ten runs.
    const isRetryQuick = this.#run.config.lowLimits?.["app.timerRetryMs"] !== undefined;
    const hasFlaw = this.#run.random("flaw").below(isRetryQuick ? 2 : 32) === 0;
    await this.#deploy({ mark: ++this.#mark, ...(hasFlaw ? { flaw: "timer" } : {}) }, PATIENT.timeoutMs!);
    await client.room(marks).at(IDLE_ROOM, PATIENT).touch({ peer: this.#ids[0]!, timerMs: 0 });
    this.#first = await this.#operate((operator) => queryCode(operator, MAIN_GROUP, { kind: "whole" }, PATIENT));
    this.#orders.start();
  }

  /** Only the group of one room gets a deploy. The room then sends to the others, and moves. */
  async stageMoves(client: VirtualClient, move: MoveTarget): Promise<void> {
    const { world } = this.#run;
    if (this.#run.random("staged deploy").below(2) === 0) return;
    const [id] = this.#ids as [string];
    const { group } = await client.client.groups.locate(APP_MACHINE, `marks/${id}`, PATIENT);
    const release = this.#cluster.stepTraps.intercept(
      (command) => command.step === "install" && command.group !== group,
      Infinity,
      ({ clock, submit, done }) => void clock.after(HELD_MS, () => submit(done)),
    );
    const mark = ++this.#mark;
    this.#run.spawn((this.#deploying = this.#deploy({ mark }, PATIENT.timeoutMs!).finally(release)));
    while ((await this.#see(id, () => client.room(marks).at(id, PATIENT).mark())) < mark) await world.sleep(10);
    await Promise.all(this.#ids.map((peer) => client.room(marks).at(id, PATIENT).touch({ peer, timerMs: null })));
    await move(this.targets[0]!);
    await this.#see(id, () => client.room(marks).at(id, PATIENT).mark());
    await this.#deploying;
  }

  async work(endMs: number): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random(`deploys until ${endMs}`);
    for (await world.sleep(random.below(400)); world.nowMs < endMs; await world.sleep(random.below(400))) {
      const { outcome } = await attempt(() => this.#deploy({ mark: ++this.#mark }, 1_000));
      if (outcome === "ok") this.#run.hit("deploy under faults");
    }
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    if (random.below(3) === 0) return this.#orders.place(client, random, options);
    const id = random.pick(this.#ids);
    const marked = client.room(marks).at(id, options);
    const input = { peer: random.pick(this.#ids), timerMs: random.pick([null, null, 0, 200]) };
    const { outcome } = await attemptDated(this.#cluster, () =>
      this.#see(id, random.below(3) === 0 ? marked.mark : () => marked.touch(input)),
    );
    return outcome === "ok";
  }

  async verify(client: VirtualClient): Promise<void> {
    const run = this.#run;
    await this.#requireOneDeploy(client);
    // An order that an operator has given up may still arrive, and turn this one away.
    await eventually(run, "U3", PATIENT.timeoutMs!, async () => {
      const { outcome } = await attempt(() => this.#deploy({ mark: ++this.#mark }, PATIENT.timeoutMs!));
      return outcome === "ok" ? "" : "no deploy succeeds";
    });
    await this.#requireRefusal(run.random("refusal").pick(["migration", "load"] as const));
    await this.#installLate(client);
    await this.#checkRooms(client, this.#mark);
    await this.#orders.verify(client);
  }

  async verifyCopy(client: VirtualClient, { isBackup }: Copy): Promise<void> {
    await this.#requireOneDeploy(client);
    if (isBackup) await this.#orders.verifyCopy(client);
  }

  async #operate<T>(work: (operator: VirtualClient) => Promise<T>): Promise<T> {
    const operator = this.#connectOperator();
    try {
      return await work(operator);
    } finally {
      await operator.close();
    }
  }

  /** Sends what a deposed leader may still have under way: its copy of an earlier deploy. */
  async #installLate(client: VirtualClient): Promise<void> {
    const { group } = await client.client.groups.locate(APP_MACHINE, `marks/${IDLE_ROOM}`, PATIENT);
    const first = this.#first!;
    const id = await this.#operate((operator) => callCode(operator, group, { kind: "install", ...first }, PATIENT));
    if (id <= first.id) this.#run.fail("U2", `group ${group} has returned to deploy ${id}`);
  }

  #deploy(release: Release, timeoutMs: number): Promise<void> {
    // The flaw of a load shows only on the nodes, as with another version of Node.
    const app = loadRelease(JSON.stringify(release.flaw === "load" ? { mark: release.mark } : release));
    const [bundle, options] = [
      {
        file: "app.ts",
        code: JSON.stringify(release),
        manifest: app.manifest,
        startRunner: inProcessRunners(() => app),
      },
      { force: false, timeoutMs },
    ];
    return this.#operate(async (operator) => {
      const { clock } = operator.process;
      const plan = await planDeploy(operator, clock, bundle, options);
      const { behind } = await applyDeploy(operator, clock, bundle, plan, options);
      if (behind.length > 0)
        throw new QuorateError("DEADLINE", "applied", `group ${behind[0]!.group} has not switched`);
    });
  }

  async #see(id: string, ask: () => Promise<number>): Promise<number> {
    const before = this.#seen.get(id) ?? 0;
    const mark = await ask();
    if (mark < before) this.#run.fail("U2", `room ${id} has returned from code ${before} to code ${mark}`);
    this.#seen.set(id, Math.max(mark, this.#seen.get(id) ?? 0));
    return mark;
  }

  #requireOneDeploy(client: VirtualClient): Promise<void> {
    return eventually(this.#run, "U3", 20_000, async () => {
      const ids = (await readDeploys(client, { timeoutMs: PATIENT.timeoutMs! })).map(({ deploy }) => deploy?.id);
      return ids.every((id) => id === ids[0]) ? "" : `the groups have the deploys ${ids.join(", ")}`;
    });
  }

  async #requireRefusal(flaw: "migration" | "load"): Promise<void> {
    const error: unknown = await this.#deploy({ mark: this.#mark + 2, flaw }, PATIENT.timeoutMs!).catch(
      (thrown: unknown) => thrown,
    );
    if (!(error instanceof QuorateError) || error.code !== "BAD_OPTION")
      this.#run.fail("U4", `a deploy with a flaw in its ${flaw} ends with: ${String(error)}`);
    this.#run.hit("deploy refused");
  }

  async #checkRooms(client: VirtualClient, mark: number): Promise<void> {
    const run = this.#run;
    const rooms = [...this.#ids, IDLE_ROOM].map((id) => client.room(marks).at(id, PATIENT));
    for (const marked of rooms) {
      const [found, { passed }] = [await marked.mark(), await marked.read()];
      if (found !== mark)
        run.fail("U4", `room ${marked.id} runs code ${found}, but ${mark} was the last to be accepted`);
      if (passed.join() !== [passed[0], ...migrationsUpTo(mark, passed[0])].join())
        run.fail("U5", `under code ${mark}, room ${marked.id} has passed [${passed.join()}]`);
    }
    for (const endMs = run.world.nowMs + TIMERS_MS; ; await run.world.sleep(2_000)) {
      const states = await Promise.all(rooms.map((marked) => marked.read()));
      const lacking = states.reduce((sum, { sent, heard }) => sum + sent - heard, 0);
      if (lacking === 0 && !states.some(({ isArmed }) => isArmed)) return;
      if (run.world.nowMs > endMs) run.fail(lacking === 0 ? "U6" : "Q3", `the rooms stay at ${JSON.stringify(states)}`);
    }
  }
}
