import { type AppCode, appMachine, codeMachine, type LoadCode, loadApp, watchBuiltins } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { applyDeploy, planDeploy } from "@quorate/cluster";
import type { MachineDefinition, Shape } from "@quorate/machine";
import type { FaultedRun } from "../../faults/faulted-run.ts";
import { eventually } from "../../world/facts/patience.ts";
import { withRoomGlobals } from "../../world/room-globals.ts";
import { simulatedRunners } from "../../world/runners.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import { inZone } from "../platform/time-zone.ts";

const TRY_MS = 2_000;
/** A real runner has this time zone on every machine. */
const RUNNER_ZONE = "UTC";

/** Throws as a runner would, for instance if `state` uses the clock. */
export function loadModule(module: object): AppCode {
  return withRoomGlobals(
    0,
    () => 0,
    () => inZone(RUNNER_ZONE, () => watchBuiltins(loadApp(module))),
  );
}

function inZoneOfRunner(app: AppCode): AppCode {
  return {
    manifest: app.manifest,
    takesChunks: app.takesChunks === true,
    query: (...values) => inZone(RUNNER_ZONE, () => app.query(...values)),
    present: (...values) => inZone(RUNNER_ZONE, () => app.present(...values)),
    call: (...values) => inZone(RUNNER_ZONE, () => app.call(...values)),
  };
}

/** Gets the date of a room's timer, or of the last delayed job that it has added to a queue. Null cancels it. */
export type DueDateListener = (id: string, dateMs: number | null) => void;

function withDueDates(app: AppCode, onDueDate: DueDateListener): AppCode {
  return {
    manifest: app.manifest,
    takesChunks: app.takesChunks === true,
    query: (...values) => app.query(...values),
    present: (...values) => app.present(...values),
    call(stored, method, input, host) {
      const outcome = app.call(stored, method, input, {
        key: host.key,
        chunks: host.chunks,
        get dateMs() {
          return host.dateMs;
        },
        send: (...values) => host.send(...values),
        addJob(queue, data, options) {
          host.addJob(queue, data, options);
          if (options?.dueDateMs !== undefined) onDueDate(`job of ${host.key} in ${queue}`, options.dueDateMs);
        },
      });
      if (outcome[0] !== null) onDueDate(host.key, outcome[0]?.timerMs ?? null);
      return outcome;
    },
  };
}

/** Deploys the releases of an application in one run. Its modules run as they are: a release's number is its code. */
export class Deploys {
  readonly machines: readonly MachineDefinition<Shape>[];
  readonly #run: FaultedRun;
  readonly #apps: readonly AppCode[];

  constructor(run: FaultedRun, modules: readonly object[], onDueDate: DueDateListener) {
    const apps = modules.map((module) => inZoneOfRunner(withDueDates(loadModule(module), onDueDate)));
    const load: LoadCode = (code) => apps[Number(code)]!;
    this.#run = run;
    this.#apps = apps;
    this.machines = [codeMachine(load, simulatedRunners(load)), appMachine()] as MachineDefinition<Shape>[];
  }

  /** Deploys the later releases in their order, each in its own share of `ms`. Faults may strike meanwhile. */
  async roll(cluster: VirtualCluster, ms: number): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random("deploys");
    const [beganMs, shareMs] = [world.nowMs, ms / (this.#apps.length - 1)];
    for (let release = 1; release < this.#apps.length; release++) {
      await world.sleep(Math.max(0, beganMs + (release - 1 + random.fraction()) * shareMs - world.nowMs));
      this.#run.ledger.record({
        cause: "scheduled",
        kind: "deploy",
        target: "",
        text: `deploy of deploys[${release - 1}]`,
      });
      await this.deploy(cluster, release);
    }
  }

  /** Repeats the command until all groups have switched, as an operator would. */
  async deploy(cluster: VirtualCluster, release: number): Promise<void> {
    const { world } = this.#run;
    const operator = cluster.connect();
    const { clock } = operator.process;
    const app = this.#apps[release]!;
    const bundle = {
      file: "app",
      code: String(release),
      manifest: app.manifest,
      startRunner: simulatedRunners(() => app),
    };
    const options = { force: true, timeoutMs: TRY_MS };
    await eventually(world, "U3", async () => {
      try {
        const plan = await planDeploy(operator, clock, bundle, options);
        if ((await applyDeploy(operator, clock, bundle, plan, options)).behind.length === 0) return "";
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        if (error.code === "BAD_OPTION") this.#run.fail("U1", `deploys[${release - 1}] is refused. ${error.message}`);
      }
      return `release ${release} is not in force`;
    });
    await operator.close();
  }
}
