import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { bundle } from "./bundle.ts";
import type { ChildOrder, ChildResult, ChildTask } from "./child.ts";
import { type Patch, patched, ROOT } from "./plant.ts";
import { withSwitches } from "./switches.ts";

/** The flags of `npm run sim`. */
const V8_FLAGS = ["--single-threaded-gc", "--min-semi-space-size=32"];

/** Until the child replaces it, `planted` notes which switches were asked while the modules loaded. */
const BANNER = `globalThis.askedAtLoad = [];
globalThis.planted = new Proxy([], { get: (_, index) => void globalThis.askedAtLoad.push(Number(index)) });`;

/**
 * Processes that simulate sources with planted bugs. A new process is several times slower than one whose code V8 has
 * compiled. So one program has all bugs behind switches, and its processes hunt one after the other. Only a bug that
 * cannot have a switch gets a program of its own.
 */
export class Workers {
  readonly #bugs: readonly (readonly Patch[])[];
  /** In the repository, where Node finds the libraries. */
  readonly #folder = mkdtempSync(join(ROOT, ".tests-"));
  readonly #idle: ChildProcess[] = [];
  #shared: { readonly program: Promise<string>; readonly leftOut: readonly number[] } | null = null;

  /** @param bugs - the patches of each bug that `run` will get. */
  constructor(bugs: readonly (readonly Patch[])[]) {
    this.#bugs = bugs;
  }

  async run(patches: readonly Patch[], task: ChildTask): Promise<ChildResult> {
    if (this.#shared === null) {
      const { sources, leftOut } = withSwitches(this.#bugs, read);
      this.#shared = { program: this.#build(sources), leftOut };
    }
    const index = this.#bugs.indexOf(patches);
    if (patches.length === 0 || (index >= 0 && !this.#shared.leftOut.includes(index))) {
      const child = this.#idle.pop() ?? start(await this.#shared.program);
      const result = await ask(child, { task, index });
      this.#idle.push(child);
      if (result !== null) return result;
    }
    const sources = new Map<string, string>();
    for (const patch of patches) sources.set(patch.file, patched(sources.get(patch.file) ?? read(patch.file), patch));
    const child = start(await this.#build(sources));
    return (await ask(child, { task, index: -1 }).finally(() => child.kill()))!;
  }

  close(): void {
    for (const child of this.#idle.splice(0)) child.kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #build(sources: ReadonlyMap<string, string>): Promise<string> {
    const replaced = new Map([...sources].map(([file, source]) => [join(ROOT, file), source]));
    const folder = mkdtempSync(join(this.#folder, "program-"));
    return bundle(folder, join(ROOT, "sim/src/campaign/mutants/child.ts"), { replaced, banner: BANNER });
  }
}

function read(file: string): string {
  return readFileSync(join(ROOT, file), "utf8");
}

function start(program: string): ChildProcess {
  return fork(program, { execArgv: V8_FLAGS, stdio: ["ignore", "ignore", "pipe", "ipc"] });
}

function ask(child: ChildProcess, order: ChildOrder): Promise<ChildResult | null> {
  return new Promise((resolve, reject) => {
    let errorOutput = "";
    child.removeAllListeners("close").stderr!.removeAllListeners("data");
    child.stderr!.on("data", (chunk: Buffer) => (errorOutput += String(chunk)));
    child.once("message", ({ result }: { result: ChildResult | null }) => resolve(result));
    child.once("close", (_code, signal) => {
      const why = errorOutput.split("\n").find((line) => /Error\b|ERROR/u.test(line)) ?? errorOutput;
      reject(new Error(signal === "SIGKILL" ? "the campaign never ended" : `the campaign had no result: ${why}`));
    });
    child.send(order);
  });
}
