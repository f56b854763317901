import { QuorateError } from "@quorate/base";
import { type MachineDefinition, namesOf, type Shape } from "@quorate/machine";
import { createSeededRandom } from "./script.ts";

const KEYS = ["a", "b", "c"];
const SAMPLES = 20;

type Generate = (random: () => number) => unknown;

interface Generators {
  readonly command: Generate;
  readonly query?: Generate;
  readonly watch?: Generate;
  readonly keys?: readonly string[];
}

/** If the generators make messages for one room of a keyed machine, returns ones that add a key. */
export function withKeys<Options extends Generators>(definition: MachineDefinition<Shape>, options: Options): Options {
  const { command, query, keys = KEYS } = options;
  const isKeyed = "reducer" in definition && definition.positions !== undefined;
  if (options.keys !== undefined && (!isKeyed || keys.length === 0))
    throw new TypeError("machineSuite: the option keys needs a keyed machine, and at least one key.");
  // A named command is a pair that begins with a text, too.
  const mayAddKeys = options.keys === undefined && namesOf(definition).commands.length === 0;
  if (!isKeyed || (mayAddKeys && addsKeys(command))) return options;
  if (options.watch !== undefined) {
    const message = "machineSuite: the suite watches the rooms of a keyed machine by itself. Remove the option watch.";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  const key = (random: () => number): string => keys[Math.floor(random() * keys.length)]!;
  return {
    ...options,
    command: (random) => [key(random), command(random)],
    ...(query === undefined
      ? {}
      : { query: (random: () => number) => ({ kind: "ask", key: key(random), query: query(random) }) }),
    watch: key,
  };
}

function addsKeys(command: Generate): boolean {
  const random = createSeededRandom(0, 0);
  return Array.from({ length: SAMPLES }, () => command(random)).every(
    (sample) => Array.isArray(sample) && sample.length === 2 && typeof sample[0] === "string",
  );
}
