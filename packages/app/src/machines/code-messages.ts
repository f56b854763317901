/** The messages of `quorate.code`. */
import {
  checkBoolean,
  checkInt,
  checkText,
  type Codec,
  commandUnion,
  laterField,
  messageCodec,
  objectField,
  tupleCodec,
  unionField,
  type VersionedField,
} from "@quorate/base";

export const CODE_MACHINE = "quorate.code";
export const APP_MACHINE = "quorate.app";
/** Each group keeps the bundle in its snapshots. */
export const CODE_BYTES_MAX: number = 1 << 20;

/** A bundle that has this comment has no guards, so no step may run it (deploy rule 25). */
export const RUNNER_MARK = "//# needs a runner\n";

/** In the error of the query `load`. */
export const DOES_NOT_LOAD = "the code does not load";

/** An application as it was deployed. Before the first deploy, the id is 0 and the texts are empty. */
export interface Deploy {
  readonly id: number;
  readonly code: string;
  /** JSON for operators, for the checks of the next deploy, and for reads. No step uses it. */
  readonly about: string;
}

interface SentDeploy extends Deploy {
  /** Set for a bundle with `RUNNER_MARK`. A log refuses the field before its version 6. */
  readonly needsRunner?: boolean | undefined;
}

export type CodeCommand =
  /** For the main group: gives the code a new id, if `id` is still the one in force. */
  | ({ readonly kind: "deploy" } & SentDeploy)
  /** Copies a deploy from another group, unless this one has a later one. */
  | ({ readonly kind: "install" } & SentDeploy);

export type CodeQuery =
  /** Leaves out the code. */
  | { readonly kind: "about" }
  | { readonly kind: "whole" }
  /** Loads `code` in a runner of the node that is asked, and fails if that does. The answer is that of `about`. */
  | { readonly kind: "load"; readonly code: string };

export interface CodeShape {
  command: CodeCommand;
  /** The id in force after the command. */
  result: number;
  query: CodeQuery;
  answer: Deploy;
  watch: null;
  event: null;
}

const id = checkInt(0, Number.MAX_SAFE_INTEGER);
const text = checkText(CODE_BYTES_MAX);
const fields = { id, code: text, about: text };
const sent = { ...fields, needsRunner: laterField({ log: 6 }, checkBoolean) };

export const codeCommands: VersionedField<CodeCommand, "log"> = commandUnion<CodeCommand, "log">({
  deploy: { number: 1, since: { log: 1 }, fields: sent },
  install: { number: 2, since: { log: 1 }, fields: sent },
});

export const codeCodecs: { readonly [K in "command" | "result" | "query" | "answer"]: Codec<CodeShape[K]> } = {
  command: messageCodec(codeCommands),
  result: tupleCodec(id),
  query: messageCodec(unionField<CodeQuery>({ about: [1, {}], whole: [2, {}], load: [3, { code: text }] })),
  answer: messageCodec(objectField<Deploy>(fields)),
};
