/**
 * The values that clients draw from arbitraries of fast-check.
 *
 * A replay names a shrunk value by its path, such as `0:2:1`: the second shrink of the third shrink of the drawn value.
 * The shrinks of `fc.commands` depend on which commands have run. So a step lists that too, as in `0:2/1101`.
 */
import { type Arbitrary, type Generated, generateValue } from "../../world/generate-value.ts";

const UNSHRUNK = "0";
/** As in the first run of a property of fast-check. */
const BIAS_FACTOR = 2;

/** The wrapper that `fc.commands` puts around each command. */
interface Command {
  hasRan: boolean;
}

/** One value that a client has drawn. */
export class Draw<T = unknown> {
  readonly id: string;
  /** False if all calls of its client up to the next draw were left out, so that the value has hardly mattered. */
  isUsed = true;
  readonly #arbitrary: Arbitrary<T>;
  readonly #seed: number;
  readonly #path: string;
  readonly #drawn: Generated<T>;

  constructor(id: string, arbitrary: Arbitrary<T>, seed: number, path: string) {
    this.id = id;
    this.#arbitrary = arbitrary;
    this.#seed = seed;
    const shrunk = path === UNSHRUNK ? undefined : this.#follow(path);
    this.#path = shrunk === undefined ? UNSHRUNK : path;
    this.#drawn = shrunk ?? this.#generate();
  }

  get value(): T {
    return this.#drawn.value_;
  }

  get hasCommands(): boolean {
    return findCommands(this.#drawn.context).length > 0;
  }

  /** Returns the path of its `index`-th shrink, if there is one. Call it after the run. */
  pathOfShrink(index: number): string | undefined {
    const ran = findCommands(this.#drawn.context).map(({ hasRan }) => Number(hasRan));
    const path = `${this.#path}:${index}${ran.length === 0 ? "" : `/${ran.join("")}`}`;
    return this.#follow(path) === undefined ? undefined : path;
  }

  #generate(): Generated<T> {
    return generateValue(this.#arbitrary, this.#seed, BIAS_FACTOR);
  }

  #follow(path: string): Generated<T> | undefined {
    try {
      let drawn = this.#generate();
      for (const step of path.split(":").slice(1)) {
        const [index, ran = ""] = step.split("/");
        for (const [place, command] of findCommands(drawn.context).entries()) command.hasRan = ran[place] === "1";
        const next = Iterator.from(this.#arbitrary.shrink(drawn.value_, drawn.context)).drop(Number(index)).next();
        if (next.done === true) return undefined;
        drawn = next.value;
      }
      return drawn;
    } catch {
      // A function that the user has passed to `map` or `chain` may throw for a shrunk value. Then that is not a candidate.
      return undefined;
    }
  }
}

/** The drawn values of one run. */
export class Draws {
  readonly all: Draw[] = [];
  readonly #paths: Readonly<Record<string, string>>;
  /** By client: its latest draws, between which it has made no call. */
  readonly #recent = new Map<number, { readonly draws: Draw[]; hasCalled: boolean }>();

  /** @param paths - by the ids of the draws that were shrunk. */
  constructor(paths: Readonly<Record<string, string>> = {}) {
    this.#paths = paths;
  }

  draw<T>(arbitrary: Arbitrary<T>, seed: number, client: number, what: number): Draw<T> {
    const id = `${client}:${what}`;
    const draw = new Draw(id, arbitrary, seed, this.#paths[id] ?? UNSHRUNK);
    const recent = this.#recent.get(client);
    this.all.push(draw);
    if (recent?.hasCalled === false) recent.draws.push(draw);
    else this.#recent.set(client, { draws: [draw], hasCalled: false });
    return draw;
  }

  noteCall(client: number, isSent: boolean): void {
    const recent = this.#recent.get(client);
    if (recent === undefined) return;
    recent.hasCalled = true;
    for (const draw of recent.draws) draw.isUsed = isSent;
    if (isSent) this.#recent.delete(client);
  }
}

/** Finds them at any depth of a context, because `fc.commands` may be a part of a record or a tuple. */
function findCommands(context: unknown): Command[] {
  const commands: Command[] = [];
  const parts = new Set([context]);
  for (const part of parts) {
    if (typeof part !== "object" || part === null || ArrayBuffer.isView(part)) continue;
    if ("hasRan" in part && "cmd" in part) commands.push(part as Command);
    // A getter of fast-check would clone its value.
    else for (const { value } of Object.values(Object.getOwnPropertyDescriptors(part))) parts.add(value);
  }
  return commands;
}
