import assert from "node:assert/strict";
import { it } from "node:test";
import { type Clock, encodeCbor } from "@quorate/base";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { leadGroups } from "./many-groups.ts";
import { GROUP, SecondGroup } from "./second-group.ts";

/**
 * The clock of a process that can be paused. In Node, a process that continues first reads its
 * sockets, and then runs its timers. So the first turn of its host is not caused by a timer.
 */
class PausableClock implements Clock {
  readonly #clock: Clock;
  #isPaused = false;
  #turns: (() => void)[] = [];
  #timers: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  nowMs(): number {
    return this.#clock.nowMs();
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  uptimeMs(): number {
    return this.#clock.uptimeMs();
  }

  after(ms: number, run: () => void): () => void {
    return this.#clock.after(ms, () => {
      if (this.#isPaused) this.#timers.push(run);
      else run();
    });
  }

  endOfTurn(run: () => void): void {
    this.#clock.endOfTurn(() => {
      if (this.#isPaused) this.#turns.push(run);
      else run();
    });
  }

  pause(): void {
    this.#isPaused = true;
  }

  /** If the pause began within a turn, the timers come first. */
  runTimers(): void {
    for (const run of this.#timers.splice(0)) run();
  }

  continue(): void {
    this.#isPaused = false;
    for (const run of [...this.#turns.splice(0), ...this.#timers.splice(0)]) run();
  }
}

it("A leader whose process was paused does not resign before it has read the answers of the others.", () => {
  const clocks = new Map<number, PausableClock>();
  let isCutOff = false;
  const group = new SecondGroup(3, [1, 2, 3], {
    clock: (time, node, isAlive) => {
      const clock = new PausableClock(time.clock(isAlive));
      clocks.set(node, clock);
      return clock;
    },
    transport: (network) => {
      const send = network.send.bind(network);
      return Object.assign(network, {
        send: (...message: Parameters<typeof send>): void => {
          if (message[0] !== GROUP || !isCutOff) return send(...message);
          send(
            message[0],
            message[1],
            message[2].filter((to) => to !== 3),
            message[3],
          );
        },
      });
    },
  });
  const { cluster } = group;
  group.awaitLeader().transferTo(1, () => undefined);
  group.until("node 1 leads", () => group.leader() === group.replicas.get(1));
  group.write(1);
  cluster.time.run(2_000);
  const { openBallot } = group.leader()!.state();
  // Node 3 lacks an entry, so the group is not idle.
  isCutOff = true;
  group.write(1);
  cluster.time.run(200);
  clocks.get(1)!.pause();
  cluster.time.run(ENGINE_DEFAULTS.electionTimeoutMs + 10);
  // A request for another group causes the next turn.
  cluster.node(1).replica!.read("stale", 0, "count", encodeCbor(null), () => undefined);
  cluster.time.run(1);
  clocks.get(1)!.continue();
  cluster.time.run(1_000);
  assert.equal(group.leader()?.state().openBallot, openBallot);
});

it("A leader that was paused in a write notices the pause, also if a command arrives between its alarm and its turn.", () => {
  const clocks = new Map<number, PausableClock>();
  const { cluster, groups } = leadGroups({
    clock: (time, node, isAlive) => {
      const clock = new PausableClock(time.clock(isAlive));
      clocks.set(node, clock);
      return clock;
    },
  });
  const group = groups[0]!;
  const { openBallot } = group.replica.state();
  assert.notEqual(openBallot, 0);
  cluster.node(1).slowSyncMs = 500;
  group.write();
  cluster.time.run(70);
  clocks.get(1)!.pause();
  cluster.time.run(ENGINE_DEFAULTS.electionTimeoutMs + 10);
  clocks.get(1)!.runTimers();
  group.write();
  clocks.get(1)!.continue();
  cluster.time.run(5);
  assert.equal(group.replica.state().openBallot, openBallot);
});
