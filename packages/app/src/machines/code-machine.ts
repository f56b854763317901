import { checkNull, errorWithReason, isResourceFailure, reasonOf, resourceFailure, tupleCodec } from "@quorate/base";
import { KeyedMachine, type LeaderView } from "@quorate/keyed";
import {
  type At,
  corruptImage,
  type Image,
  Later,
  type LogServices,
  type MachineContext,
  type MachineDefinition,
  notReady,
  type Reader,
  recordImage,
  recordRestore,
  refuse,
  type StateMachine,
} from "@quorate/machine";
import { splitRoomKey } from "../definitions/room.ts";
import { inProcessRunners } from "../runner/in-process.ts";
import type { StartRunner } from "../runner/messages.ts";
import type { AppCode, Manifest, StoredRoom } from "../runtime/contract.ts";
import {
  APP_MACHINE,
  CODE_MACHINE,
  type CodeCommand,
  codeCodecs,
  codeCommands,
  type CodeQuery,
  type CodeShape,
  type Deploy,
  DOES_NOT_LOAD,
} from "./code-messages.ts";

/** Runs the top level of a bundle. */
export type LoadCode = (code: string) => AppCode;

/** The context that a log gives to its machines can also find the others. */
export interface AppLog extends MachineContext, Pick<LogServices, "date" | "outbox"> {
  find?(name: string): { readonly machine: unknown } | undefined;
}

/** A read of one room that needs its code. */
export interface RoomRead {
  readonly deploy: Deploy;
  readonly stored: StoredRoom | null;
  readonly key: string;
  /** Names the function for operators. */
  readonly name: string;
  readonly dateMs: number | null;
  /** See `ReadTask`. */
  readonly request: Uint8Array;
  /** Set later in the same turn, unless it is for a watch or for the node itself. */
  reader: Reader | null;
}

/** What a node does for the applications in its logs. The first two are called within a step, and must only set a flag. */
export interface AppNode {
  /** The deploy of a group has changed, or its state was restored. */
  onChange(): void;
  onTimer(group: number, dateMs: number): void;
  read(group: number, read: RoomRead): Promise<unknown>;
  /** Resolves with the reason why a bundle does not load; with an empty text if it does. */
  tryToLoad(code: string): Promise<string>;
}

interface Loaded {
  readonly code: string;
  readonly app: AppCode;
  /** Set after a lack of stack or memory, which may have left a variable of a library half changed. */
  isSpoiled: boolean;
}

const MAIN_GROUP = 1;
/** The groups of a node switch one by one, and share the old and the new code meanwhile. */
const RECENT_MAX = 2;
const nothing = tupleCodec(checkNull);

export interface CodeMachineDefinition extends MachineDefinition<CodeShape> {
  readonly startRunner: StartRunner;
  /** Returns a definition that shares no loaded code with this one. */
  forNode(node: AppNode): CodeMachineDefinition;
}

/**
 * Keeps the code of the application in the log of a group.
 *
 * @param load - for the steps of old logs, and for tools without a node.
 */
export function codeMachine(
  load: LoadCode,
  startRunner: StartRunner = inProcessRunners(load),
  node: AppNode | null = null,
): CodeMachineDefinition {
  let recent: readonly Loaded[] = [];
  const services: Services = {
    load(code) {
      const found = recent.find((each) => each.code === code && !each.isSpoiled);
      if (found !== undefined) return found;
      recent = [{ code, app: load(code), isSpoiled: false }, ...recent].slice(0, RECENT_MAX);
      return recent[0]!;
    },
    node,
  };
  return {
    name: CODE_MACHINE,
    version: 1,
    // A deploy may be the cure for a full memory.
    ignoresFullMemory: true,
    codecs: { ...codeCodecs, watch: nothing, event: nothing },
    logVersionFor: (command) => codeCommands.versionOf(command, "log"),
    startRunner,
    forNode: (given) => codeMachine(load, startRunner, given),
    create: (log) => new CodeMachine(log, services, { id: 0, code: "", about: "" }),
    restore(log) {
      const records: Deploy[] = [];
      return recordRestore(
        (bytes) => records.push(codeCodecs.answer.decode(bytes)),
        () => {
          if (records.length !== 1) throw corruptImage("it must have one deploy");
          node?.onChange();
          return new CodeMachine(log, services, records[0]!);
        },
      );
    },
  };
}

interface Services {
  load(code: string): Loaded;
  readonly node: AppNode | null;
}

/** Returns the code of a log. Rooms never use that of another group, which may be at another deploy. */
export function codeOf(log: AppLog): CodeMachine {
  return findCode(log) ?? notDeployed();
}

export function findCode(log: AppLog): CodeMachine | undefined {
  const machine = log.find?.(CODE_MACHINE)?.machine;
  return machine instanceof CodeMachine ? machine : undefined;
}

export function roomsOf(log: AppLog): LeaderView | undefined {
  return findRooms(log)?.leaderView;
}

function findRooms(log: AppLog): { readonly leaderView: LeaderView; noteNewCode(): void } | undefined {
  const machine = log.find?.(APP_MACHINE)?.machine;
  return machine instanceof KeyedMachine ? machine : undefined;
}

export function notDeployed(): never {
  return notReady("no application is deployed yet (quorate deploy FILE)");
}

export class CodeMachine implements StateMachine<CodeShape> {
  readonly #log: AppLog;
  readonly #services: Services;
  #deploy: Deploy;
  #loaded: Loaded | null = null;
  /** By the name of a room: its form after a write by this deploy. */
  #forms: ReadonlyMap<string, Pick<StoredRoom, "migration" | "fields">> | null = null;

  constructor(log: AppLog, services: Services, deploy: Deploy) {
    this.#log = log;
    this.#services = services;
    this.#deploy = deploy;
  }

  get id(): number {
    return this.#deploy.id;
  }

  get deploy(): Deploy {
    return this.#deploy;
  }

  get node(): AppNode | null {
    return this.#services.node;
  }

  /** Runs no code, because a failure to load may depend on the process (deploy rule 3). */
  apply({ kind, id, code, about }: CodeCommand, { revision }: At): number {
    const { group = MAIN_GROUP } = this.#log;
    if (kind === "install" && id <= this.id) return this.id;
    if (kind === "deploy" && group !== MAIN_GROUP) refuse("only the main group orders deploys");
    if (kind === "deploy" && id !== this.id) refuse(`deploy ${this.id} has come between. Check it, and deploy again`);
    // A counter would repeat an id after a restore or a failover, but these raise the revision.
    this.#deploy = { id: kind === "install" ? id : Math.max(revision, id + 1), code, about };
    this.#loaded = this.#forms = null;
    findRooms(this.#log)?.noteNewCode();
    this.node?.onChange();
    return this.id;
  }

  query(query: CodeQuery): Deploy {
    const answer = query.kind === "whole" ? this.#deploy : { ...this.#deploy, code: "" };
    if (query.kind !== "load") return answer;
    const loaded = this.node!.tryToLoad(query.code).then((failure) => {
      if (failure === "") return answer;
      throw errorWithReason("code-does-not-load", `${DOES_NOT_LOAD}: ${failure}`);
    });
    return laterOf(loaded) as never;
  }

  /** Whether a room needs no code to be shown, because no migration or field is new to it. */
  fits(stored: StoredRoom | null, key: string): boolean {
    const form = (this.#forms ??= formsOf(this.#deploy)).get(splitRoomKey(key)[0]);
    return form !== undefined && stored?.migration === form.migration && stored.fields === form.fields;
  }

  /** Lets the runner of the node answer. */
  read(stored: StoredRoom | null, key: string, name: string, request: Uint8Array): Later<unknown> {
    const { group = MAIN_GROUP, date } = this.#log;
    const dateMs = date?.nowMs ?? null;
    const read: RoomRead = { deploy: this.#deploy, stored, key, name, dateMs, request, reader: null };
    const later = laterOf(this.node!.read(group, read));
    later.onReader = (reader) => void (read.reader = reader);
    return later;
  }

  run<T>(work: (app: AppCode) => T): T {
    const loaded = this.#loaded?.isSpoiled === false ? this.#loaded : this.#load();
    try {
      return work(loaded.app);
    } catch (error) {
      loaded.isSpoiled ||= isResourceFailure(error);
      throw error;
    }
  }

  image(): Image {
    return recordImage([codeCodecs.answer.encode(this.#deploy)].values());
  }

  #load(): Loaded {
    if (this.id === 0) notDeployed();
    try {
      return (this.#loaded = this.#services.load(this.#deploy.code));
    } catch (cause) {
      throw resourceFailure(`deploy ${this.id} does not load in this process: ${reasonOf(cause)}`, cause);
    }
  }
}

function laterOf<T>(promise: Promise<T>): Later<T> {
  const later = new Later<T>();
  promise.then(
    (value) => later.onEnd(() => value),
    (error: unknown) =>
      later.onEnd(() => {
        throw error;
      }),
  );
  return later;
}

function formsOf({ about }: Deploy): ReadonlyMap<string, Pick<StoredRoom, "migration" | "fields">> {
  try {
    const { rooms } = (JSON.parse(about) as { readonly manifest: Manifest }).manifest;
    return new Map(
      rooms.map(({ name, migrations, types }) => [
        name,
        { migration: migrations.at(-1)?.name ?? "", fields: Object.keys(types).join() },
      ]),
    );
  } catch {
    // Another tool has made the deploy. Then the runner shows each room.
    return new Map();
  }
}
