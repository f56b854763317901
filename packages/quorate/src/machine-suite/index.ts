import { argument, type Uninferred } from "@quorate/base";
import type { KeyedMachineDefinition } from "@quorate/keyed";
import type { MachineDefinition, Shape } from "@quorate/machine";
import { checkQueries, checkWatches } from "./answer-checks.ts";
import { LateDifference } from "./compare-machines.ts";
import { checkEffects } from "./effect-checks.ts";
import { compareWithCopy, type CopyInput, type CopyOutput, runCopy } from "./fresh-copy.ts";
import { SuiteCall } from "./fresh-process.ts";
import { StepHistory } from "./history.ts";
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
import { chunksOf, COMPARED_CHUNK_BYTES, TestedMachine } from "./subject.ts";
import type { Trial } from "./trial.ts";
import { checkPreviousVersion, checkUpgrade } from "./upgrade-checks.ts";

const MACHINE = argument.fields({ name: argument.text(), codecs: argument.fields({}) });
const OPTIONS = argument.knownFields({
  command: argument.callback,
  previous: argument.optional(MACHINE),
  query: argument.optional(argument.callback),
  watch: argument.optional(argument.callback),
  keys: argument.optional(argument.listOf(argument.text(1))),
  seed: argument.optional(argument.wholeNumber(Number.MIN_SAFE_INTEGER)),
  // With 0, each check would pass without testing anything.
  runs: argument.optional(argument.wholeNumber(1)),
  steps: argument.optional(argument.wholeNumber(1)),
});

/** One property that every state machine must have. */
export interface MachineCheck {
  /** The property, as a sentence. */
  readonly name: string;
  /**
   * Runs the check. If the machine does not have the property, throws an `Error` with the seed, the
   * number of the run, the values that differ, and the last steps.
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
  readonly previous?: MachineDefinition<Shape>;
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

/**
 * Returns the acceptance checks of several machines, and one more: that they accept each other's effects.
 *
 * @param options - those of each machine, by its name.
 */
export function machineSuite(
  definitions: readonly MachineDefinition<Shape>[],
  options: Readonly<Record<string, MachineSuiteOptions<Shape> | RoomSuiteOptions<unknown, unknown>>>,
): readonly MachineCheck[];
/** Returns the acceptance checks for a machine made by `keyed`. */
export function machineSuite<State, Command, Result, Query, Answer>(
  definition: KeyedMachineDefinition<State, Command, Result, Query, Answer>,
  options: RoomSuiteOptions<Uninferred<Command>, Uninferred<Query>>,
): readonly MachineCheck[];
/**
 * Returns the acceptance checks that every state machine must pass.
 *
 * - The same steps always give the same results and the same image, also in a fresh process. For this, the calling file
 *   runs once more, up to this call.
 * - Later steps do not change an image, and a restored machine behaves like the original.
 * - A command that makes the machine throw changes nothing.
 * - Time, sessions, queries and watches work as `StateMachine` says.
 *
 * The checks work with any test runner.
 *
 * @example
 * ```ts
 * import { test } from "node:test";
 * import { fromReducer } from "quorate";
 * import { machineSuite } from "quorate/machine/suite";
 *
 * const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply: (sum, add: number) => [sum + add, null] });
 * for (const { name, run } of machineSuite(counter, { command: (random) => Math.floor(random() * 3) })) test(name, run);
 * ```
 */
export function machineSuite<S extends Shape>(
  definition: MachineDefinition<S>,
  options: MachineSuiteOptions<S>,
): readonly MachineCheck[];
export function machineSuite(
  tested: MachineDefinition<Shape> | readonly MachineDefinition<Shape>[],
  given: object,
): readonly MachineCheck[] {
  const isList = Array.isArray(tested);
  const signature = isList
    ? { definitions: argument.listOf(MACHINE), options: argument.fields({}) }
    : { definition: MACHINE, options: OPTIONS };
  argument.checkArguments("machineSuite", signature, arguments);
  return listChecks(tested, given, (definition) => {
    const work = (inputs: readonly CopyInput[]): CopyOutput[] => inputs.map((input) => runCopy(definition, input));
    return new SuiteCall(definition.name, machineSuite, work);
  });
}

type FreshProcess = Pick<SuiteCall<readonly CopyInput[], readonly CopyOutput[]>, "compare">;

/** Returns the checks of `machineSuite`. Without `prepareProcess`, they stay within this process. */
export function listChecks(
  tested: MachineDefinition<Shape> | readonly MachineDefinition<Shape>[],
  given: object,
  prepareProcess?: (definition: MachineDefinition<Shape>) => FreshProcess,
): readonly MachineCheck[] {
  const checksOf = (member: Member): MachineCheck[] => createChecks(member, prepareProcess?.(member[0]));
  if ("codecs" in tested) return checksOf([tested, withKeys(tested, given as MachineSuiteOptions<Shape>)]);
  const byName = new Map(Object.entries(given as Record<string, MachineSuiteOptions<Shape>>));
  const names = tested.map(({ name }) => name);
  if (names.length === 0 || names.toSorted().join() !== [...byName.keys()].sort().join())
    throw new TypeError(`machineSuite: the options need one entry for each machine, by name: ${names.join(", ")}.`);
  for (const [each, options] of byName)
    argument.checkArguments(`machineSuite for "${each}"`, { options: OPTIONS }, [options]);
  const members = tested.map((each): Member => [each, withKeys(each, byName.get(each.name)!)]);
  const name = "the machines accept each other's effects, and then have the same images on every replica";
  const together = createCheck(names.join(", "), name, members, checkEffects);
  return [...members.flatMap(checksOf), together];
}

type Member = readonly [MachineDefinition<Shape>, MachineSuiteOptions<Shape>];

function createChecks(member: Member, fresh: FreshProcess | undefined): MachineCheck[] {
  const [definition, options] = member;
  return propertiesOf(definition, options).map(([name, check]) =>
    check === checkDeterminism && fresh !== undefined
      ? createCheckWithCopy(name, member, fresh)
      : createCheck(definition.name, name, [member], ([trial]) => check(trial!)),
  );
}

/** Compares two copies in this process, and then the same runs with those of a fresh process. */
function createCheckWithCopy(name: string, member: Member, fresh: FreshProcess): MachineCheck {
  const [definition] = member;
  const inputs: CopyInput[] = [];
  const within = createCheck(definition.name, name, [member], ([trial], run) => {
    const { subject, script } = trial!;
    inputs[run] = { initialImage: chunksOf(subject.machine.image(), COMPARED_CHUNK_BYTES), script };
    checkDeterminism(trial!);
  });
  const compare = (outputs: readonly CopyOutput[]): void => {
    const where = `${name} in a fresh process, later and in another time zone`;
    createCheck(definition.name, where, [member], ([trial], run) =>
      compareWithCopy(definition, trial!.subject, inputs[run]!.script, outputs[run]!),
    ).run();
  };
  return {
    name: within.name,
    run() {
      within.run();
      fresh.compare(inputs, compare);
    },
  };
}

/** The first member decides the seed, and the numbers of runs and steps. */
function createCheck(
  owner: string,
  name: string,
  members: readonly Member[],
  check: (trials: readonly Trial<Shape>[], run: number) => void,
): MachineCheck {
  const { seed = 1, runs = 12, steps = 60 } = members[0]![1];
  const findFailure = (index: number, isStepwise: boolean): Error | null => {
    const random = createSeededRandom(seed, index);
    const scripts = members.map(([{ codecs }, options]) =>
      makeScript(random, steps, () => codecs.command.encode(options.command(random))),
    );
    const history = new StepHistory();
    try {
      check(
        members.map(([definition], at) => ({
          definition,
          subject: new TestedMachine(definition, history),
          script: scripts[at]!,
          random,
          isStepwise,
        })),
        index,
      );
      return null;
    } catch (cause) {
      const message = `${name}: this does not hold (seed ${seed}, run ${index}): ${String(cause)}`;
      return new Error(message + history.describe(), { cause });
    }
  };
  return {
    name: `${owner}: ${name}`,
    run() {
      for (let index = 0; index < runs; index++) {
        const failure = findFailure(index, false);
        if (failure === null) continue;
        // A machine that is not deterministic may pass the second time.
        throw failure.cause instanceof LateDifference ? (findFailure(index, true) ?? failure) : failure;
      }
    },
  };
}

/**
 * A property that state machines must have, as a sentence, and the check that throws if a machine
 * lacks this property.
 */
type Property<S extends Shape> = readonly [name: string, check: (trial: Trial<S>) => void];

/** Returns the properties that can be checked with these options. */
function propertiesOf<S extends Shape>(
  definition: MachineDefinition<S>,
  options: MachineSuiteOptions<S>,
): readonly Property<S>[] {
  const { previous, query, watch } = options;
  const decoding = "reducer" in definition ? "is the same each time" : "encodes to the same bytes";
  const properties: Property<S>[] = [
    [`a decoded command ${decoding}, and does not share memory with its source`, checkDecoding],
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
