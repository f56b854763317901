/** The steps of the user's code, at which faults strike: how they are numbered, and what happens at each. */
import type { Lease } from "@quorate/lock";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { ClientStep, StepId } from "../faults/client-step.ts";
import { type CallSite, findCallSite } from "../platform/call-site.ts";
import type { CallFault } from "../faults/kinds/kind.ts";
import { strikeAt } from "../faults/strike-step.ts";
import type { Stage } from "../faults/stage.ts";

/** Numbers the steps of one entry of the options `clients` and `processes`, across its restarts. */
export class StepCounter {
  readonly client: number;
  readonly #paths = new Map<string, string[]>();
  readonly #counts = new Map<string, number>();

  constructor(client: number) {
    this.client = client;
  }

  next(shape: string, { path }: CallSite): StepId {
    const paths = this.#paths.get(shape) ?? [];
    if (!paths.includes(path)) this.#paths.set(shape, [...paths, path]);
    return this.nextAt(`${shape} ${this.#paths.get(shape)!.indexOf(path) + 1}`);
  }

  nextAt(site: string): StepId {
    const count = (this.#counts.get(site) ?? 0) + 1;
    this.#counts.set(site, count);
    return { client: this.client, site, count };
  }
}

/** Returns up to three lines. If a helper file would fill them all, the last one is that of its caller. */
function nameCallers({ path }: CallSite): string {
  const lines = [...new Set(path.split(","))];
  const fileOf = (line: string): string => line.slice(0, line.lastIndexOf(":"));
  const outside = lines.findIndex((line) => fileOf(line) !== fileOf(lines[0]!));
  return [...lines.slice(0, 2), ...lines.slice(Math.max(2, outside)).slice(0, 1)].join(" from ");
}

/** The steps of one life. */
export class Steps {
  readonly counter: StepCounter;
  /** Its locks, and the functions that it runs for a lock, a job or a schedule. */
  holdings = 0;
  /** By id: the leases that it has taken or extended, and has not released. */
  readonly leases: Map<string, Lease> = new Map();
  /** Called when a timer is set. Returns the function that takes its step. */
  prepareTimer: (ms: number) => () => void = () => {
    const site = findCallSite();
    return () => {
      this.strike(this.counter.next("timer", site), "after", "in a wait", nameCallers(site));
    };
  };
  readonly #stage: Stage;
  readonly #machine: ClientMachine;
  readonly #node: VirtualNode | undefined;

  /** @param node - the node at which its connections stay, if any. */
  constructor(stage: Stage, machine: ClientMachine, counter: StepCounter, node: VirtualNode | undefined) {
    this.#node = node;
    this.#stage = stage;
    this.#machine = machine;
    this.counter = counter;
  }

  /** Starts a timer. Its step is the moment before it fires. */
  after(ms: number, then: () => void): () => void {
    const { process } = this.#machine;
    const takeStep = this.prepareTimer(ms);
    let cancel = process.clock.after(ms, () => {
      takeStep();
      if (process.isRunning) then();
      else cancel = process.clock.after(0, then);
    });
    return () => cancel();
  }

  /** Takes a step. The result stays pending while the client is paused, and for ever if it is killed. */
  pass(place: StepId, side: "before" | "after", when: string, line: string): Promise<void> {
    this.strike(place, side, when, line);
    return new Promise((resolve) => this.#machine.process.enter(resolve));
  }

  takeStatement(topic: string, database: string): void {
    this.strike(
      this.counter.nextAt(`statement ${topic}, ${database}`),
      "before",
      `before it sends ${topic} to ${database}`,
      "",
    );
  }

  /** Takes the step before the first line of the user's code. */
  begin(): void {
    this.strike(this.counter.nextAt("start"), "before", "", "", "life");
  }

  strike(
    id: StepId,
    side: "before" | "after",
    when: string,
    line: string,
    begins?: ClientStep["begins"],
    key?: string,
  ): CallFault | undefined {
    const step = {
      ...id,
      site: `${side} ${id.site}`,
      place: `${when} ${line}`,
      begins,
      key,
      isHolder: this.holdings > 0 || this.leases.values().some((lease) => lease.remainingMs() > 0),
    };
    return strikeAt(this.#stage, { machine: this.#machine, node: this.#node, when, line }, step);
  }
}
