import type { Volume } from "./volume.ts";

/** Lets faults strike at the file operations of a process. */
export interface FileFaults {
  takeStep(step: FileStep): void;
  /** Returns the duration of an asynchronous sync. */
  beginSync(path: string): number;
}

/** What the owner of a life decides about its files. */
export interface FileSettings {
  /** `test` is `begin` or an invariant. `function` is a client or a `main`, which shares the test's variables and loader. */
  readonly role: "test" | "function" | "entry";
  readonly name: string;
  readonly volume: Volume;
  /** Only calls within these folders reach the real files. Their paths contain no links. */
  readonly sharedFolders: readonly string[];
  faults?: FileFaults;
  /** Unlike a timer of the user's code, this one is not a step. */
  readonly after: (ms: number, then: () => void) => () => void;
  /** Returns the source of the delays within one asynchronous call. Null if such calls take no time. */
  readonly drawDelays: ((site: string) => () => number) | null;
  /** Adds a step to the report. Null in a run without a report. */
  readonly tell: ((step: FileStep, isOvertaken: boolean) => void) | null;
}

export interface FileStep {
  readonly verb:
    | "creates"
    | "reads"
    | "writes to"
    | "truncates"
    | "syncs"
    | "renames"
    | "removes"
    | "sets attributes of";
  readonly path: string;
  /** The old name in a rename. */
  readonly from?: string;
  readonly bytes?: Uint8Array;
}
