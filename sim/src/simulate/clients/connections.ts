/** The connections that one simulated process opens with `connect()`. They share its machine, and so its faults. */
import type { RunPlan } from "../faults/run-plan.ts";
import type { MachineDefinition, Shape } from "@quorate/machine";
import {
  checkConnectOptions,
  clientEndpointOf,
  type ConnectArgument,
  type ConnectOptions,
  type Quorate,
  type QuorateLite,
} from "@quorate/sdk";
import type { CreateConnection } from "@quorate/server/portable";
import { keyedSeed, Purpose } from "../../world/facts/keyed-random.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../world/virtual-world.ts";
import type { Habits } from "../faults/habits.ts";
import type { Story } from "../story/story.ts";
import { type CallWatcher, WatchedCalls } from "../story/watched-calls.ts";
import { findCallSite } from "../platform/call-site.ts";
import { Reference } from "../platform/event-loop.ts";
import { findContext, findProcess, refuse } from "../platform/context.ts";

type Route = Pick<ConnectOptions, "endpoints" | "staysAtOneNode">;

interface ConnectionStage {
  readonly cluster: VirtualCluster;
  readonly story: Story;
  readonly habits: Habits;
  readonly machines: readonly MachineDefinition<Shape>[];
}

export class Connections {
  readonly opened: QuorateLite[] = [];
  readonly #stage: ConnectionStage;
  readonly #machine: VirtualClient;
  readonly #watcher: CallWatcher;
  readonly #limits: RunPlan["limits"];
  readonly #route: Route;
  #isClosed = false;

  constructor(
    stage: ConnectionStage,
    machine: VirtualClient,
    watcher: CallWatcher,
    limits: RunPlan["limits"],
    route: Route,
  ) {
    this.#route = route;
    this.#stage = stage;
    this.#machine = machine;
    this.#watcher = watcher;
    this.#limits = limits;
  }

  /** Any endpoints lead to the simulated nodes. Those have no name to check, no tokens and no TLS. */
  open<T extends QuorateLite>(create: CreateConnection<T>, argument: ConnectArgument): T {
    const { cluster, habits, story, machines } = this.#stage;
    const { world } = cluster;
    const machine = this.#machine;
    const { sessionTtlMs, ...limits } = this.#limits;
    const options = checkConnectOptions(argument, []);
    // A malformed address throws, as in production.
    for (const address of options.endpoints) clientEndpointOf(address, options);
    habits.noteLifetime(Number(options.sessionTtlMs));
    const ttlMs = options.sessionTtlMs ?? sessionTtlMs;
    const connection = create(
      {
        clock: machine.process.clock,
        createDial: () => world.createDial(machine, machine.process),
        seed: keyedSeed(world.seed, Purpose.clientSeed, machine.address, this.opened.length + 1),
        owner: machine.owner,
        staysAtOneNode: false,
        limits,
        onWarning: (message) => void story.add("note", machine.name!, `warns: ${message.slice(0, 200)}`),
      },
      { ...options, ...this.#route, ...(ttlMs === undefined ? {} : { sessionTtlMs: ttlMs }) },
    );
    this.opened.push(connection);
    keepAliveUntilClosed(connection);
    return new WatchedCalls(this.#guardedWatcher(), machines).wrap(
      connection as QuorateLite as Quorate,
    ) as QuorateLite as T;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const connection of this.opened) await connection.close();
  }

  /** A variable can keep a connection for longer than its process lives. Calls through it would never return. */
  #guardedWatcher(): CallWatcher {
    const { process: owner, run } = findContext()!;
    const { line } = findCallSite();
    const { process, name } = this.#machine;
    return {
      show: (value) => this.#watcher.show(value),
      runCallback: (...values) => this.#watcher.runCallback(...values),
      run: (call, invoke) => {
        const hasEnded = this.#isClosed || !process.isAlive || run.isOver;
        if (!hasEnded || findProcess() === owner) return this.#watcher.run(call, invoke);
        if (call.shape === "close") return Promise.resolve();
        return refuse(
          "uses the connection of a process that has ended",
          `${name} opened it at ${line}. Let each process call connect(), and keep no connection in a shared variable`,
        );
      },
    };
  }
}

/** A real connection keeps its process alive by its sockets. */
function keepAliveUntilClosed(connection: QuorateLite): void {
  const reference = new Reference(findProcess()!.loop).setActive(true);
  const closeConnection = connection.close.bind(connection);
  const close: QuorateLite["close"] = (...values) =>
    closeConnection(...values).finally(() => reference.setActive(false));
  Object.assign(connection, { close, [Symbol.asyncDispose]: close });
}
