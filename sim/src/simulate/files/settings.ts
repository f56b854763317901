/** Which calls reach the real files. */
type FileAccess =
  /** All calls reach the real files. This is for `begin` and the invariants. */
  | { readonly kind: "real" }
  /** Synchronous calls reach the real files, except those files that the host has changed in its overlay. */
  | { readonly kind: "mixed" }
  /** Only calls within `sharedFolders` reach the real files. The paths of these folders contain no links. */
  | { readonly kind: "isolated"; readonly sharedFolders: readonly string[]; readonly isEntry: boolean };

/** Lets faults strike at the file operations of a process. */
export interface FileFaults {
  takeStep(step: FileStep): void;
  /** Returns the duration of an asynchronous sync. */
  beginSync(path: string): number;
}

/** What the owner of a life decides about its files. */
export interface FileSettings {
  access: FileAccess;
  faults?: FileFaults;
  /** Unlike a timer of the user's code, this one is not a step. */
  readonly after: (ms: number, then: () => void) => () => void;
}

export interface FileStep {
  readonly verb: "creates" | "writes to" | "truncates" | "syncs" | "renames" | "removes" | "sets attributes of";
  readonly path: string;
  /** The old name in a rename. */
  readonly from?: string;
  readonly bytes?: Uint8Array;
}
