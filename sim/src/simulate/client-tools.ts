import type { Clock } from "@quorate/base";
import type { Arbitrary } from "../world/generate-value.ts";
import { keyedBits, keyedFraction, Purpose } from "../world/facts/keyed-random.ts";
import { type Draw, Draws } from "./story/draws.ts";

/** Faults that a test causes itself. They strike whatever the option `faults` says. */
export interface ScriptedFaults {
  /** Stops this client's process, with its timers and its session's renewals. Resolves when it goes on. */
  pause(ms: number): Promise<void>;
  /** Kills this client, and starts it again with a new `number`. Never resolves. */
  crash(): Promise<void>;
  /** Cuts this client off from all nodes. */
  disconnect(ms: number): void;
  /** Lets the next write of this client be applied, and withholds its reply until the default time limit is over. */
  loseReply(): void;
  /** Kills a node, or the leader of keys, locks and machines. It restarts after `ms`, by default 1,000. */
  kill(node: number | "leader", ms?: number): Promise<void>;
  /** Cuts a node off from the other nodes for `ms`, by default 1,000. */
  cutOff(node: number | "leader", ms?: number): Promise<void>;
  /** Lets time pass at once on all clocks, as if every process had stalled. */
  skipTime(ms: number): void;
  /** Returns the faults of the process that has this name in the option `processes`. They also hit one that is `spared`. */
  process(name: string): ProcessFaults;
}

/** Faults of one process. Each begins at once, while the caller goes on. */
export interface ProcessFaults {
  /** Kills the process, as SIGKILL does. It starts again after `ms`, by default 1,000. */
  kill(ms?: number): void;
  /** Stops the process for `ms`, with its timers. Its connections stay open. */
  pause(ms: number): void;
  /** Lets nothing pass between this process and another one for `ms`, by default 1,000. The cut outlasts their restarts. */
  cutFrom(other: string, ms?: number): void;
}

/** The second argument of a simulated client. The platform's clocks, timers and random sources work too. */
export interface ClientTools {
  /**
   * A number that identifies this client in the run. The client that replaces a dead one gets a new
   * number.
   */
  readonly number: number;
  /** The clock of this client's machine. It runs slightly too fast or too slow. */
  readonly clock: Clock;
  /** Resolves after `ms` milliseconds on `clock`. */
  sleep(ms: number): Promise<void>;
  /**
   * Returns a number from 0 to less than 1. It depends only on the seed, the client and `what`, so
   * use another `what` for each decision.
   */
  random(what: number): number;
  /** Draws a value that depends only on the seed, the client and `what`. */
  draw<T>(arbitrary: Arbitrary<T>, what: number): T;
  /** Draws the next value of a fast-check arbitrary. It shrinks with a failure. */
  draw<T>(arbitrary: Arbitrary<T>): T;
  /** Whether the load phase still runs. The program must return soon after this becomes false. */
  isLoaded(): boolean;
  /** Reports a violation of an invariant, described by `witness`, and ends the run. */
  violated(witness: string): void;
  /** Counts a rare condition of your own for the summary. See the option `conditions`. */
  hit(condition: string): void;
  /** Adds a line to the report of a failure, for a step that the simulator cannot see, such as a write to your database. */
  note(text: string): void;
  /** Causes a fault now, such as a crash of this client or of the leader, whatever the option `faults` says. */
  readonly faults: ScriptedFaults;
}

export function createClientTools(
  seed: number,
  tools: Omit<ClientTools, "random" | "draw">,
  draws: Draws = new Draws(),
  onDraw?: (draw: Draw) => void,
): ClientTools {
  const { number } = tools;
  let lastDraw = 0;
  return {
    ...tools,
    random: (what) => keyedFraction(seed, Purpose.program, number, what),
    draw: <T>(arbitrary: Arbitrary<T>, given?: number): T => {
      const what = given ?? --lastDraw;
      const draw = draws.draw(arbitrary, keyedBits(seed, Purpose.program, number, what, 1) | 0, number, what);
      onDraw?.(draw);
      return draw.value;
    },
  };
}
