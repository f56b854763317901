/**
 * Lets `simulate()` take over `connect()`, so that simulated code never reaches a real cluster.
 *
 * The simulator registers under a global symbol, because a test runner may load several copies of Quorate.
 * `createNodeClock` reads the same symbol.
 */
import type { ConnectArgument, Platform, QuorateLite } from "@quorate/sdk";

/** Creates a connection of the full or the lite kind. */
export type CreateConnection<T> = (platform: Platform, options: ConnectArgument) => T;

export interface PrivateFile {
  readonly path: string;
  /** Whether it has just been copied from the user's file. */
  readonly isCopyOfReal: boolean;
}

/** The simulated run in which the caller runs. */
export interface Simulation {
  connect<T extends QuorateLite>(create: CreateConnection<T>, options: ConnectArgument): T;
  /** Fails the run, and throws. `what` completes "a client …". */
  refuse(what: string, advice: string): never;
  /** Returns the file that stands for `name` on the caller's host. `suffixes` name all files that belong to it. */
  placeFile(name: string, suffixes: readonly string[]): PrivateFile;
  /** Calls `cleanUp` when the run ends. A killed process closes nothing. */
  atEnd(cleanUp: () => void): void;
}

const KEY = Symbol.for("quorate.findSimulation");
const registry = globalThis as { [KEY]?: () => Simulation | undefined };

export function findSimulation(): Simulation | undefined {
  return registry[KEY]?.();
}

export function registerSimulator(find: typeof findSimulation): void {
  registry[KEY] = find;
}

export function refuseNodeInSimulation(name: string): void {
  findSimulation()?.refuse(`calls ${name}`, "The simulator starts the nodes: call connect() to reach them");
}
