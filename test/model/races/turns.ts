import type { Caller, Model } from "../harness/run.ts";

type Command = (caller: Caller, ...parameters: never[]) => unknown;

interface Checks extends Partial<Pick<Model, "end">> {
  /** Runs within the turn of each command. */
  afterEach?(): Promise<void>;
}

/**
 * Lets the commands of all callers run one at a time, and to their end. So the model knows the exact state before each,
 * and a command meets only the faults, the background work and its own races.
 */
export function inTurns(
  commands: Readonly<Record<string, Command>>,
  { afterEach, end = () => undefined }: Checks = {},
): Model {
  let lastTurn: Promise<unknown> = Promise.resolve();
  const inTurn =
    (command: Command): Command =>
    (caller, ...parameters) =>
      caller.shield(
        () =>
          (lastTurn = lastTurn.then(async () => {
            await command(caller, ...parameters);
            await afterEach?.();
          })),
      );
  return { ...Object.fromEntries(Object.entries(commands).map(([name, command]) => [name, inTurn(command)])), end };
}
