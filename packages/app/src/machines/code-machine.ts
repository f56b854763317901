import { checkNull, isResourceFailure, QuorateError, reasonOf, resourceFailure, tupleCodec } from "@quorate/base";
import {
  type At,
  corruptImage,
  type Image,
  type MachineContext,
  type MachineDefinition,
  notReady,
  recordImage,
  recordRestore,
  refuse,
  type StateMachine,
} from "@quorate/machine";
import type { AppCode } from "../runtime/contract.ts";
import {
  APP_MACHINE,
  CODE_MACHINE,
  type CodeCommand,
  codeCodecs,
  type CodeQuery,
  type CodeShape,
  type Deploy,
  DOES_NOT_LOAD,
} from "./code-messages.ts";

/** Runs the top level of a bundle. */
export type LoadCode = (code: string) => AppCode;

/** The context that a log gives to its machines can also find the others. */
interface Log extends MachineContext {
  find?(name: string): { readonly machine: unknown } | undefined;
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
  /**
   * Returns a definition that shares no loaded code with this one.
   *
   * @param onChange - called within a step or a restore that changes the deploy of a group. It must only set a flag.
   */
  forNode(onChange: () => void): CodeMachineDefinition;
}

/** Keeps the code of the application in the log of a group. */
export function codeMachine(load: LoadCode, onChange: () => void = () => undefined): CodeMachineDefinition {
  let recent: readonly Loaded[] = [];
  const services: Services = {
    load(code) {
      const found = recent.find((each) => each.code === code && !each.isSpoiled);
      if (found !== undefined) return found;
      recent = [{ code, app: load(code), isSpoiled: false }, ...recent].slice(0, RECENT_MAX);
      return recent[0]!;
    },
    onChange,
  };
  return {
    name: CODE_MACHINE,
    version: 1,
    // A deploy may be the cure for a full memory.
    ignoresFullMemory: true,
    codecs: { ...codeCodecs, watch: nothing, event: nothing },
    forNode: (listener) => codeMachine(load, listener),
    create: (log) => new CodeMachine(log, services, { id: 0, code: "", about: "" }),
    restore(log) {
      const records: Deploy[] = [];
      return recordRestore(
        (bytes) => records.push(codeCodecs.answer.decode(bytes)),
        () => {
          if (records.length !== 1) throw corruptImage("it must have one deploy");
          onChange();
          return new CodeMachine(log, services, records[0]!);
        },
      );
    },
  };
}

interface Services {
  load(code: string): Loaded;
  onChange(): void;
}

/** Returns the code of a log. Rooms never use that of another group, which may be at another deploy. */
export function codeOf(log: Log): CodeMachine {
  return (log.find?.(CODE_MACHINE)?.machine as CodeMachine | undefined) ?? notDeployed();
}

function notDeployed(): never {
  return notReady("no application is deployed yet (quorate deploy FILE)");
}

export class CodeMachine implements StateMachine<CodeShape> {
  readonly #log: Log;
  readonly #services: Services;
  #deploy: Deploy;
  #loaded: Loaded | null = null;

  constructor(log: Log, services: Services, deploy: Deploy) {
    this.#log = log;
    this.#services = services;
    this.#deploy = deploy;
  }

  get id(): number {
    return this.#deploy.id;
  }

  /** Runs no code, because a failure to load may depend on the process (deploy rule 3). */
  apply({ kind, id, code, about }: CodeCommand, { revision }: At): number {
    const { group = MAIN_GROUP } = this.#log;
    if (kind === "install" && id <= this.id) return this.id;
    if (kind === "deploy" && group !== MAIN_GROUP) refuse("only the main group orders deploys");
    if (kind === "deploy" && id !== this.id) refuse(`deploy ${this.id} has come between. Check it, and deploy again`);
    // A counter would repeat an id after a restore or a failover, but these raise the revision.
    this.#deploy = { id: kind === "install" ? id : Math.max(revision, id + 1), code, about };
    this.#loaded = null;
    (this.#log.find?.(APP_MACHINE)?.machine as { noteNewCode(): void } | undefined)?.noteNewCode();
    this.#services.onChange();
    return this.id;
  }

  query(query: CodeQuery): Deploy {
    try {
      if (query.kind === "load") this.#services.load(query.code);
    } catch (error) {
      throw new QuorateError("BAD_COMMAND", "not-applied", `${DOES_NOT_LOAD}: ${reasonOf(error)}`);
    }
    return query.kind === "whole" ? this.#deploy : { ...this.#deploy, code: "" };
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
