import type { KeepAliveSettings } from "../platform/tcp-stack.ts";
import type { CreateDecoder } from "../story/statements/decoder.ts";
import type { Lockstep } from "./lockstep.ts";
import type { LogFormat } from "./log-tail.ts";
import type { SessionSettings } from "./preload/records.ts";
import type { Program, Workspace } from "./workspace.ts";

/** Where one server keeps its files. Both folders belong to its user. */
export interface Installation {
  readonly workspace: Workspace;
  /** The path of the server's program. */
  readonly program: string;
  /** Each run begins with a copy of this folder. */
  readonly dataFolder: string;
  readonly socketFolder: string;
  /** Runs another program to its end, and throws if it fails. */
  run(this: void, file: string, args: readonly string[], input?: string): Promise<void>;
}

/** During `setUp`, the server listens on loopback, because many tools accept no Unix socket in a URL. */
export interface SetUpAccess {
  readonly port: number;
  readonly password: string;
}

/** What the files of a server say about it at a start. */
export interface StartSettings {
  /** Returns null if the server sends no probes. */
  keepAliveOf(session: SessionSettings): KeepAliveSettings | null;
  /** Tells a report what a crash has lost, if anything. It follows the name of the server. */
  describeLoss(hasLostLog: boolean): string | null;
}

/** What is special to Postgres or to Redis. */
export interface ServerKind {
  readonly name: string;
  /** Its port in a run. */
  readonly port: number;
  readonly log: LogFormat;
  /** The signal by which its service is stopped. */
  readonly stopSignal: number;
  readonly refusesRoot: boolean;
  readonly socketName: string;
  /** The name of its package in Debian and in conda-forge. */
  readonly packageName: string;
  readonly createDecoder: CreateDecoder;
  findProgram(): string | undefined;
  /** Fills the empty data folder. */
  initialize(installation: Installation, access: SetUpAccess): Promise<void>;
  /** `access` is null in a run. */
  listArguments(installation: Installation, access: SetUpAccess | null): readonly string[];
  /** Removes what a killed server has left, and reads the settings for its next start in a run. */
  prepareStart(installation: Installation): StartSettings;
  urlOf(access: SetUpAccess): string;
  /** Ends the server of `setUp`, with all its state in the data folder. */
  save(installation: Installation, server: Program, access: SetUpAccess): Promise<void>;
  /** Puts all data on the disk, if an acknowledged write may not be there yet. */
  persist?(this: void, lockstep: Lockstep): Promise<void>;
  /** Returns the pids of the sessions for whose locks the session `pid` waits. */
  findBlockers?(this: void, lockstep: Lockstep, pid: number): Promise<readonly number[]>;
}
