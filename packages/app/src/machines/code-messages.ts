/** The messages of `quorate.code`. */
import {
  checkInt,
  checkText,
  type Codec,
  messageCodec,
  objectField,
  REASONS,
  tupleCodec,
  unionField,
} from "@quorate/base";

export const CODE_MACHINE = "quorate.code";
export const APP_MACHINE = "quorate.app";
/** Each group keeps the bundle in its snapshots. */
export const CODE_BYTES_MAX: number = 1 << 20;

/** In the error of the query `load`. */
export const DOES_NOT_LOAD: string = REASONS["code-does-not-load"].words;

/** An application as it was deployed. Before the first deploy, the id is 0 and the texts are empty. */
export interface Deploy {
  readonly id: number;
  readonly code: string;
  /** JSON for operators and for the checks of the next deploy. No replica reads it. */
  readonly about: string;
}

export type CodeCommand =
  /** For the main group: gives the code a new id, if `id` is still the one in force. */
  | ({ readonly kind: "deploy" } & Deploy)
  /** Copies a deploy from another group, unless this one has a later one. */
  | ({ readonly kind: "install" } & Deploy);

export type CodeQuery =
  /** Leaves out the code. */
  | { readonly kind: "about" }
  | { readonly kind: "whole" }
  /** Runs the top level of `code` on the replica that is asked, and fails if that does. The answer is that of `about`. */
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

export const codeCodecs: { readonly [K in "command" | "result" | "query" | "answer"]: Codec<CodeShape[K]> } = {
  command: messageCodec(unionField<CodeCommand>({ deploy: [1, fields], install: [2, fields] })),
  result: tupleCodec(id),
  query: messageCodec(unionField<CodeQuery>({ about: [1, {}], whole: [2, {}], load: [3, { code: text }] })),
  answer: messageCodec(objectField<Deploy>(fields)),
};
