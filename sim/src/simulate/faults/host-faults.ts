/** Lets faults strike at the steps of processes, and gives them the means to cut power and links. */
import type { HostStep } from "./host-step.ts";
import { Random } from "../../world/facts/random.ts";
import type { Cause } from "../../faults/ledger.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { ClientFaults } from "./client-faults.ts";
import { showPath } from "../platform/files/names.ts";
import type { AimedFault } from "../options.ts";
import { COUNTED_OF_HOSTS } from "../story/story.ts";
import type { HostControls, HostTarget, PowerLoss, ProcessHit } from "./kinds/kind.ts";
import { hitsOperation, KINDS } from "./kinds/table.ts";
import type { Links, Pair } from "./links.ts";
import type { Roles } from "./roles.ts";
import type { Stage } from "./stage.ts";

interface Targets {
  readonly stage: Stage;
  readonly all: ReadonlyMap<string, HostTarget>;
  readonly links: Links;
  readonly roles: Roles;
}

export class HostFaults implements HostControls {
  readonly #hosts: Targets;
  /** The functions that heal the aimed partitions early. */
  readonly #heals: (() => void)[] = [];

  constructor(hosts: Targets) {
    this.#hosts = hosts;
  }

  get names(): readonly string[] {
    return [...this.#hosts.all.keys()];
  }

  /** Returns the machine of the latest life of a process; null before the first one. */
  findMachine(name: string): ClientMachine | null {
    const host = this.#hosts.all.get(name)!;
    return host.hasStarted ? host.machine : null;
  }

  /** The processes that a fault of another one may hit too. */
  get targets(): readonly HostTarget[] {
    return [...this.#hosts.all.values()].filter(({ name }) => !this.#hosts.roles.spared.includes(name));
  }

  /**
   * Takes a step of a running process. Returns its fault if that hits only this message or write, which the caller then
   * must pass to the fault's definition. `when` and `findLine` name the step in a report.
   */
  strikeAt(host: HostTarget, step: HostStep, when: string, findLine: () => string): AimedFault | undefined {
    const { stage } = this.#hosts;
    const fault = stage.isLoaded() ? stage.source.atProcess(step) : undefined;
    if (fault === undefined) return undefined;
    const definition = KINDS[fault.kind].atProcesses!;
    // A replay may stem from before the process was spared.
    if (this.#hosts.roles.spared.includes(host.name) && !hitsOperation(definition)) return undefined;
    stage.hits.add(fault, definition);
    if (hitsOperation(definition)) return fault;
    definition.strike(this.#hitOf(host, fault, when, findLine()), fault);
    return undefined;
  }

  cutPower(hosts: readonly HostTarget[], ms: number, random: Random): PowerLoss {
    const { story } = this.#hosts.stage;
    let lost = 0;
    const files: string[] = [];
    const journals = new Set(hosts.map(({ disk }) => disk.journal));
    const neighbours = this.targets.filter((each) => !hosts.includes(each) && journals.has(each.disk.journal));
    for (const { name, disk, machine } of [...hosts, ...neighbours]) {
      const kept = random.fraction() < 0.75 ? 0 : random.below(disk.unsyncedCount + 1);
      lost += disk.unsyncedCount - kept;
      disk.crash(kept);
      for (const { what, path } of disk.journal?.cutPower(random) ?? [])
        files.push(`${what} ${showPath(path)}${journals.size > 1 ? ` on ${name}` : ""}`);
      if (machine.process.isAlive) this.#hosts.links.unpowered.add(name);
      machine.replace!(ms);
    }
    if (lost > 0 || files.length > 0) story.count(COUNTED_OF_HOSTS.writesLost);
    return { records: lost, files: [...new Set(files)], neighbours: neighbours.map(({ name }) => name) };
  }

  partition(pairs: readonly Pair[], ms: number, healsOthers: boolean, cause: Cause = "aimed"): void {
    const { links, stage } = this.#hosts;
    if (healsOthers) for (const heal of this.#heals.splice(0)) heal();
    const heal = links.cut(pairs);
    const showCuts = (event: "linkCut" | "linkHealed", cuts: number): void => {
      for (const [from, to] of pairs.filter((pair) => links.get(...pair).cuts === cuts))
        stage.cluster.observer[event](this.#addressOf(from), this.#addressOf(to));
    };
    showCuts("linkCut", 1);
    stage.story.count(COUNTED_OF_HOSTS.partitions);
    const endMs = stage.cluster.time.nowMs + ms;
    const undo = (): void => {
      heal();
      showCuts("linkHealed", 0);
      if (stage.cluster.time.nowMs < endMs) stage.story.add("note", "", "an earlier partition heals").isNotable = true;
    };
    const end = stage.ledger.keepActive(ms, undo, cause);
    if (cause === "aimed") this.#heals.push(end);
  }

  congest(pairs: readonly Pair[], ms: number): void {
    const { links, stage } = this.#hosts;
    for (const pair of pairs) links.enqueue(links.get(...pair), ms);
    stage.ledger.keepActive(ms);
  }

  #hitOf(host: HostTarget, { kind, choice }: AimedFault, when: string, line: string): ProcessHit {
    const { stage, all, roles } = this.#hosts;
    const random = new Random(choice, kind);
    const tell = (what: string): void =>
      stage.ledger.record({ cause: "aimed", kind, target: host.name, text: `${what} ${when}`, line });
    const faults = new ClientFaults(stage, host.machine, when, line);
    // A replica that still reaches its clients goes on to take their writes, and to serve their reads.
    const sparesClients = roles.replicas.length > 1 && roles.replicas.includes(host.name) && random.fraction() < 0.85;
    const others = (sparesClients ? roles.replicas : [...all.keys()]).filter((name) => name !== host.name);
    return { host, others, random, faults, hosts: this, tell };
  }

  #addressOf(name: string): number {
    return this.#hosts.all.get(name)!.machine.address;
  }
}
