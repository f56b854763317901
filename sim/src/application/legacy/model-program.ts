/**
 * A user's machine, clients and invariants as a system under test of the models.
 *
 * The models lack scripted faults, and all of Quorate's API besides the `Caller`. A program that may also run as an
 * application is not wrong to use them. It then sets `need`, which ends the run, and voids its result.
 */
import { QuorateError } from "@quorate/base";
import { KV_NAME } from "@quorate/kv";
import { LOCK_MACHINE } from "@quorate/lock";
import type { Caller, MachineDefinition, Shape } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { type ClientTools, createClientTools, type ScriptedFaults } from "../../clients/client-tools.ts";
import type { LoadSize, Program, SystemUnderTest } from "../../clients/program.ts";
import type { LogMachines } from "../../model/machines-under-test.ts";
import type { ModelCluster } from "../../model/model-cluster.ts";
import type { SimulatedClient } from "../../model/simulated-client.ts";
import { Random } from "../../scenarios/random.ts";
import { enterPlatform } from "../platform/platform.ts";
import type { SimulateOptions } from "./machine-options.ts";

/** What the clients of an application have besides a `Caller`. The type demands each member of `Quorate`. */
const APPLICATION_MEMBERS = Object.keys({
  ...{ kv: 0, lock: 0, client: 0, owner: 0, room: 0, table: 0, queue: 0, schedule: 0, keyspace: 0, tenants: 0 },
  ...{ keyspaces: 0, log: 0, replicate: 0, seed: 0, machine: 0, keyed: 0, actor: 0, atomic: 0, transact: 0, close: 0 },
  groups: 0,
} satisfies Record<Exclude<keyof Quorate, symbol> | "groups", 0>);

/** Has every member, and never resolves. An error in its place would make a client that retries at once spin for ever. */
const INERT: never = new Proxy(() => undefined, { get: () => INERT, apply: () => INERT }) as never;

export class ModelProgram<S extends Shape> implements SystemUnderTest {
  readonly ownMachines: readonly string[] = [];
  readonly sizes: readonly LoadSize[] = [];
  readonly programs: readonly Program[];
  /** Why the program cannot run in the models; null if it can. */
  need: string | null = null;
  /** Those of the last run. */
  readonly hits: Map<string, number> = new Map();
  readonly notes: { readonly atMs: number; readonly text: string }[] = [];
  readonly #options: SimulateOptions<S>;
  readonly #mayLeave: boolean;
  readonly #machines: LogMachines;

  /** @param mayLeave - whether the program can run as an application instead. */
  constructor(options: SimulateOptions<S>, mayLeave: boolean) {
    const { machine, next = machine, clients } = options;
    this.#options = options;
    this.#mayLeave = mayLeave;
    this.#machines = {
      machines: [machine as unknown as MachineDefinition<Shape>],
      next: [next as unknown as MachineDefinition<Shape>],
    };
    this.programs = clients.map(
      (program) => (world, client, number) =>
        this.#perform(world, client, (caller) => program(caller, this.#createTools(world, client, number))),
    );
  }

  readonly machinesOf = (): LogMachines => this.#machines;

  begin(): void {
    const { begin } = this.#options;
    this.hits.clear();
    this.notes.length = 0;
    if (!this.#mayLeave) return begin?.();
    // There is no clock yet, so timers and dates throw. An application has them, and reports any other error.
    void (async () => begin?.())().catch(() => (this.need ??= "begin needs a clock or a random source, or throws"));
  }

  readonly readBack: Program = (world, client) =>
    this.#perform(world, client, async (caller) => {
      for (const invariant of this.#options.invariants ?? []) {
        const witness = await invariant(caller);
        if (witness !== null && witness !== undefined) world.report("U1", String(witness));
      }
    });

  #perform(world: ModelCluster, client: SimulatedClient, program: (caller: Caller) => Promise<void>): Promise<void> {
    const random = new Random(world.seed, `Math.random of ${client.id}`);
    const enter = enterPlatform({
      clock: client.process.clock,
      random: () => random.fraction(),
      fail: (witness) => (this.#mayLeave ? this.#leave(world, "a client uses real I/O") : world.report("X1", witness)),
      isAlive: () => client.process.isAlive,
      whenEnded: (ended) => client.process.whenEnded(ended),
    });
    client.process.within = enter;
    const caller = this.#mayLeave ? this.#withExits(world, client.caller) : withoutRooms(client.caller);
    return enter(async () => program(caller));
  }

  #leave(world: ModelCluster, need: string): never {
    this.need ??= need;
    world.report("X1", need);
    return INERT;
  }

  /** Returns a caller that leaves the models when the program reaches for more than its machine. */
  #withExits(world: ModelCluster, caller: Caller): Caller {
    const callerOf = (machine: string): Caller =>
      machine === KV_NAME || machine === LOCK_MACHINE ? this.#leave(world, `a client calls "${machine}"`) : caller;
    const own: Caller = {
      call: (machine, ...rest) => callerOf(machine).call(machine, ...rest),
      read: (machine, ...rest) => callerOf(machine).read(machine, ...rest),
      watch: (machine, ...rest) => callerOf(machine).watch(machine, ...rest),
      settle: (...values) => caller.settle(...values),
      session: (...values) => caller.session(...values),
    };
    for (const name of APPLICATION_MEMBERS) {
      const get = (): never => this.#leave(world, `a client uses caller.${name}`);
      Object.defineProperty(own, name, { get, enumerable: true, configurable: true });
    }
    return own;
  }

  #createTools(world: ModelCluster, client: SimulatedClient, number: number): ClientTools {
    const scriptFault = (): never =>
      this.#mayLeave ? this.#leave(world, "a client scripts a fault") : refuseScriptedFault();
    return createClientTools(world.seed, {
      number,
      clock: client.process.clock,
      sleep: (ms) => client.sleep(ms),
      isLoaded: () => world.isLoaded && this.need === null,
      violated: (witness) => world.report("U1", witness),
      hit: (condition) => void this.hits.set(condition, (this.hits.get(condition) ?? 0) + 1),
      note: (text) => {
        if (world.violation === null) this.notes.push({ atMs: world.time.nowMs, text: `client ${number} ${text}` });
      },
      faults: new Proxy({} as ScriptedFaults, { get: () => scriptFault }),
    });
  }
}

/** Explains what `keyedClient(caller, …)` and `caller.keyed(…)` need. */
function withoutRooms(caller: Caller): Caller {
  const get = (): never => {
    const message = "With the option machine, a client has no rooms. Call simulate({ machines: [rooms], … }) instead.";
    throw new QuorateError("BAD_OPTION", "not-applied", message);
  };
  return Object.defineProperties(caller, { groups: { get, configurable: true }, keyed: { get, configurable: true } });
}

function refuseScriptedFault(): never {
  const message = "simulate: scripted faults work only with the faults of APPLICATION_FAULTS.";
  throw new QuorateError("BAD_OPTION", "not-applied", message);
}
