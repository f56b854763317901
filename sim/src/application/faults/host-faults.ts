/** The faults that hit a process, its disk or its links. Those of a single message or write are in `host.ts`. */
import { once } from "../../faults/strike.ts";
import { Random } from "../../scenarios/random.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { ClientFaults, type Stage } from "./client-faults.ts";
import type { AimedFault } from "../options.ts";
import { COUNTED_OF_HOSTS, showSeconds } from "../story/story.ts";
import type { Disk } from "./disk.ts";
import type { Links, Pair } from "./links.ts";
import type { Roles } from "./roles.ts";

interface Target {
  readonly name: string;
  readonly machine: ClientMachine;
  readonly disk: Disk;
}

interface Targets {
  readonly stage: Stage;
  readonly all: ReadonlyMap<string, Target>;
  readonly links: Links;
  readonly roles: Roles;
}

export class HostFaults {
  readonly #hosts: Targets;
  /** The functions that heal the partitions early. */
  readonly #heals: (() => void)[] = [];

  constructor(hosts: Targets) {
    this.#hosts = hosts;
  }

  /** `when` and `line` name the step of `host` at which the fault strikes. */
  strike(host: Target, { kind, ms, choice }: AimedFault, when: string, line: string): void {
    const { stage, all, roles } = this.#hosts;
    const random = new Random(choice, kind);
    const tell = (what: string): void => void stage.story.add("fault", host.name, `${what} ${when}`, line);
    const ofProcess = new ClientFaults(stage, host.machine, when, line);
    // A replica that still reaches its clients goes on to take their writes, and to serve their reads.
    const sparesClients = roles.replicas.length > 1 && roles.replicas.includes(host.name) && random.fraction() < 0.85;
    const others = (sparesClients ? roles.replicas : [...all.keys()]).filter((name) => name !== host.name);
    const healsOthers = choice % 2 === 1;
    const time = showSeconds(ms);
    if (kind === "crash") ofProcess.kill(ms);
    else if (kind === "short-pause") ofProcess.pause(ms);
    else if (kind === "wrong-clock") ofProcess.shiftClock(ms);
    else if (kind === "time-jump") ofProcess.skipTime(ms);
    else if (kind === "power-cut") tell(`loses power${this.#cutPower([host], ms, random)}`);
    else if (kind === "blackout")
      tell(`and all other processes lose power${this.#cutPower([...all.values()], ms, random)}`);
    else if (others.length === 0) return;
    else if (kind === "isolation") {
      tell(`is cut off from ${others.join(", ")} for ${time}`);
      this.#partition(bothWays([host.name], others), ms, healsOthers);
    } else if (kind === "split") {
      const far = random.some(others);
      const near = others.filter((name) => !far.includes(name));
      // Otherwise the partition is partial: the near processes reach both sides.
      const side = random.fraction() < 0.7 ? near : [];
      tell(
        `is cut off from ${far.join(", ")}${side.length === 0 ? "" : `, together with ${side.join(", ")},`} for ${time}`,
      );
      this.#partition(bothWays([host.name, ...side], far), ms, healsOthers);
    } else {
      const far = random.fraction() < 0.5 ? others : random.some(others);
      const isOutgoing = random.fraction() < 0.5;
      const pairs = isOutgoing ? oneWay([host.name], far) : oneWay(far, [host.name]);
      const messages = `its messages ${isOutgoing ? "to" : "from"} ${far.join(", ")}`;
      tell(kind === "one-way" ? `loses ${messages} for ${time}` : `has ${messages} held up for ${time}`);
      if (kind === "one-way") this.#partition(pairs, ms, healsOthers);
      else this.#congest(pairs, ms);
    }
  }

  /** Keeps the calm time from beginning for `ms`. Returns the function that ends the fault early. */
  last(ms: number, undo?: () => void): () => void {
    const { stage } = this.#hosts;
    stage.activeFaults += 1;
    const end = once(() => {
      stage.activeFaults -= 1;
      undo?.();
    });
    stage.cluster.time.after(ms, end);
    return end;
  }

  /** Returns the words for the lost writes. */
  #cutPower(hosts: readonly Target[], ms: number, random: Random): string {
    const { story } = this.#hosts.stage;
    let lost = 0;
    for (const { disk, machine } of hosts) {
      const kept = random.fraction() < 0.75 ? 0 : random.below(disk.unsyncedCount + 1);
      lost += disk.unsyncedCount - kept;
      disk.crash(kept);
      machine.replace!(ms);
    }
    if (lost === 0) return "";
    story.count(COUNTED_OF_HOSTS.writesLost);
    return ` and ${lost} unsynced ${lost === 1 ? "write" : "writes"}`;
  }

  #partition(pairs: readonly Pair[], ms: number, healsOthers: boolean): void {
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
    this.#heals.push(
      this.last(ms, () => {
        heal();
        showCuts("linkHealed", 0);
        if (stage.cluster.time.nowMs < endMs)
          stage.story.add("note", "", "an earlier partition heals").isNotable = true;
      }),
    );
  }

  #congest(pairs: readonly Pair[], ms: number): void {
    const { links } = this.#hosts;
    for (const pair of pairs) links.enqueue(links.get(...pair), ms);
    this.last(ms);
  }

  #addressOf(name: string): number {
    return this.#hosts.all.get(name)!.machine.address;
  }
}

function oneWay(senders: readonly string[], receivers: readonly string[]): Pair[] {
  return senders.flatMap((from) => receivers.map((to): Pair => [from, to]));
}

function bothWays(one: readonly string[], other: readonly string[]): Pair[] {
  return [...oneWay(one, other), ...oneWay(other, one)];
}
