/** Remembers with which inputs each test file has passed, so that a second run can skip it. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { digestInputs, findInputs, type Inputs } from "./inputs.ts";

export class Passes {
  readonly #root: string;
  readonly #inputs: ReadonlyMap<string, Inputs>;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #digestsAtStart: ReadonlyMap<string, string>;

  /** Must be called after the build, and before the tests are bundled. */
  static async open(root: string, testFiles: readonly string[], environment: NodeJS.ProcessEnv): Promise<Passes> {
    return new Passes(root, await findInputs(root, testFiles), environment);
  }

  private constructor(root: string, inputs: ReadonlyMap<string, Inputs>, environment: NodeJS.ProcessEnv) {
    this.#root = root;
    this.#inputs = inputs;
    this.#environment = environment;
    this.#digestsAtStart = digestInputs(root, inputs, environment);
  }

  hasPassed(testFile: string): boolean {
    const record = this.#recordOf(testFile);
    return existsSync(record) && readFileSync(record, "utf8") === this.#digestsAtStart.get(testFile);
  }

  /** Forgets the earlier passes of the files that ran, and notes the new ones, unless an input has changed during the run. */
  note(ran: readonly string[], passed: ReadonlySet<string>): void {
    const digests = digestInputs(this.#root, this.#inputs, this.#environment);
    for (const testFile of ran) {
      const [record, digest] = [this.#recordOf(testFile), digests.get(testFile)];
      if (passed.has(testFile) && digest !== undefined && digest === this.#digestsAtStart.get(testFile)) {
        mkdirSync(dirname(record), { recursive: true });
        writeFileSync(record, digest);
      } else {
        rmSync(record, { force: true });
      }
    }
  }

  #recordOf(testFile: string): string {
    return join(this.#root, "node_modules/.cache/passed", `${relative(this.#root, testFile)}.sha256`);
  }
}
