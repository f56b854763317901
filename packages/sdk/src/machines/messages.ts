/** The node requests with which an operator inspects the application's state machines. */
import {
  checkBoolean,
  checkBytes,
  checkInt,
  checkList,
  checkNumber,
  checkOneOf,
  checkText,
  type Codec,
  listField,
  messageCodec,
  objectField,
} from "@quorate/base";
import { MACHINE_NAME_LENGTH_MAX } from "@quorate/machine";

export const MACHINE_TOPICS = { describe: "machines", state: "machine-state", log: "machine-log" } as const;

export interface MachineRequest {
  /** For `describe`, empty means all. */
  readonly machine: string;
  /** The node answers once it has applied this revision of the main group. */
  readonly minRevision: number;
  /** For `state`: the `cursor` of the previous piece. For `log`: the revision after which to begin. 0 at first. */
  readonly cursor: number;
}

export interface MachineDescription {
  readonly machine: string;
  readonly kind: "reducer" | "keyed" | "hand-written";
  /** The version in force; 0 if there is none yet, or if only groups on other nodes have the machine. */
  readonly version: number;
  /** The names, if the reducer has any. */
  readonly commands: readonly string[];
  readonly queries: readonly string[];
  /** Whether the reducer has `query` or `queries`. */
  readonly answersQueries: boolean;
}

/** A piece of the image of a machine. */
export interface StatePiece {
  readonly version: number;
  readonly revision: number;
  readonly bytes: Uint8Array;
  /** Valid for one request to the same node. 0 after the last piece. */
  readonly cursor: number;
}

export interface LoggedCommand {
  readonly revision: number;
  readonly session: number;
  readonly logTimeMs: number;
  readonly outcome: "applied" | "refused" | "failed";
  readonly bytes: Uint8Array;
}

export interface LogPage {
  readonly commands: readonly LoggedCommand[];
  /** The node no longer has the commands up to this revision. */
  readonly beginsAfter: number;
  /** 0 after the last page. */
  readonly cursor: number;
}

interface MachineCodecs {
  readonly request: Codec<MachineRequest>;
  readonly descriptions: Codec<readonly MachineDescription[]>;
  readonly piece: Codec<StatePiece>;
  readonly page: Codec<LogPage>;
}

export const machineCodecs: MachineCodecs = /* @__PURE__ */ createCodecs();

function createCodecs(): MachineCodecs {
  const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
  const machine = checkText(MACHINE_NAME_LENGTH_MAX);
  const names = checkList(checkText(Infinity), Infinity);
  const bytes = checkBytes(Infinity);
  const description = objectField<MachineDescription>({
    machine,
    kind: checkOneOf("reducer", "keyed", "hand-written"),
    version: natural,
    commands: names,
    queries: names,
    answersQueries: checkBoolean,
  });
  const command = objectField<LoggedCommand>({
    revision: natural,
    session: natural,
    logTimeMs: checkNumber(0, Number.MAX_VALUE),
    outcome: checkOneOf("applied", "refused", "failed"),
    bytes,
  });
  return {
    request: messageCodec(objectField<MachineRequest>({ machine, minRevision: natural, cursor: natural })),
    descriptions: messageCodec(listField(description, Infinity)),
    piece: messageCodec(objectField<StatePiece>({ version: natural, revision: natural, bytes, cursor: natural })),
    page: messageCodec(
      objectField<LogPage>({ commands: listField(command, Infinity), beginsAfter: natural, cursor: natural }),
    ),
  };
}
