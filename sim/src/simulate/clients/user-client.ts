/** One life of a process that runs the user's code: its machine, its connection, its platform and its tools. */
import * as fc from "fast-check";
import type { Quorate } from "@quorate/sdk";
import { createClientTools } from "../client-tools.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { CallSteps } from "./call-steps.ts";
import { scriptedFaults } from "../faults/scripted-faults.ts";
import type { Stage } from "../faults/stage.ts";
import type { FileSettings } from "../files/settings.ts";
import type { LoadTools } from "../options.ts";
import { mayGoOn } from "../platform/busy-loops.ts";
import { findCallSite } from "../platform/call-site.ts";
import { checkTool } from "./tool-arguments.ts";
import { Connections } from "./connections.ts";
import type { Identity } from "../platform/context.ts";
import { isHalted } from "../platform/death.ts";
import { enterPlatform } from "../platform/platform.ts";
import type { ClientStage } from "./stage.ts";
import { type StepCounter, Steps } from "./steps.ts";
import { COUNTED, COUNTED_IF_USED } from "../story/story.ts";
import { findFollower } from "../faults/kinds/nodes.ts";
import { tellDraw } from "../story/tell-draw.ts";
import { type CallWatcher, WatchedCalls } from "../story/watched-calls.ts";

/** For `begin` and the invariants. */
function withoutSteps({ history, ttls, story }: Stage): CallWatcher {
  return {
    show: (value) => story.show(value),
    run(call, invoke) {
      history.checkCallOfInvariant(call);
      ttls.noteCall(call);
      return invoke();
    },
    runCallback: async (_call, _values, invoke) => invoke(),
  };
}

/** Returns the node at which a new life stays, if any. */
function chooseNode(
  { plan, cluster, nextNodes }: ClientStage,
  client: number,
  number: number,
): VirtualNode | undefined {
  const planned = nextNodes.get(client);
  nextNodes.delete(client);
  return planned ?? (plan.mode === "at-followers" ? findFollower(cluster, number) : undefined);
}

/** Stands for the connection in a simulation without nodes. */
const NO_CONNECTION = new Proxy({} as Quorate, {
  get(_target, name) {
    throw new TypeError(`q.${String(name)} needs Quorate, but this simulation has nodes: 0.`);
  },
});

export class UserClient {
  readonly name: string;
  readonly machine: ClientMachine;
  /** Calls through it are no steps. */
  readonly connection: Quorate;
  /** Null for `begin` and the invariants, which no fault hits. */
  readonly steps: Steps | null;
  readonly files: FileSettings;
  readonly #stage: ClientStage;
  readonly #number: number;
  readonly #watcher: CallWatcher;
  readonly #enter: <T>(run: () => T) => T;
  /** Those that the code opens by `connect()`. Null without nodes. */
  readonly #connections: Connections | null;
  readonly #load = new AbortController();

  constructor(stage: ClientStage, name: string, number: number, counter: StepCounter | null, identity?: Identity) {
    const { cluster, plan, run } = stage;
    const { sessionTtlMs, ...limits } = counter === null ? {} : plan.limits;
    const onWarning = (message: string): void => void stage.story.add("note", name, `warns: ${message.slice(0, 200)}`);
    const follower = counter === null ? undefined : chooseNode(stage, counter.client, number);
    const route =
      follower === undefined
        ? { endpoints: cluster.endpoints }
        : { endpoints: [follower.endpoint], staysAtOneNode: true };
    const options = {
      ...route,
      onWarning,
      ...(sessionTtlMs === undefined ? {} : { sessionTtlMs }),
    };
    const client = cluster.nodes.length === 0 ? null : cluster.world.connect(options, limits);
    const machine = client ?? cluster.world.addMachine();
    // All lives of a process have the same name, but must not draw the same numbers.
    const random = run.random(`Math.random of ${counter === null ? name : `client ${number}`}`);
    this.name = name;
    this.machine = Object.assign(machine, { name });
    this.connection = client ?? NO_CONNECTION;
    this.steps = counter && new Steps(stage, machine, counter, follower);
    this.#stage = stage;
    this.#number = number;
    this.#watcher = this.steps === null ? withoutSteps(stage) : new CallSteps(stage, this.steps, machine, name, number);
    const connections =
      client && new Connections(stage, client, this.#watcher, counter === null ? {} : plan.limits, route);
    this.#connections = connections;
    this.files = stage.files.attach(name, machine, counter, identity);
    this.#enter = enterPlatform({
      clock: { ...machine.process.clock, after: (ms, then) => this.#after(ms, then) },
      random: () => random.fraction(),
      fail: (witness) => run.fail("X1", witness),
      skipsRun: (error) => this.skipsRun(error),
      isAlive: () => machine.process.isAlive,
      whenEnded: (ended) => machine.process.whenEnded(ended),
      time: cluster.world.time,
      files: this.files,
      tcp: stage.tcp.attach(name, machine, this.steps),
      ...(identity && { identity }),
      ...(connections && { connect: (create, given) => connections.open(create, given) }),
    });
    if (counter === null) stage.story.tally.statements.ignore(name);
    machine.process.within = this.#enter;
    machine.process.onReached = (moment) => moment === "session-lost" && stage.story.count(COUNTED.sessionsLost);
    if (counter !== null && plan.latencyMs > 0) cluster.world.delay(machine, cluster.nodes, plan.latencyMs);
  }

  /** Runs a function of the user, and closes the connection after it. */
  async perform<T>(program: (quorate: Quorate, tools: LoadTools) => T | Promise<T>): Promise<T | undefined> {
    if (this.#connections === null) return this.serve((tools) => program(NO_CONNECTION, tools));
    const quorate = new WatchedCalls(this.#watcher, this.#stage.machines).wrap(this.connection);
    const result = await this.serve((tools) => program(quorate, tools));
    const leak = await this.#stage.leaks.findLeak(this.machine);
    if (leak !== null) this.#stage.run.fail("U1", leak);
    await this.#stage.leaks.noteReturn(this.machine, [this.connection, ...this.#connections.opened]);
    await this.connection.close();
    await this.#connections.close();
    return result;
  }

  /** Runs a function of the user, and leaves the connection open. A wait that `signal` has aborted counts as its return. */
  async serve<T>(main: (tools: LoadTools) => T | Promise<T>): Promise<T | undefined> {
    const { signal } = this.#load;
    if (!this.#stage.isLoaded()) this.#load.abort();
    this.steps?.begin();
    try {
      return await this.#enter(async () => main(this.#createTools()));
    } catch (error) {
      // A dead process is stopped by an exception, and never returns.
      if (!this.machine.process.isAlive || this.skipsRun(error)) return new Promise(() => undefined);
      const isAbort = signal.aborted && [error, (error as Error | null)?.cause].includes(signal.reason);
      if (isAbort && this.steps !== null) return undefined;
      throw error;
    }
  }

  endLoad(): void {
    this.machine.process.enter(() => this.#load.abort());
  }

  /** If `fc.pre` has thrown `error`, ends the run as a violation does. `runApplication` knows by the count that it is none. */
  skipsRun(error: unknown): boolean {
    if (!fc.PreconditionFailure.isFailure(error)) return false;
    const { run, story } = this.#stage;
    if (!story.isOver) story.count(COUNTED_IF_USED.skippedRuns);
    run.fail("X1", "fc.pre has skipped this run");
    return true;
  }

  #after(ms: number, then: () => void): () => void {
    if (this.steps === null) return this.machine.process.clock.after(ms, then);
    const noteEnd = this.#stage.story.tally.timers.noteStart(ms);
    if (noteEnd === undefined) return this.steps.after(ms, then);
    const cancel = this.steps.after(ms, () => {
      noteEnd("fired");
      then();
    });
    return () => {
      noteEnd("cleared");
      cancel();
    };
  }

  #createTools(): LoadTools {
    const { run, story, draws } = this.#stage;
    const number = this.#number;
    const tools = createClientTools(
      run.seed,
      {
        number,
        clock: this.machine.process.clock,
        sleep: (...values) =>
          new Promise((resolve) => {
            checkTool("sleep", values);
            this.#after(values[0], resolve);
          }),
        isLoaded: (...values) => {
          checkTool("isLoaded", values);
          story.beginRound(this.name);
          return mayGoOn("isLoaded") && this.#stage.isLoaded();
        },
        violated: (...values) => {
          checkTool("violated", values);
          if (!isHalted()) run.fail("U1", values[0]);
        },
        hit: (...values) => {
          checkTool("hit", values);
          story.count(values[0]);
        },
        note: (...values) => {
          checkTool("note", values);
          story.add("note", this.name, String(values[0]), findCallSite().line).isOfUser = true;
        },
        faults: scriptedFaults(this.#stage, this.machine, this.#stage.findHostFaults),
      },
      draws,
      (draw) => tellDraw(story, this.name, draw),
    );
    return {
      ...tools,
      random: (...values) => {
        checkTool("random", values);
        return tools.random(...values);
      },
      draw: (...values: Parameters<LoadTools["draw"]>) => {
        checkTool("draw", values);
        return tools.draw(...values) as never;
      },
      signal: this.#load.signal,
    };
  }
}
