import type { MachineDefinition, Shape } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import type { ClientTools } from "./client-tools.ts";
import type { Repro } from "../search/repro.ts";

/** The faults of a simulation. `move` splits or merges the ranges of a keyed machine. */
export const APPLICATION_FAULTS = [
  "kill",
  "power-loss",
  "blackout",
  "pause",
  "disk-stall",
  "wall-jump",
  "isolate",
  "one-way",
  "slow-link",
  "split",
  "client-stop",
  "client-cut",
  "client-deaf",
  "client-slow",
  "client-kill",
  "move",
  "loss",
  "flap",
  "leader-crash",
  "leader-storm",
  "step-down",
  "disk-full",
  "disk-error",
  "bit-rot",
  "wipe",
  "client-reset",
  "late-step",
  "late-reply",
  "repeated-step",
  "unknown-step",
  "lost-reply",
  "lost-request",
  "time-jump",
  "duplicate",
  "overload",
  "slow-read",
  "lagging-node",
  "conflict",
  "compaction",
] as const;

/**
 * `sigterm` is one of the ways in which `kill` and `client-kill` end a process. `APPLICATION_FAULTS` lacks it, so that a
 * test which filters those two out of that list meets no restart.
 */
export type ApplicationFault = (typeof APPLICATION_FAULTS)[number] | "sigterm";

/** The options of `simulate` and `findFailure`. They need `clients`, `processes` or both. */
export interface SimulationOptions {
  /** Each runs in a process of its own, and must catch the `QuorateError` of each call. */
  readonly clients?: readonly ((quorate: Quorate, tools: LoadTools) => Promise<void>)[];
  /**
   * The simulated processes, by name. A name is also the host name by which the others reach that process. Each value is a
   * main function, which runs again after each crash, the URL of a module whose default export is one, a `ProcessOptions`, or
   * the result of `startPostgres` or `startRedis`. Each restart loads a module and its imports anew, which resets their variables.
   */
  readonly processes?: Readonly<Record<string, ((tools: ProcessTools) => void | Promise<void>) | URL | ProcessOptions>>;
  /** Each is called at the end of a run, and throws or resolves to a description if it finds a violation. */
  readonly invariants?: readonly ((quorate: Quorate, tools: ClientTools) => Promise<string | null | void>)[];
  /** Runs before the faults and the clients of each run. It must reset the variables that outlive a run. */
  readonly begin?: (quorate: Quorate, tools: ClientTools) => void | Promise<void>;
  /**
   * The real folders that a run may change. Writes there get no faults, and outlast the run. All other writes stay on the
   * simulated host of their client or process, which starts with the files that `begin` has written. The default is none.
   */
  readonly sharedFolders?: readonly (string | URL)[];
  /** The exports of an application's file, as from `import * as app`. It is deployed before `begin`. */
  readonly app?: object;
  /** Later releases of `app`. In each run, they are deployed in this order, at random times under load. */
  readonly deploys?: readonly object[];
  /** Your own state machines, which every node runs. Keys, locks, logs and `app` need no entry here. The default is none. */
  readonly machines?: readonly MachineDefinition<Shape>[];
  /** All machines of the next release. In each run, the nodes restart with them, one at a time, under load. */
  readonly next?: readonly MachineDefinition<Shape>[];
  /**
   * The kinds of fault that the simulator injects. `APPLICATION_FAULTS` lists their names. `[]` turns off all of them, but
   * not those that a client causes through `ClientTools.faults`. The default is all.
   */
  readonly faults?: readonly ApplicationFault[];
  /** The seed of the first run. The default is 1. */
  readonly seed?: number;
  /**
   * The maximum number of seeds, not counting those that `fc.pre` skips. Without this option, a search with a database also
   * ends after about 45 CPU seconds, those of the server included. The default is 20, or with `nodes: 0` as
   * many as take a small protocol 30 to 60 CPU seconds. Services with HTTP and files need several minutes.
   */
  readonly seeds?: number;
  /** Simulated seconds of load in each run. The default is 4. */
  readonly seconds?: number;
  /** Simulated seconds between the end of the clients and the invariants, for timers and effects. The default is 5. */
  readonly settleSeconds?: number;
  /** The number of Quorate nodes. Use 0 to simulate only `processes`, without a cluster. The default is 3. */
  readonly nodes?: number;
  /**
   * The `replay` of an earlier failure, or what `readRepro` returns. Only this run is simulated. If it cannot be repeated
   * exactly and does not fail, `print` says so, and the ordinary search runs in its place.
   */
  readonly replay?: ApplicationRun | (Repro & Partial<ApplicationRun>);
  /** The rare conditions that clients count by `hit`. The summary names those that no run has met. */
  readonly conditions?: readonly string[];
  /** The CPU seconds for shrinking a failure. The default is 15. */
  readonly shrinkSeconds?: number;
  /**
   * Receives the simulator's own output: warnings, the progress of shrinking, and a summary if no run has failed. The report
   * of a failure is not printed: it is the message of the error. The default is a function that writes to stderr.
   */
  readonly print?: (text: string) => void;
}

/** One process with its settings. It needs either `entry` or `main`. */
export interface ProcessOptions {
  /** A file that runs as under `node FILE`. Each life loads it anew, and its exports are ignored. */
  readonly entry?: URL;
  /** A main function, or the URL of a module whose default export is one. */
  readonly main?: ((tools: ProcessTools) => void | Promise<void>) | URL;
  /** Its `process.env` has these variables besides those of the test. Undefined removes one. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** For an `entry`: what follows the file in `process.argv`. */
  readonly args?: readonly string[];
  /** For an `entry`: its working directory. The default is that of the test. */
  readonly cwd?: string | URL;
  /** If true, no fault kills or pauses it, or sets its clock. Its messages and connections still fail. */
  readonly spared?: boolean;
  /**
   * The machine that it runs on. Processes with the same `host` share their files, their wall clock and `os.hostname()`, and
   * lose power together. Each keeps its own name and ports in the network. The default is the name of the process.
   */
  readonly host?: string;
  /** Like the option `sharedFolders` of the simulation, but only for this process, `begin` and the invariants. */
  readonly sharedFolders?: readonly (string | URL)[];
}

export interface CompiledProcess {
  (tools: ProcessTools): void | Promise<void>;
  /** The same in processes that run the same program. */
  readonly code?: string;
  readonly isSpared?: boolean;
  readonly isEntry?: boolean;
  readonly host?: string;
  readonly sharedFolders?: readonly (string | URL)[];
  /** The function that the user has given, by which a run recognizes a database. */
  readonly given?: object;
}

/** The options once the modules of `processes` are compiled. */
export interface AnyOptions extends SimulationOptions {
  readonly processes?: Readonly<Record<string, CompiledProcess>>;
}

/** The second argument of a function in `clients`. */
export interface LoadTools extends ClientTools {
  /** Aborts when `isLoaded()` turns false. */
  readonly signal: AbortSignal;
}

/** The argument of a process's main function. Its messages and records may be any values that `structuredClone` copies. */
// oxlint-disable-next-line typescript/no-explicit-any -- a process that names no types must be able to read its messages
export interface ProcessTools<Message = any, Stored = any> extends LoadTools {
  /** The key of this process in the option `processes`. */
  readonly name: string;
  /** Sends and receives messages between the simulated processes, over an unreliable network. */
  readonly net: {
    /** Sends a copy to the process of that name. It may be lost, duplicated, delayed or overtaken. */
    send(this: void, to: string | number, message: Message): void;
    /** Sets the only listener of this life. Messages wait until then. */
    listen(this: void, receive: (message: Message, from: string) => unknown): void;
  };
  /** An append-only list of records on this process's simulated disk. Synced records survive its crashes. */
  readonly disk: {
    /** Resolves to all records, oldest first. */
    read(this: void): Promise<Stored[]>;
    /** Resolves once a copy is synced. A crash before that may lose the record, and then loses all later ones too. */
    append(this: void, record: Stored): Promise<void>;
  };
}

/** Identifies one run of a simulation. It survives JSON. */
export interface ApplicationRun {
  /** The version of Quorate that has saved the run. Old saved runs lack it. */
  readonly release?: string;
  /** Tells apart two builds with the same version. */
  readonly build?: string;
  readonly seed: number;
  /** The numbers of the faults that strike; null for all. */
  readonly faults: readonly number[] | null;
  /** The ids of the calls that are sent; null for all. The others fail with the outcome `not-applied`. */
  readonly calls: readonly string[] | null;
  /** With a database: the ids of the clients' requests that are sent. The others fail with ECONNRESET. The default is all. */
  readonly requests?: readonly string[] | null;
  /** The faults at the steps of the clients; null to draw them. The default is none. */
  readonly aimed?: readonly AimedFault[] | null;
  /** Whether the run has faults of the cluster at random times. By default, the seed and the option `faults` decide. */
  readonly hasSchedule?: boolean;
  /** Whether the run omits the fault `compaction`, because an invariant reads the history. */
  readonly keepsHistory?: boolean;
  /** Whether the invariants wait for minutes until the top level of each entry has ended. */
  readonly awaitsEntries?: boolean;
  /** For how long `isLoaded()` is true, if shrinking has changed that. */
  readonly loadMs?: number;
  /** The number of nodes, if shrinking has changed that. */
  readonly nodes?: number;
  /** The seed and the option `faults` of the run, if shrinking has found the same failure there with fewer faults or requests. */
  readonly substitute?: {
    readonly seed: number;
    readonly faults: readonly ApplicationFault[];
    /** Whether the processes keep the latencies and fault rates of the original seed. */
    readonly keepsRates?: boolean;
  };
  /** The checks that do not end this run, because `quorate simulate` has looked for the failures behind them. */
  readonly passesOver?: {
    /** Indexes in the option `invariants`. */
    readonly invariants: readonly number[];
    /** The words of calls of `violated`, without their values. */
    readonly violations: readonly string[];
  };
  /** How each drawn value has shrunk. */
  readonly draws?: Readonly<Record<string, string>>;
}

/** The faults of the network and the disks of `processes`. */
export type HostFaultKind =
  | "connection-refused"
  | "connection-reset"
  | "half-open"
  | "late-bytes"
  | "split-bytes"
  | "lost-message"
  | "late-message"
  | "duplicate"
  | "isolation"
  | "one-way"
  | "split"
  | "congestion"
  | "power-cut"
  | "blackout"
  | "slow-commit"
  | "slow-disk";

/** A part of a replay: a fault that strikes when a client reaches `site` for the `count`-th time. */
export interface AimedFault {
  readonly client: number;
  readonly site: string;
  readonly count: number;
  readonly kind:
    | "long-pause"
    | "short-pause"
    | "pause-for-rival"
    | "pause-for-steps"
    | "pause-for-key"
    | "stale-restart"
    | "disconnect"
    | "short-disconnect"
    | "crash"
    | "lost-reply"
    | "lost-request"
    | "late-request"
    | "refusal"
    | "overload"
    | "slow-read"
    | "lag"
    | "conflict"
    | "compaction"
    | "clock-offset"
    | "late-effects"
    | "wrong-clock"
    | "time-jump"
    | "restart"
    | "cut-off"
    | "sigterm"
    | HostFaultKind;
  readonly ms: number;
  /** Selects the node or the write that it hits, or the step that ends it. */
  readonly choice: number;
}

/** A violation that `simulate` has found and shrunk. */
export interface ApplicationFailure {
  /** The id of the violated invariant. It is `U1` for a check of your own, and `X1` for an uncaught error. */
  readonly invariant: string;
  /** Describes the violation. For a check of your own, it has the text that the check returned or passed to `violated`. */
  readonly witness: string;
  /** The calls that remain after shrinking, one line each. */
  readonly calls: readonly string[];
  /** The faults that remain after shrinking, one line each. Upgrades and deploys count as faults. */
  readonly faults: readonly string[];
  /** The report: the witness, and the calls and faults that matter most. */
  readonly text: string;
  /** Identifies the shrunk run. Pass it to `simulate` as the option `replay`, with the same other options, to repeat the failure. */
  readonly replay: ApplicationRun;
}

export interface ApplicationResult {
  /** The number of seeds that were tried, without those that `fc.pre` has skipped. */
  readonly runs: number;
  readonly simulatedSeconds: number;
  /** The first failure, after shrinking; null if all runs held. Only `findFailure` returns one. */
  readonly failure: ApplicationFailure | null;
  /** How often the runs have met each condition, such as `counts["locks lost"]`, and those of `hit`. */
  readonly counts: Readonly<Record<string, number>>;
}
