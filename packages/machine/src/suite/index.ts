import type { KeyedMachineDefinition } from "../keyed/definition.ts";
import type { MachineDefinition, Shape } from "../state-machine.ts";
import { checkQueries, checkWatches } from "./answer-checks.ts";
import {
  checkEarlyRelease,
  checkImageChunks,
  checkImageIsolation,
  checkRestore,
  checkRestoredMachine,
} from "./image-checks.ts";
import { withKeys } from "./rooms.ts";
import { createSeededRandom, makeScript } from "./script.ts";
import {
  checkAdvance,
  checkDecoding,
  checkDeterminism,
  checkSessionEnd,
  checkThrow,
  checkUndo,
} from "./step-checks.ts";
import { TestedMachine } from "./subject.ts";
import type { Trial } from "./trial.ts";
import { checkPreviousVersion, checkUpgrade } from "./upgrade-checks.ts";
import type { Uninferred } from "../uninferred.ts";

/** One property that every state machine must have. */
export interface MachineCheck {
  /** The property, as a sentence. */
  readonly name: string;
  /**
   * Runs the check. If the machine does not have the property, throws an `Error` with the seed and
   * the number of the run.
   */
  run(): void;
}

/**
 * Options of the acceptance suite. The functions must take all their randomness from `random`,
 * which returns numbers from 0 to less than 1: otherwise a failure cannot be reproduced.
 */
export interface MachineSuiteOptions<S extends Shape> {
  /**
   * Returns any command that a client can send, including commands that make the machine throw. Use
   * few distinct keys, so that commands affect each other.
   */
  command(random: () => number): S["command"];
  /**
   * The definition from the last release. If it is given, the suite also checks that both
   * definitions behave alike until the new version is in force, and that each can restore images of
   * the other.
   */
  readonly previous?: MachineDefinition<S>;
  /** Returns any query. By default, queries are not checked. */
  readonly query?: (random: () => number) => S["query"];
  /** Returns any watch request. By default, watches are not checked. */
  readonly watch?: (random: () => number) => S["watch"];
  /** Seed of the random numbers. The default is 1. */
  readonly seed?: number;
  /** Number of scripts per check. The default is 12. */
  readonly runs?: number;
  /** Number of steps per script. The default is 60. */
  readonly steps?: number;
}

/** Options of the suite for a keyed machine. `command` and `query` return messages for one room. */
export interface RoomSuiteOptions<Command, Query> extends Pick<
  MachineSuiteOptions<Shape>,
  "previous" | "seed" | "runs" | "steps"
> {
  command(random: () => number): Command;
  readonly query?: (random: () => number) => Query;
  /** The rooms that get the messages; three by default. Required if commands are pairs that begin with a text. */
  readonly keys?: readonly string[];
}

/** Returns the acceptance checks for a machine made by `keyed`. */
export function machineSuite<State, Command, Result, Query, Answer>(
  definition: KeyedMachineDefinition<State, Command, Result, Query, Answer>,
  options: RoomSuiteOptions<Uninferred<Command>, Uninferred<Query>>,
): readonly MachineCheck[];
/**
 * Returns the acceptance checks that every state machine must pass:
 *
 * - The same steps always give the same results and the same image.
 * - Later steps do not change an image, and a restored machine behaves like the original.
 * - A command that makes the machine throw changes nothing.
 * - Time, sessions, queries and watches work as `StateMachine` says.
 *
 * The checks work with any test runner:
 *
 * ```ts
 * for (const { name, run } of machineSuite(definition, { command })) test(name, run);
 * ```
 */
export function machineSuite<S extends Shape>(
  definition: MachineDefinition<S>,
  options: MachineSuiteOptions<S>,
): readonly MachineCheck[];
export function machineSuite(
  definition: MachineDefinition<Shape>,
  given: MachineSuiteOptions<Shape>,
): readonly MachineCheck[] {
  const options = withKeys(definition, given);
  const { seed = 1, runs = 12, steps = 60 } = options;
  return propertiesOf(options).map(([name, check]) => ({
    name: `${definition.name}: ${name}`,
    run() {
      for (let index = 0; index < runs; index++) {
        const random = createSeededRandom(seed, index);
        const script = makeScript(random, steps, () => definition.codecs.command.encode(options.command(random)));
        try {
          check({ definition, subject: new TestedMachine(definition), script, random });
        } catch (cause) {
          throw new Error(`${name}: this does not hold (seed ${seed}, run ${index}): ${String(cause)}`, { cause });
        }
      }
    },
  }));
}

/**
 * A property that state machines must have, as a sentence, and the check that throws if a machine
 * lacks this property.
 */
type Property<S extends Shape> = readonly [name: string, check: (trial: Trial<S>) => void];

/** Returns the properties that can be checked with these options. */
function propertiesOf<S extends Shape>(options: MachineSuiteOptions<S>): readonly Property<S>[] {
  const { previous, query, watch } = options;
  const properties: Property<S>[] = [
    ["a decoded command encodes to the same bytes, and does not share memory with its source", checkDecoding],
    ["the same steps give the same results and the same image", checkDeterminism],
    ["an image has chunks of at most the requested size, and every size restores the same state", checkImageChunks],
    ["a restored machine behaves like the original", checkRestoredMachine],
    ["later steps do not change an image", checkImageIsolation],
    ["releasing an image early does not affect the machine", checkEarlyRelease],
    ["a restore does not change the running machine, and rejects a truncated image", checkRestore],
    ["a command that throws leaves the state unchanged", checkThrow],
    ["undo reverts only the last command", checkUndo],
    ["advance changes the state only once dueMs is reached", checkAdvance],
    ["ending a session again, or ending one that owns nothing, changes nothing", checkSessionEnd],
  ];
  if (previous !== undefined) {
    properties.push(
      [
        "until the new version is activated, the new code behaves like the old code, and both releases can restore each other's images",
        (trial) => checkPreviousVersion(trial, previous),
      ],
      [
        "an upgrade produces the same state in a restored machine as in the original",
        (trial) => checkUpgrade(trial, previous),
      ],
    );
  }
  if (query !== undefined) {
    properties.push([
      "a query changes nothing, and a restored machine answers alike",
      (trial) => checkQueries(trial, query),
    ]);
  }
  if (watch !== undefined) {
    properties.push([
      "watching changes nothing, wakes before there is something to pull, and sends the same events on every replica",
      (trial) => checkWatches(trial, watch),
    ]);
  }
  return properties;
}
