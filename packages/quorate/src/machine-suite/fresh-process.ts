/**
 * Runs a part of a suite in a fresh process, later, and in another time zone and locale.
 *
 * A machine consists of functions, which cannot be sent. So the process gets them by loading the caller's file again:
 * 1. Each call of `machineSuite` gets a key, which is the same whenever its file runs.
 * 2. The first process writes the key and its input to a folder, and runs the file. Of the tests of `node:test`, only the
 *    one around the call runs.
 * 3. When the fresh process reaches the call with that key, it writes its output and exits.
 *
 * Invariant: a fresh process never starts another one.
 */
import { spawnSync } from "node:child_process";
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";
import { deserialize, serialize } from "node:v8";
import { SHIFT_MS } from "../store-suite/shifted-clock.ts";

const FOLDER_VARIABLE = "QUORATE_SUITE_FOLDER";
const TIMEOUT_MS = 120_000;
const STACK_DEPTH_MAX = 100;
/** These would start a test runner, wait for a debugger, or restart the process. */
const UNWANTED_FLAG = /^--(?:test|inspect|watch|debug-port|experimental-test-(?:coverage|isolation))/u;

/** Runs before all modules, so that those which read the date while they load get another one. */
const SHIFT_DATE = `
  const Real = Date, realNow = Real.now;
  Real.now = () => realNow() + ${SHIFT_MS};
  globalThis.Date = Real.prototype.constructor = new Proxy(Real, {
    apply: () => String(new Real(Real.now())),
    construct: (_, values, kind) => Reflect.construct(Real, values.length === 0 ? [Real.now()] : values, kind),
  });`;

interface Request {
  readonly key: string;
  readonly input: unknown;
  readonly failures: ReadonlyMap<string, string>;
}

/** The number of calls so far, by their file, test and machine. */
const callCounts = new Map<string, number>();
/** The messages of the comparisons that have failed, by key. A file that expects a failure must meet it in both processes. */
const failures = new Map<string, string>();

/** One call of `machineSuite`, for one machine. */
export class SuiteCall<Input, Output> {
  readonly #machine: string;
  readonly #file: string | undefined;
  /** The names of the tests around the call, from the outermost one on. */
  readonly #tests: readonly string[] = findTestNames();
  readonly #key: string;
  readonly #request: Request | null = null;

  /**
   * In the fresh process that was started for this call, it calls `work` and exits.
   *
   * @param callee - the running function that the user has called.
   */
  constructor(machine: string, callee: object, work: (input: Input) => Output) {
    this.#machine = machine;
    this.#file = findCallingFile(callee);
    const place = JSON.stringify([this.#file, this.#tests, machine]);
    callCounts.set(place, (callCounts.get(place) ?? 0) + 1);
    this.#key = `${place} ${callCounts.get(place)}`;
    const folder = process.env[FOLDER_VARIABLE];
    if (folder === undefined) return;
    this.#request = deserialize(readFileSync(join(folder, "request"))) as Request;
    if (this.#request.key !== this.#key) return;
    writeFileSync(join(folder, "output"), serialize(work(this.#request.input as Input)));
    process.exit(0);
  }

  /** Gives `input` to the `work` of a fresh process, and its output to `compare`. Warns if no process can reach the call. */
  compare(input: Input, compare: (output: Output) => void): void {
    if (this.#request !== null) {
      const failure = this.#request.failures.get(this.#key);
      if (failure !== undefined) throw new Error(failure);
      return;
    }
    const ending = this.#file === undefined ? { problem: "no file has called it" } : this.#start(this.#file, input);
    if ("problem" in ending) {
      const message =
        `machineSuite has compared machine "${this.#machine}" only within this process, because ${ending.problem}. ` +
        `Call machineSuite at the top level of a file that node can run by itself.`;
      return process.emitWarning(message, { code: "QUORATE_NO_FRESH_PROCESS" });
    }
    try {
      compare(ending.output);
    } catch (error) {
      failures.set(this.#key, (error as Error).message);
      throw error;
    }
  }

  #start(file: string, input: Input): { readonly output: Output } | { readonly problem: string } {
    const folder = mkdtempSync(join(tmpdir(), "quorate-suite-"));
    // A pipe would make this process wait for all that the file has started.
    const errors = openSync(join(folder, "errors"), "w");
    try {
      writeFileSync(join(folder, "request"), serialize({ key: this.#key, input, failures } satisfies Request));
      const { error } = spawnSync(process.execPath, listArguments(file, this.#tests), {
        env: { ...process.env, ...chooseSurroundings(), [FOLDER_VARIABLE]: folder, NODE_TEST_CONTEXT: undefined },
        stdio: ["ignore", "ignore", errors],
        timeout: TIMEOUT_MS,
        killSignal: "SIGKILL",
      });
      const output = join(folder, "output");
      if (existsSync(output)) return { output: deserialize(readFileSync(output)) as Output };
      const reason = error?.message ?? /^\w*Error\b.*/mu.exec(readFileSync(join(folder, "errors"), "utf8"))?.[0];
      return { problem: `"node ${file}" has not reached the call${reason === undefined ? "" : ` (${reason})`}` };
    } finally {
      closeSync(errors);
      rmSync(folder, { recursive: true, force: true });
    }
  }
}

function listArguments(file: string, tests: readonly string[]): string[] {
  let isWanted = true;
  const flags = process.execArgv.filter((word) => {
    // Any other word is the value of the flag before it.
    if (word.startsWith("-"))
      isWanted = !UNWANTED_FLAG.test(word) && !/^(?:-[ep]+|--eval|--print|--input-type)\b/u.test(word);
    return isWanted;
  });
  // A name may contain the separator, so each beginning of the path could be the outermost test.
  const names = tests.map((_name, index) => RegExp.escape(tests.slice(0, index + 1).join(" > ")));
  return [
    `--import=data:text/javascript,${encodeURIComponent(SHIFT_DATE)}`,
    ...flags,
    `--test-name-pattern=${names.length === 0 ? "(?!)" : `^(?:${names.join("|")})$`}`,
    file,
    ...(file === findEntryFile() ? process.argv.slice(2) : []),
  ];
}

/** Both zones are far from UTC, and not by whole hours. Turkish has its own letter case, order and numbers. */
function chooseSurroundings(): { readonly TZ: string; readonly LC_ALL: string } {
  const { timeZone, locale } = new Intl.DateTimeFormat().resolvedOptions();
  return {
    TZ: timeZone === "Pacific/Chatham" ? "Pacific/Marquesas" : "Pacific/Chatham",
    LC_ALL: locale.startsWith("tr") ? "en_US.UTF-8" : "tr_TR.UTF-8",
  };
}

function findTestNames(): readonly string[] {
  const tests = process.getBuiltinModule("node:test") as { getTestContext?(): { fullName: string } | undefined };
  return tests.getTestContext?.()?.fullName.split(" > ") ?? [];
}

function findEntryFile(): string | undefined {
  const entry = process.argv[1];
  return entry !== undefined && existsSync(entry) ? realpathSync(entry) : undefined;
}

/** Returns the user's file on the stack with which this process has begun, or else the outermost one. */
function findCallingFile(callee: object): string | undefined {
  const { stackTraceLimit } = Error;
  const prepareStackTrace: unknown = Reflect.get(Error, "prepareStackTrace");
  const holder: { stack?: readonly NodeJS.CallSite[] } = {};
  let names: readonly string[];
  try {
    Object.assign(Error, { stackTraceLimit: STACK_DEPTH_MAX, prepareStackTrace: (_: Error, sites: unknown) => sites });
    Error.captureStackTrace(holder, callee as () => void);
    names = holder.stack!.map((site) => site.getFileName() ?? "");
  } finally {
    Object.assign(Error, { stackTraceLimit, prepareStackTrace });
  }
  const files = names
    .map((name) => (name.startsWith("file:") ? fileURLToPath(name) : name))
    .filter((file) => isAbsolute(file) && !/[/\\]node_modules[/\\]/u.test(file) && existsSync(file));
  const entry = findEntryFile();
  return files.find((file) => file === entry) ?? files.at(-1);
}
