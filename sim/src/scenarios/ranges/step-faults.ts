import { type Clock, QuorateError } from "@quorate/base";
import type { NodeHooks } from "@quorate/cluster";
import type { Done, Replica } from "@quorate/log";
import { RANGES_ADDRESS, type RangesCommand, rangesCommands, type Reply } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import type { StartingProcess, VirtualNode } from "../../virtual/virtual-node.ts";
import type { VirtualClient } from "../../virtual/virtual-world.ts";
import { servedOf } from "../../world/node-replicas.ts";
import type { Random } from "../random.ts";
import type { ScenarioRun, Strike, Strikes } from "../scenario.ts";

type Kind = RangesCommand["kind"];

/** Each fault aims at one of these sets of steps. */
const AIMS: readonly (readonly Kind[])[] = [
  ["reserve"],
  ["decide"],
  ["decide"],
  ["resolve"],
  ["resolve"],
  ["import"],
  ["decide", "import"],
  ["reserve-slice", "upload", "inquire"],
  ["forget", "pause", "resume", "claim"],
];
/** After this time, the participants of a first attempt have asked for its outcome. */
export const TOO_LATE_MS = 2_600;

/** A command of the protocol that has reached the leader of its group. */
interface Arrival {
  readonly node: VirtualNode;
  readonly clock: Clock;
  readonly replica: Replica;
  readonly submit: (done: Done<Reply>) => void;
  readonly done: Done<Reply>;
}

interface Trap {
  /** Null matches all steps. */
  readonly kinds: readonly Kind[] | null;
  /** The number of steps that it still hits. */
  left: number;
  readonly hit: (arrival: Arrival) => void;
}

/** Faults that strike at a step of a transaction, a move or a backup. */
export class StepFaults {
  readonly #traps = new Set<Trap>();
  /** When the last effect of a fault ends. */
  #endMs = 0;

  hooksOf(process: StartingProcess): Pick<NodeHooks, "serve"> {
    return { serve: (replica) => this.#serve(replica, process) };
  }

  #serve(replica: Replica, { node, clock }: StartingProcess): ServedReplica {
    const served = servedOf(replica, false);
    return {
      ...served,
      submit: (request, releasedTo, machine, command, done) => {
        const trap = machine === RANGES_ADDRESS ? this.#takeTrap(replica, command) : undefined;
        if (trap === undefined) return served.submit(request, releasedTo, machine, command, done);
        const copy = new Uint8Array(command);
        const submit = (replied: Done<Reply>): void => served.submit(request, releasedTo, machine, copy, replied);
        trap.hit({ node, clock, replica, submit, done });
      },
    };
  }

  /** Delays the next `count` steps of a kind. */
  delayNext(run: ScenarioRun, kind: Kind, count: number, ms: number): void {
    this.#arm("", [kind], count, ({ clock, submit, done }) => clock.after(this.#lasting(run, ms), () => submit(done)));
  }

  /** The next step of a kind is applied, but its sender learns no outcome, as when its leader resigns. */
  hideNextOutcome(kind: Kind): void {
    const unknown = new QuorateError("NO_LEADER", "unknown", "the leader has resigned");
    this.#arm("", [kind], 1, ({ submit, done }) => submit(() => done(unknown, undefined as never)));
  }

  beforeNext(kind: Kind, act: () => void): void {
    this.#arm("", [kind], 1, ({ submit, done }) => {
      act();
      submit(done);
    });
  }

  /** Disarms the traps, and waits until all effects have ended. */
  async heal({ world }: ScenarioRun): Promise<void> {
    this.#traps.clear();
    while (world.nowMs < this.#endMs) await world.sleep(this.#endMs - world.nowMs + 1);
  }

  strikes(nodes: readonly VirtualNode[], clients: readonly VirtualClient[]): Strikes {
    const hit = (act: (victim: VirtualNode, replica: Replica, run: ScenarioRun) => (() => void) | void): Strike =>
      this.#hitAtStep(nodes, act);
    const restart = (node: VirtualNode, run: ScenarioRun) => (): void => {
      if (!node.isUp) run.spawn(node.start());
    };
    return {
      "late-step": this.#delay(({ submit, done }, later) => later(() => submit(done))),
      "late-reply": this.#delay(({ submit, done }, later) => submit((...reply) => later(() => done(...reply)))),
      "repeated-steps": (random, run) => {
        const ms = random.pick([10, 60, 400]);
        return this.#arm(`, again after ${ms} ms`, null, 30, ({ clock, submit, done }) => {
          submit(done);
          clock.after(this.#lasting(run, ms), () => submit(() => undefined));
        });
      },
      "kill-at-step": hit((victim, _, run) => (victim.kill(), restart(victim, run))),
      "power-loss-at-step": hit((victim, _, run) => (victim.losePower(), restart(victim, run))),
      "deaf-at-step": hit((victim, _, { world }) => world.cut(nodes, victim, { isOneWay: true })),
      "step-down-at-step": hit((_, replica) => replica.stepDown()),
      "client-reset-at-step": hit((_victim, _replica, { world }) => {
        for (const client of clients) world.resetConnections(client);
      }),
    };
  }

  #delay(pass: (arrival: Arrival, later: (run: () => void) => void) => void): Strike {
    return (random, run) => {
      const [ms, count] =
        random.below(12) === 0
          ? [TOO_LATE_MS, 1]
          : random.pick([
              [30, 20],
              [300, 3],
            ] as const);
      return this.#arm(`, by ${ms} ms`, random.pick(AIMS), count, (arrival) =>
        pass(arrival, (later) => arrival.clock.after(this.#lasting(run, ms), later)),
      );
    };
  }

  /** The victim is mostly the leader that has the step. Another node may have its driver. */
  #hitAtStep(
    nodes: readonly VirtualNode[],
    act: (victim: VirtualNode, replica: Replica, run: ScenarioRun) => (() => void) | void,
  ): Strike {
    return (random: Random, run) =>
      this.#arm("", random.pick(AIMS), 1, ({ node, replica, submit, done }) => {
        const { time } = run.world;
        const victim = random.below(4) === 0 ? random.pick(nodes) : node;
        const { process } = victim;
        const [afterMs, forMs] = [random.pick([0.1, 0.6, 1.5, 3]), random.pick([50, 500, 1500])];
        submit(done);
        this.#lasting(run, afterMs + forMs);
        time.after(afterMs, () => {
          if (process === null || !process.isAlive || !node.process?.isRunning) return;
          const end = act(victim, replica, run);
          if (end !== undefined) time.after(forMs, end);
        });
      });
  }

  #arm(detail: string, kinds: Trap["kinds"], left: number, hit: Trap["hit"]): ReturnType<Strike> {
    this.#traps.add({ kinds, left, hit });
    return { target: `the next ${left} × ${kinds?.join(" or ") ?? "any step"}${detail},` };
  }

  #lasting({ world }: ScenarioRun, ms: number): number {
    this.#endMs = Math.max(this.#endMs, world.nowMs + ms);
    return ms;
  }

  #takeTrap(replica: Replica, bytes: Uint8Array): Trap | undefined {
    if (this.#traps.size === 0 || replica.state().openBallot === 0) return undefined;
    const command = rangesCommands.decode(bytes);
    if (command.kind === "decide" && command.votes.length === 0) return undefined;
    const trap = [...this.#traps].find(({ kinds }) => kinds?.includes(command.kind) ?? true);
    if (trap !== undefined && --trap.left === 0) this.#traps.delete(trap);
    return trap;
  }
}
