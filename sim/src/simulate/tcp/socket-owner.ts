/** One life as the owner of sockets: the order of its events, the steps at which faults strike it, and its death. */
import type { HostTarget } from "../faults/kinds/kind.ts";
import type { HostStep } from "../faults/host-step.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { StepId } from "../faults/client-step.ts";
import type { HostAim } from "../faults/host-aim.ts";
import type { HostFaults } from "../faults/host-faults.ts";
import { KINDS } from "../faults/kinds/table.ts";
import type { Links } from "../faults/links.ts";
import type { Stage } from "../faults/stage.ts";
import type { AimedFault } from "../options.ts";
import { findDistantCallSite } from "../platform/call-site.ts";
import { COUNTED_IF_USED } from "../story/story.ts";
import type { Endpoint } from "./endpoint.ts";

/** What all sockets of a run share. */
export interface Surroundings {
  readonly stage: Stage;
  readonly all: ReadonlyMap<string, HostTarget>;
  readonly links: Links;
  readonly aim: HostAim;
  readonly faults: HostFaults;
}

/** The steps of a life. Null for `begin` and the invariants, which no fault hits. */
export type OwnSteps = {
  readonly counter: { nextAt(site: string): StepId };
  takeStatement(topic: string, database: string): void;
} | null;

export class SocketOwner {
  readonly process: ClientMachine["process"];
  readonly endpoints: Set<Endpoint> = new Set();
  readonly #name: string;
  readonly #steps: OwnSteps;
  readonly #hosts: Surroundings;
  /** Oldest first. Sends have their own queue, so that none runs the user's code. */
  readonly #tasks: (() => void)[] = [];
  readonly #sends: (() => void)[] = [];

  constructor(hosts: Surroundings, name: string, { process }: ClientMachine, steps: OwnSteps) {
    this.process = process;
    this.#name = name;
    this.#steps = steps;
    this.#hosts = hosts;
    process.whenEnded(() => {
      const how = hosts.links.unpowered.has(name) ? "power-cut" : "death";
      for (const endpoint of this.endpoints) endpoint.close(how);
    });
  }

  /** Whether it is `begin` or an invariant. */
  get isCheck(): boolean {
    return this.#steps === null;
  }

  /** Numbers a request if it is a client's, and returns whether shrinking has left it out. */
  leavesOutRequest(): boolean {
    const { stage, all } = this.#hosts;
    if (stage.keepsRequest === null || this.#steps === null || all.has(this.#name)) return false;
    const { client, count } = this.#steps.counter.nextAt("request");
    const id = `${client + 1}.${count}`;
    const isKept = stage.keepsRequest(id);
    if (isKept) stage.story.sentRequests.push(id);
    else stage.story.count(COUNTED_IF_USED.requestsLeftOut);
    return !isKept;
  }

  /** A statement is a step like a call to Quorate, at which a pause can wait for a rival to send the same kind. */
  takeStatement(topic: string, database: string): void {
    this.#steps?.takeStatement(topic, database);
  }

  later(task: () => void): void {
    this.#tasks.push(task);
    this.#hosts.stage.cluster.time.after(0, () => this.process.enter(() => this.#tasks.shift()!()));
  }

  /** A pause cannot stop synchronous code, so it holds back what that code sends. `send` also runs if the life dies. */
  afterPause(send: () => void): void {
    if (this.process.isRunning && this.#sends.length === 0) return send();
    const sendOldest = (): void => this.#sends.shift()!();
    this.#sends.push(send);
    this.process.enter(sendOldest, sendOldest);
  }

  stepOf(operation: NonNullable<HostStep["operation"]>, topic: string, peer: string): HostStep {
    const { all } = this.#hosts;
    const host = all.get(this.#name);
    // The name of a client changes with each life, and a step must keep its site if shrinking drops a kill.
    const site = `tcp ${operation} ${topic}, ${all.has(peer) ? peer : "a client"}`;
    const moment = ({ connect: "send", write: "send", wrote: "sent", read: "other" } as const)[operation];
    return {
      ...(this.#steps?.counter.nextAt(site) ?? { client: 0, site, count: 0 }),
      topic: `${operation} ${topic}`,
      moment: peer === this.#name ? "other" : moment,
      name: this.#name,
      peer,
      hasUnsyncedWrites: host !== undefined && host.disk.hasUnsyncedWrites,
      operation,
      isOfClient: host === undefined,
    };
  }

  /** Takes a step. Returns its fault if that hits only the connection, which the caller then must do. */
  take(step: HostStep, when: string): AimedFault | undefined {
    const { stage, all, faults } = this.#hosts;
    if (this.#steps === null || !this.process.isRunning || !stage.isLoaded()) return undefined;
    const host = all.get(this.#name);
    const findLine = (): string => (stage.story.traffic === null ? "" : findDistantCallSite().line);
    if (host !== undefined) return faults.strikeAt(host, step, when, findLine);
    const fault = stage.source.atProcess(step);
    if (fault !== undefined) stage.hits.add(fault, KINDS[fault.kind].atProcesses!);
    return fault;
  }
}
